"""Nomad's own telemetry: the recorded samples, and the series that Prometheus stores of them."""

import json
import re
from functools import cache

from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.samples import Sample

from tests.support.recordings import FOLDER

METRIC = re.compile(r"\bnomad_(?:nomad|client|raft)_\w+[a-z]\b")

NOT_RECORDED = {
    "nomad_client_allocs_complete",
    "nomad_client_allocs_memory_max_allocated",
    "nomad_client_allocs_memory_usage",
    "nomad_client_allocs_oom_killed",
}
"""No recorded task had just ended well or run out of memory, and none had memory_max or its own cgroup."""


def parse(text: str) -> list[Sample]:
    return [sample for family in text_string_to_metric_families(text) for sample in family.samples]


@cache
def recorded(name):
    """Return the samples of a recorded agent, such as ``workloads/leader``."""
    text = json.loads((FOLDER / "2.0.5" / name / "metrics.json").read_text())["text"]
    # The parser would add _total to the name of each counter.
    return parse(re.sub(r"(?m)^#.*\n", "", text))


def recorded_labels():
    """Return the names of the labels of each recorded metric."""
    return {
        each.name: set(each.labels)
        for role in ("leader", "follower", "client")
        for each in recorded(f"workloads/{role}")
    }


def scraped(name, agent):
    """Return the values of a recorded agent by series, with the labels of the documented scrape configuration."""
    target = f'job="agents",instance="{agent}:4646",agent="{agent}",nomad_cluster="prod",nomad_region="global"'

    def series(sample):
        labels = (f'{"exported_job" if label == "job" else label}="{value}"' for label, value in sample.labels.items())
        return f"{sample.name}{{{','.join((target, *labels))}}}"

    return {f"up{{{target}}}": 1, **{series(sample): sample.value for sample in recorded(name)}}
