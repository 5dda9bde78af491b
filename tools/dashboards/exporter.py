"""The dashboard Exporter: which polls fail and why, and what the exporter itself costs."""

from __future__ import annotations

from grafana_foundation_sdk.models import units

from nomad_exporter.problems.kinds import Kind
from tools.dashboards.board import Board, Row
from tools.dashboards.minimal import FLAG, MINIMAL_CLIENTS
from tools.dashboards.panels.frame import ANY_IS_BAD
from tools.dashboards.panels.graphs import graph
from tools.dashboards.panels.tables import AllClear, Label, Value, table
from tools.dashboards.panels.tiles import SMALL_TEXT, problem_tile, text_tile, tile
from tools.dashboards.queries import AGENT, CLUSTER_NAME, OF_EXPORTERS, missing
from tools.dashboards.shared import agents, needs, problems
from tools.dashboards.shared.clusters import CLUSTER_COLUMN
from tools.dashboards.states import YES_NO, Color

FAILING = f"max by ({AGENT}, source, reason) (nomad_exporter_poll_failing)"

ALSO_MINIMAL = f"Clients are included even with {FLAG}."

WITHOUT_FAILURES = missing(
    "the failing polls",
    "nomad_exporter_poll_failing",
    {
        "an agent does not respond": "(nomad_agent_live == 0 or nomad_agent_up == 0)",
        "they are a problem": problems.present(f'kind="{Kind.POLL_FAILING.label}"', *CLUSTER_NAME),
    },
)


def each(expr: str) -> dict[str, str]:
    """Return a query with a series for each exporter."""
    return {"{{instance}}": f"max by (job, instance) ({expr})"}


def increase(counter: str) -> str:
    """Return the increase of a counter in each step."""
    return f"increase({counter}[$__rate_interval])"


NOW = Row(
    "",
    [
        tile(
            "Not scraped",
            "Exporters that Prometheus cannot scrape, of those that it scraped in the selected time.",
            f"sum(up == bool 0 {OF_EXPORTERS})",
            steps=ANY_IS_BAD,
        ),
        tile(
            "Agents",
            "Monitored agents, also those that are down.",
            f"count(group by ({AGENT}) (nomad_exporter_agent_info))",
        ),
        problem_tile(
            "With errors",
            f"Agents of which the newest poll of any source failed, for any exporter. {ALSO_MINIMAL}",
            f"count(group by ({AGENT}) (nomad_exporter_poll_failing))",
            evidence="nomad_agent_live",
            gaps=WITHOUT_FAILURES,
        ),
        tile(
            "Certs expire in",
            "Time until the first certificate of an agent expires, and the exporter's own certificate for the agents. "
            "CAs are not counted here. The alert NomadCertificateExpiring judges these certificates and their CAs.",
            {
                "agents": "min(nomad_agent_certificate_expiry_timestamp_seconds) - time()",
                "exporter": "min(nomad_exporter_client_certificate_expiry_timestamp_seconds) - time()",
            },
            unit=units.Seconds,
            needs=needs.Need("an agent that is polled over TLS"),
            text_size=SMALL_TEXT,
            has_names=True,  # If one of the metrics is missing, the other value must not seem to stand for both.
        ),
        tile(
            "Config loaded",
            "Whether the last reload succeeded. If not, the log has the error. Correct the file before the next start.",
            "1 - min(nomad_exporter_config_last_reload_successful)",
            states=YES_NO,
        ),
        text_tile(
            "Version",
            "Versions of the exporters.",
            {"each version": "group by (version) (nomad_exporter_build_info)"},
            {Color.NONE: {"an exporter is scraped": "nomad_exporter_build_info"}},
            text_size=SMALL_TEXT,
        ),
    ],
)

POLLS = Row(
    "Polls",
    [
        table(
            "Failing polls",
            f"The exporter's status page explains each reason, and has its remedy. {ALSO_MINIMAL}",
            [
                agents.AGENT_COLUMN,
                CLUSTER_COLUMN,
                Label("Source", "source", width=120),
                Label("Reason", "reason", width=200),
                Value("", FAILING),
                Value(
                    "Last success",
                    f"max by ({AGENT}, source) (nomad_exporter_poll_last_success_timestamp_seconds) * 1000 "
                    f"and on ({AGENT}, source) nomad_exporter_poll_failing",
                    unit=units.DateTimeFromNow,
                ),
                agents.DASHBOARD_COLUMN,
                agents.dashboards_of("nomad_exporter_poll_failing"),
            ],
            sort=["Dashboard", "Last success"],
            all_clear=AllClear("No poll is failing", "nomad_agent_live", WITHOUT_FAILURES),
        ),
        graph(
            "Failing polls by reason",
            "One reason for many agents is a common cause, such as a rejected token.",
            {
                "total": f"count({FAILING}) or 0 * group(nomad_exporter_build_info)",
                "{{reason}}": f"count by (reason) ({FAILING})",
            },
            colors={"total": Color.PLAIN},
            is_coarse=True,
        ),
        graph(
            "Polls",
            "Polls in a second. An agent that does not respond is polled less often.",
            {
                "{{instance}}: {{source}}": "sum by (job, instance, source) "
                "(rate(nomad_exporter_polls_total[$__rate_interval]))"
            },
            unit=units.OpsPerSecond,
            is_coarse=True,
            left_out=MINIMAL_CLIENTS,
            needs=needs.ALL_AGENTS,
        ),
        graph(
            "Duration and lateness of polls",
            "The longest duration of the newest polls of each source, and the longest delay before a poll. "
            "If the lateness rises, the exporter lacks CPU time.",
            {
                "{{source}}": "max by (source) (max_over_time(nomad_exporter_poll_duration_seconds[$__rate_interval]))",
                "lateness of {{instance}}": "max by (job, instance) "
                "(max_over_time(nomad_exporter_poll_lateness_seconds[$__rate_interval]))",
            },
            is_coarse=True,
            unit=units.Seconds,
            left_out=MINIMAL_CLIENTS,
            needs=needs.ALL_AGENTS,
        ),
        graph(
            "Problems of the exporter",
            "Values of the newest answers that could not be decoded, or that are beyond a limit of the exporter. "
            "Also skipped polls, steps of the clock, and log lines that could not be written.",
            {
                "invalid values": f"sum(max by ({AGENT}, source) (nomad_exporter_poll_invalid_fields))",
                "omitted values": f"sum(max by ({AGENT}, source, kind) (nomad_exporter_poll_omitted_values))",
                "{{instance}}: skipped polls": increase("nomad_exporter_polls_skipped_total"),
                "{{instance}}: clock steps": increase("nomad_exporter_clock_steps_total"),
                "{{instance}}: dropped log lines": increase("nomad_exporter_log_lines_dropped_total"),
            },
            colors={
                "invalid values": Color.WARNING,
                "omitted values": Color.NOTICE,
                ".+: skipped polls": Color.BAD,
                ".+: clock steps": Color.PLAIN,
                ".+: dropped log lines": Color.CONFLICT,
            },
            is_coarse=True,
            left_out=MINIMAL_CLIENTS,
            needs=needs.ALL_AGENTS,
        ),
    ],
)

COST = Row(
    "Cost",
    [
        graph(
            "CPU",
            "100 % is one core.",
            each(f"rate(process_cpu_seconds_total[$__rate_interval]) {OF_EXPORTERS}"),
            unit=units.PercentUnit,
        ),
        graph(
            "Memory",
            "Resident memory of the process.",
            each(f"process_resident_memory_bytes {OF_EXPORTERS}"),
            unit=units.BytesIEC,
        ),
        graph(
            "Duration of scrapes",
            "A scrape never waits for Nomad. If it is slow, the exporter or Prometheus lacks CPU time.",
            each(f"scrape_duration_seconds {OF_EXPORTERS}"),
            unit=units.Seconds,
            width=8,
        ),
        graph(
            "Samples of a scrape",
            "Series that an exporter adds to Prometheus.",
            each(f"scrape_samples_scraped {OF_EXPORTERS}"),
            width=8,
        ),
        graph(
            "Open files",
            "Files and connections of the process.",
            each(f"process_open_fds {OF_EXPORTERS}"),
            width=8,
        ),
    ],
    is_closed=True,
)

EXPORTER = Board(
    "exporter",
    "Exporter",
    "Polls of the exporter, their failures, and the cost of the exporter itself.",
    rows=[NOW, POLLS, COST],
    has_regions=False,
)
