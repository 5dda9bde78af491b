"""Writes the rule of each alert that the exporter judges into the marked parts of the rule files.

The part about outages also gets a copy of the records that hold an alert, with longer ranges.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from textwrap import indent
from typing import NamedTuple

from nomad_exporter.problems.alerts import table
from nomad_exporter.problems.alerts.row import AlertRow
from tools.docs.alerts import describe_wait
from tools.generated import write
from tools.rules import JOB_RULES, RULES


class Part(NamedTuple):
    """A marked part of a rule file."""

    name: str
    rows: Sequence[AlertRow]
    is_held_for_a_day: bool = False


PARTS: Mapping[Path, Sequence[Part]] = {
    RULES: (
        Part("servers", table.OF_SERVERS),
        Part("outages", table.OF_OUTAGES, is_held_for_a_day=True),
        Part("access", (*table.OF_ACCESS, *table.FALLBACKS)),
        Part("nodes and services", table.OF_NODES_AND_SERVICES),
    ),
    JOB_RULES: (Part("runs", table.OF_RUNS),),
}
"""The parts of each file. The rule of ``JOBS_UNREAD`` has a further clause, and is written by hand."""

_RULE = """\
- alert: {name} # The exporter waits for {wait}.
  expr:{expression}
  labels: {{severity: {severity}, alert_source: nomad-exporter, alert: "", id: ""}}
  annotations:
{texts}
    runbook_url: '{exporter}/runbooks#{name}'
"""

_EXPORTER = (
    '{{ with printf "nomad_exporter_build_info{job=%q}" $labels.job | query }}'
    'http://{{ . | first | label "instance" }}{{ end }}'
)

_LOOKUP = "topk(1, last_over_time(nomad_alert_text_timestamp_seconds{job=%q, id=%q}[4h]))"

_FIRST_TEXTS = """\
# These templates look up the newest texts of an alert by its id.
# The empty values above remove the labels alert and id from the alert.
summary: &summary >-
  {{ with printf "time() - LOOKUP"
  $labels.job $labels.id | query -}}
  {{ . | first | label "summary" }}
  {{- if gt (. | first | value) 180.0 }} An exporter last saw this {{ . | first | value | humanizeDuration }}
  ago.{{ end }}
  {{- else -}}
  {{ $labels.alert }} fires for {{ $labels.nomad_cluster }}, but Prometheus lacks its texts.
  {{- end }}
  {{- if printf "absent_over_time(nomad:alerts:claims{job=%q, id=%q}[175m])" $labels.job $labels.id
  | query }} Nobody can tell any more whether this is over.{{ end }}
description: &description >-
  {{ with printf "LOOKUP"
  $labels.job $labels.id | query }}{{ . | first | label "description" }}{{ end }}""".replace("LOOKUP", _LOOKUP)

_FURTHER_TEXTS = "summary: *summary\ndescription: *description"

_COPIED_RECORDS = ("nomad:alerts:judged", "nomad:alerts:due")

_FOR_A_DAY = {
    "nomad:alerts:claims": "nomad:alerts:claims1d",
    "nomad:alerts:judged": "nomad:alerts:judged1d",
    "nomad:alerts:due": "nomad:alerts:due1d",
    "[3h]": "[1d]",
    "[4h]": "[25h]",
    "[175m]": "[1435m]",
    "170 * 60": "1430 * 60",
    "&summary": "&outage_summary",
    "*summary": "*outage_summary",
    "&description": "&outage_description",
    "*description": "*outage_description",
}
"""What differs in a part that is held for a day. Such ranges would cost too much for hundreds of alerts about jobs."""


def generate(file: Path) -> str:
    """Return the text of a rule file with current rules in its marked parts."""
    text = file.read_text()
    for part in PARTS[file]:
        # Several rows can stand for one rule. The first row is the usual case.
        by_rule: dict[tuple[str, str], AlertRow] = {}
        for row in part.rows:
            for severity in row.severities:
                by_rule.setdefault((row.name, severity), row)
        rules = [_rule(row, severity) for (_, severity), row in by_rule.items()]
        generated = indent("\n".join(rules), " " * 6)
        if part.is_held_for_a_day:
            records = [_without_comments(_find_record(text, name)) for name in _COPIED_RECORDS]
            generated = _for_a_day("".join(records) + _with_first_texts(generated))
        text = _with_part(text, part.name, generated)
    return _with_first_texts(text)


def _with_first_texts(rules: str) -> str:
    """Return the rules with the templates of the texts in the place of the first alias."""
    return rules.replace(indent(_FURTHER_TEXTS, " " * 10), indent(_FIRST_TEXTS, " " * 10), 1)


def _find_record(text: str, name: str) -> str:
    """Return the lines of a record, with the empty line that ends it."""
    start = text.index(f"      - record: {name}\n")
    return text[start : text.index("\n\n", start) + 2]


def _without_comments(rules: str) -> str:
    return re.sub(r"^ *#.*\n", "", rules, flags=re.MULTILINE)


def _for_a_day(rules: str) -> str:
    for usual, longer in _FOR_A_DAY.items():
        rules = rules.replace(usual, longer)
    return rules


def _rule(row: AlertRow, severity: str) -> str:
    return _RULE.format(
        name=row.name,
        wait=describe_wait(row),
        expression=_expression(row, severity),
        severity=severity,
        texts=indent(_FURTHER_TEXTS, " " * 4),
        exporter=_EXPORTER,
    )


def _expression(row: AlertRow, severity: str) -> str:
    matchers = f'alert="{row.name}", severity="{severity}"'
    if not row.may_lose_region:
        return f" nomad:alerts:due{{{matchers}}}"
    lines = (
        f'nomad:alerts:due{{{matchers}, nomad_region!~"|unknown"}}',
        "# A restarted exporter may not know the region. The held alert then stands for its alert.",
        "or on (job, nomad_cluster, reason)",
        f"  nomad:alerts:due{{{matchers}}}",
    )
    return " |\n" + indent("\n".join(lines), " " * 4)


def _with_part(text: str, part: str, rules: str) -> str:
    """Return the text with these rules between the marks of a part. Raise ValueError if it lacks the marks."""
    marks = re.search(rf"# begin {part}: generated by make rules\n(.*?) +# end {part}\n", text, re.DOTALL)
    if marks is None:
        raise ValueError(f"the rule file must have the lines '# begin {part}: ...' and '# end {part}'")
    return text[: marks.start(1)] + rules + text[marks.end(1) :]


if __name__ == "__main__":
    for path in PARTS:
        write(path, generate(path))
