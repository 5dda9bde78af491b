"""What the simulator declares, as Markdown: faults and incidents."""

from __future__ import annotations

from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_sim.faults import FAULTS, Fault
from nomad_sim.incidents.catalogue import INCIDENTS
from nomad_sim.incidents.scenario import Incident
from nomad_sim.job_faults import JOB_FAULTS
from tools.docs.markdown import code_list, format_table, mark_code


def faults() -> str:
    """Return a table of the simulator's faults, without those that only repair others."""
    repairs = {fault.repair for fault in FAULTS.values()} - {"restart"}
    rows = [
        (f"`{name}`", _effect(fault), code_list(filter(None, [fault.repair])))
        for name, fault in FAULTS.items()
        if name not in repairs
    ]
    return format_table(("Fault", "Effect", "Ended by"), rows)


def job_faults() -> str:
    """Return a table of the faults of the simulator's jobs."""
    return format_table(("Fault", "Effect"), [(f"`{name}`", fault.effect) for name, fault in JOB_FAULTS.items()])


def _effect(fault: Fault) -> str:
    return fault.effect + " (with `--acl`)" * fault.acl_only + " (with `--tls`)" * fault.tls_only


_UNREMARKABLE = (VerdictReason.OK, VerdictReason.NOT_A_VOTER)


def incidents() -> str:
    """Return a table of the simulator's incidents, with the reasons and alerts they cause and the flags they need."""
    rows = [
        (
            f"`{name}`",
            mark_code(incident.title),
            _expected_reasons(incident),
            ", ".join(f"[`{alert}`](../runbooks.md#{alert.lower()})" for alert in incident.alerts),
            _required_flags(incident),
        )
        for name, incident in INCIDENTS.items()
    ]
    return format_table(("Incident", "What happens", "Expected reasons", "Alerts", "Required flags"), rows)


def _expected_reasons(incident: Incident) -> str:
    expected = [expectation.reasons for step in incident.steps for expectation in step.expectations]
    by_question = {
        question: dict.fromkeys(
            f"`{reasons[question]}`" for reasons in expected if reasons.get(question, "ok") not in _UNREMARKABLE
        )
        for question in Question
    }
    shown = [f"{question}: {', '.join(reasons)}" for question, reasons in by_question.items() if reasons]
    states = [f"`{job.state}` (`{job.cause}`)" for step in incident.steps for job in step.jobs if job.cause]
    if states:
        shown.append(f"jobs: {', '.join(states)}")
    return "; ".join(shown) or "none, only metrics"


def _required_flags(incident: Incident) -> str:
    required = incident.requirements
    flags = {"--acl": required.acl, "--tls": required.tls, f"--regions {required.regions}": required.regions > 1}
    return code_list(flag for flag, is_required in flags.items() if is_required)
