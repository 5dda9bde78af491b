"""The options without which Grafana draws a right result in a misleading way. Each test reads every such panel."""

import json
import re

import pytest

from nomad_exporter.problems.kinds import Kind
from tests.support.dashboards import FILES, load, panels, steps
from tools.dashboards.states import Color

BOARDS = {board["uid"]: board for board in map(load, FILES)}
PANELS = [panel for board in BOARDS.values() for panel in panels(board)]

LAPTOP_PIXELS = 1100
LAPTOP_ROWS = 14
"""The first screen of a laptop beside Grafana's menu: its width, and its rows of Grafana's grid."""

PIXELS_WITHOUT_MENU = 1300

WIDE_TABLES = {
    "Clients, the worst first",
    "Jobs with queued, failed or restarting allocations",
    "Newest answers",
    "Nodes, the worst first",
    "Periodic jobs",
    "Servers",
    "State of all jobs",
    "Tasks, the nearest to their limit first",
}
"""The tables that scroll sideways beside the menu, so that their names have room."""

USAGE_GRAPHS = ("CPU of the selected jobs", "Memory of the selected jobs")

FOR_MISSING_DATA = re.compile(
    r'# ("(Unknown|Not monitored|No data)" |A table without rows|Color: (the series of a cluster|an agent has never))'
)


def each(kind):
    selected = [panel for panel in PANELS if panel["type"] == kind]
    assert selected
    return pytest.mark.parametrize("panel", selected, ids=lambda panel: panel["title"])


def defaults(panel):
    return panel["fieldConfig"]["defaults"]


def overrides(panel):
    """Return the options of a table by what they apply to, which is mostly the title of a column."""
    return {
        override["matcher"]["options"]: {option["id"]: option["value"] for option in override["properties"]}
        for override in panel["fieldConfig"]["overrides"]
        if override["matcher"]["id"] != "byValue"
    }


def column_titles(panel):
    return panel["transformations"][-1]["options"]["renameByName"]


def is_colored(options):
    return options.get("custom.cellOptions", {"type": "auto"})["type"] != "auto"


def missing_is(color):
    return {"type": "special", "options": {"match": "null", "result": {"color": color}}}


def test_no_panel_reassures_without_data():
    assert {defaults(panel)["noValue"] for panel in PANELS} == {"No data", "Not monitored, or no data"}


def test_no_count_or_index_is_rounded():
    assert [panel["title"] for panel in PANELS if '"short"' in json.dumps(panel)] == []


@each("stat")
def test_tile_without_data_is_grey(panel):
    assert missing_is(Color.UNKNOWN) in defaults(panel)["mappings"]


@each("stat")
def test_title_fits_its_tile(panel):
    # The margins, the icon of the description and the hidden button of the menu take 70 pixels.
    assert 7.4 * len(panel["title"]) + 70 <= LAPTOP_PIXELS * panel["gridPos"]["w"] / 24


@each("stat")
def test_every_word_fits_its_tile(panel):
    states = [shown for mapping in defaults(panel)["mappings"][:-1] for shown in mapping["options"].values()]
    texts = [defaults(panel)["noValue"], *(state["text"] for state in states)]

    # Beside the menu, a text may take a second line.
    for lines, pixels in ((texts, PIXELS_WITHOUT_MENU), (" ".join(texts).split(), LAPTOP_PIXELS)):
        longest = max(map(len, lines))
        # The widest word, "Unknown", has 0.65 of the font's size for each letter. Longer ones have up to 0.53.
        letter_width = (0.65 if longest < 9 else 0.55) * panel["options"]["text"]["valueSize"]
        assert letter_width * longest + 20 <= pixels * panel["gridPos"]["w"] / 24


@each("table")
def test_empty_cell_has_no_sentence_and_no_color(panel):
    assert overrides(panel)[".*"]["noValue"] == "–"
    for options in overrides(panel).values():
        if is_colored(options):
            assert missing_is(Color.NONE) in options["mappings"]
            assert options["thresholds"]["steps"][0]["color"] != Color.GOOD


@each("table")
def test_names_are_plain_text(panel):
    values = {step["alias"] for step in steps(panel, "calculateField")}
    labels = [title for title in column_titles(panel).values() if title not in values]

    assert defaults(panel)["unit"] == "string"
    assert defaults(panel)["custom"]["cellOptions"] == {"type": "auto"}
    assert [title for title in labels if "unit" in overrides(panel).get(title, {})] == []


@each("table")
def test_columns_fit_a_laptop(panel):
    # The summary appears only instead of the labels.
    columns = [overrides(panel).get(title, {}) for title in column_titles(panel).values() if title != "Summary"]
    shown = [options for options in columns if "custom.hidden" not in options]
    widths = [options.get("custom.width", defaults(panel)["custom"]["minWidth"]) for options in shown]

    room = PIXELS_WITHOUT_MENU if panel["title"] in WIDE_TABLES else LAPTOP_PIXELS - 18

    assert sum(widths) <= room * panel["gridPos"]["w"] / 24


@each("table")
def test_text_of_an_empty_table_fits_one_line(panel):
    mappings = overrides(panel).get("Summary", {}).get("mappings", [])
    texts = [state["text"] for mapping in mappings[:-1] for state in mapping["options"].values()]

    assert [text for text in texts if 7 * len(text) > LAPTOP_PIXELS - 200] == []


@pytest.mark.parametrize("uid", ["nomad-fleet", "nomad-jobs"])
def test_first_screen_has_the_past_and_the_first_problem(uid):
    by_type = {panel["type"]: panel for panel in reversed(BOARDS[uid]["panels"])}
    past = by_type.get("timeseries", by_type["state-timeline"])["gridPos"]
    table = by_type["table"]

    assert past["y"] + past["h"] <= table["gridPos"]["y"]
    assert table["title"].startswith("Problems")
    # The titles of the table take two rows, and its first problem four.
    assert table["gridPos"]["y"] + 6 <= LAPTOP_ROWS


@each("table")
def test_table_that_begins_with_a_state_has_the_worst_first(panel):
    titles = [title for title in column_titles(panel).values() if title != "Summary"]
    order = panel["options"].get("sortBy", [])

    assert {key["displayName"] for key in order} <= set(titles)
    is_presorted = "sortBy" in [transformation["id"] for transformation in panel["transformations"]]
    if is_presorted:
        assert order == []
    elif is_colored(overrides(panel).get(titles[0], {})):
        assert order[0] == {"displayName": titles[0], "desc": True}


@each("table")
def test_cell_has_at_most_one_link(panel):
    assert max(len(options.get("links", ())) for options in overrides(panel).values()) <= 1


@pytest.mark.parametrize("title", ["Problems", "Problems of jobs"])
def test_problem_has_its_remedy_and_a_link_to_a_runbook(title):
    [panel] = [panel for panel in PANELS if panel["title"] == title]
    columns = {label: overrides(panel)[name] for label, name in column_titles(panel).items()}
    runbooks = {kind: shown["text"] for kind, shown in columns["kind"]["mappings"][0]["options"].items()}
    headings = re.findall(r"^## (\w+)$", (FILES[0].parents[1] / "docs/runbooks.md").read_text(), re.MULTILINE)

    for sentences in (columns["summary"], columns["remedy"]):
        assert sentences["custom.wrapText"]
        assert sentences["custom.cellOptions"]["wrapText"]
        assert "links" not in sentences  # Before Grafana 12.2, a link never wraps.
    assert columns["severity"]["links"][0]["url"] == "${runbooks:raw}#${__data.fields.Runbook:percentencode}"
    assert runbooks.keys() >= {"raft_apply_lag", *(kind.label for kind in Kind)}
    assert set(runbooks.values()) <= set(headings)


def test_panel_that_can_say_not_monitored_names_the_flag_or_the_command():
    can_say_so = [
        panel for panel in PANELS if "not monitored" in f"{panel['targets']} {defaults(panel)['noValue']}".lower()
    ]

    assert can_say_so
    assert [
        each["title"] for each in can_say_so if not re.search(r"--nomad\.|exporter init", each["description"])
    ] == []


@each("state-timeline")
def test_timeline_has_pages_unless_it_is_the_strip(panel):
    is_strip = panel["title"] == "Servers, clients and jobs over time"

    assert panel["options"].get("perPage") == (None if is_strip else 20)
    assert panel["options"]["showValue"] == ("auto" if is_strip else "never")


@each("timeseries")
def test_axis_suits_zeros_counts_and_the_limit(panel):
    limits = [step["value"] or 0 for step in defaults(panel).get("thresholds", {}).get("steps", ())]

    assert defaults(panel)["custom"]["axisSoftMax"] >= max(limits, default=0)
    assert defaults(panel)["unit"] != "locale" or defaults(panel)["decimals"] == 0


@each("timeseries")
def test_graph_of_many_series_ranks_them_once_and_has_few_points(panel):
    text = "\n".join(target["expr"] for target in panel["targets"])
    _, is_ranked, ranking = text.partition("topk(")

    assert "label_replace" not in text
    if is_ranked:
        assert "@ end()" in ranking
        assert panel["options"]["legend"]["sortDesc"]
    if is_ranked or re.search(r"nomad_(job_|client_|nomad_job_summary)", text):
        assert panel["maxDataPoints"] <= (430 if panel["title"] in USAGE_GRAPHS else 100)


@pytest.mark.parametrize("title", USAGE_GRAPHS)
def test_graph_of_a_day_has_a_point_in_each_peak_of_three_minutes(title):
    [panel] = [panel for panel in PANELS if panel["title"] == title]
    longest_day = 25 * 3600

    # Grafana rounds a step below 210 seconds to two minutes, and a longer one to five.
    assert longest_day / panel["maxDataPoints"] < 210


def test_downtime_has_the_steps_that_its_description_names():
    [panel] = [panel for panel in PANELS if panel["title"] == "Minutes down, by job and cause"]
    step_of_a_day = 24 * 3600 / panel["maxDataPoints"]

    assert panel["interval"] == "1m"
    # Grafana rounds a step below 90 seconds to a minute, and one between 210 and 450 seconds to five minutes.
    assert 7 * step_of_a_day < 90
    assert 210 < 30 * step_of_a_day < 450


@pytest.mark.parametrize(
    ("title", "line", "color"),
    [
        ("Serf: members", "alive for s1", Color.GOOD),
        ("Serf: members", "left for s1", Color.UNKNOWN),
        ("Serf: members", "failed for alive", Color.BAD),
        ("Changes of leaders, Raft states and Serf members", "s1: member alive to failed", Color.BAD),
        ("Memory of the selected jobs", "limit", Color.BAD),
        ("Failed allocations", "total", Color.PLAIN),
    ],
)
def test_line_with_a_meaning_has_a_fixed_color(title, line, color):
    [panel] = [panel for panel in PANELS if panel["title"] == title]
    matching = [options for pattern, options in overrides(panel).items() if re.fullmatch(pattern, line)]

    assert matching == [{"color": {"mode": "fixed", "fixedColor": color}}]


@pytest.mark.parametrize("uid", BOARDS)
def test_every_variable_is_used_and_has_a_short_pattern_for_all(uid):
    variables = BOARDS[uid]["templating"]["list"]
    used = set(re.findall(r"\$\{?([a-z]\w*)", json.dumps(BOARDS[uid]["panels"])))

    assert {variable["name"] for variable in variables} == used
    assert {variable.get("allValue") for variable in variables if variable["includeAll"]} <= {".*", ".+"}


@pytest.mark.parametrize("role", ["server", "client"])
def test_every_query_about_agents_checks_their_role(role):
    for panel in panels(BOARDS[f"nomad-{role}"]):
        if panel["title"] == "Leader":
            continue  # It is about the cluster, whichever server is selected.
        # The queries for missing data return no agents, and only keep a panel from being green.
        about_agents = [target["expr"] for target in panel["targets"] if not FOR_MISSING_DATA.match(target["expr"])]
        assert all(f'role=~".*{role}.*"' in expr for expr in about_agents), panel["title"]


@pytest.mark.parametrize(("cluster", "region"), [("eu", "eu"), ("prod", "eu"), ("prod-eu", "eu"), ("eu", "eu-2")])
def test_series_omits_its_region_only_if_its_cluster_has_the_same_name(cluster, region):
    labels = {"nomad_cluster": cluster, "nomad_region": region}
    legends = [(panel, target.get("legendFormat", "")) for panel in PANELS for target in panel["targets"]]
    with_region = [(panel, legend) for panel, legend in legends if "{{nomad_region}}" in legend]

    def fill(legend):
        # A job that is named after its namespace must keep both names.
        return re.sub(r"{{(\w+)}}", lambda label: labels.get(label[1], "web"), legend)

    assert with_region
    for panel, legend in with_region:
        [step] = steps(panel, "renameByRegex")
        shown = re.sub(f"^{step['regex']}$", step["renamePattern"].replace("$", "\\"), fill(legend))
        expected = re.sub(" ?/ ?{{nomad_region}}", "", legend) if cluster == region else legend

        assert shown == fill(expected)
