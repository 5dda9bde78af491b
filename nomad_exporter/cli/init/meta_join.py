"""The join that gives the alerts from telemetry the ``meta`` of their job. ``_rules.tpl`` of the Helm chart has a copy.

The shipped rules cannot have the join, because PromQL copies only the labels that it names.
Do not look the value up with a template in a label instead, because Prometheus 2.53 then does not restore the alert's
``for`` after a restart.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from textwrap import dedent, indent

from nomad_exporter.nomad.job_meta import meta_label

_JOB = "nomad_cluster, nomad_region, nomad_namespace, nomad_job"

_RECORD = """\
# The newest meta of each job, from any exporter. It outlasts a restart of the exporter.
- record: nomad:job_meta:info
  expr: |
    group by ({job}, {labels}) (
      topk by ({job}) (1,
        timestamp(nomad_job_meta) or max_over_time(timestamp(nomad_job_meta)[70m:1m])
      )
    )

"""

# After a restart of Prometheus, a job's record with the old labels can stay beside the new one for five minutes.
# Without topk, the join would fail during that time.
_JOINED = """\
(
{alerts}) * on ({job}) group_left ({labels})
  topk by ({job}) (1, nomad:job_meta:info)
# The jobs whose meta is not known.
or on ({job}) (
{alerts})
"""

_RULES_OF_WORKLOADS = re.compile(r"- name: nomad-workloads\n(?:.*\n)*? +rules:\n")

_ALERT = re.compile(r"(?P<head>- alert: \w+\n +expr: \|\n)(?P<expression>(?: {10}.*\n)+)")


def join_meta(text: str, keys: Sequence[str]) -> str:
    """Return the text of a rule file in which each alert from the telemetry of a job gets these keys of its meta."""
    if not keys:
        return text
    labels = ", ".join(map(meta_label, keys))

    def with_join(alert: re.Match[str]) -> str:
        if "nomad:job_excused:info" not in alert["expression"]:
            return alert[0]  # The alert is not about a job, or the exporter gives it the labels.
        joined = _JOINED.format(alerts=indent(dedent(alert["expression"]), "  "), job=_JOB, labels=labels)
        return alert["head"] + indent(joined, " " * 10)

    record = indent(_RECORD.format(job=_JOB, labels=labels), " " * 6)
    text = _RULES_OF_WORKLOADS.sub(lambda start: start[0] + record, text)
    return _ALERT.sub(with_join, text)
