"""The rules for Prometheus, as values."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import yaml

from nomad_exporter.cli.init.rules import Group as Group
from nomad_exporter.cli.init.rules import Rule as Rule
from nomad_exporter.cli.init.side_effects import JOB_ALERT

RULES = Path(__file__).parent.parent / "prometheus" / "nomad.rules.yml"
"""The rules for the exporter's metrics about agents, clusters, jobs and itself."""

WORKLOAD_RULES = RULES.with_name("nomad-workloads.rules.yml")
"""The rules for Nomad's own telemetry."""

JOB_RULES = RULES.with_name("nomad-jobs.rules.yml")
"""The rules for runs and deployments of jobs, and for jobs that cannot be read. They need ``RULES``."""

FILES = (RULES, JOB_RULES, WORKLOAD_RULES)


def parse_groups(text: str) -> Sequence[Group]:
    """Return the groups in the text of a rule file."""
    # The tests read the rules hundreds of times, and the loader in Python takes a third of a second each time.
    groups: Sequence[Group] = yaml.load(text, yaml.CSafeLoader)["groups"]
    return groups


def load_groups(files: Sequence[Path] = FILES) -> Sequence[Group]:
    """Return all groups of rules, in the order of the files."""
    return [group for file in files for group in parse_groups(file.read_text())]


def load_rules(files: Sequence[Path] = FILES) -> Sequence[Rule]:
    """Return all rules, in the order of the files."""
    return [rule for group in load_groups(files) for rule in group["rules"]]


def load_alerts(files: Sequence[Path] = FILES) -> Sequence[Rule]:
    """Return the alerting rules; two of them have the same name if they differ in severity."""
    return [rule for rule in load_rules(files) if "alert" in rule]


SHARED_BY_JOBS = ("NomadSchedulingStalled", "NomadDependencyFailing")
"""The alerts about a fault that only the jobs show, but that is no fault of a job."""


def load_job_alerts() -> Sequence[Rule]:
    """Return the alerting rules that need an exporter which reads jobs."""
    with_causes = [
        alert for alert in load_alerts([RULES]) if JOB_ALERT.search(alert["alert"]) or alert["alert"] in SHARED_BY_JOBS
    ]
    return [*with_causes, *load_alerts([JOB_RULES])]
