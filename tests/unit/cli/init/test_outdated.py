"""What ``init --update`` says about a kept ``alertmanager.yml``."""

import re
from pathlib import Path

import pytest
import yaml

from nomad_exporter.cli.init.outdated import review_alertmanager
from nomad_exporter.cli.init.routes import checksum_routes

ROOT = Path(__file__).parents[4]
SHIPPED = (ROOT / "prometheus/alertmanager.yml").read_text()
CONFIG = yaml.safe_load(SHIPPED)
INHIBIT_RULES = CONFIG["inhibit_rules"]
RELEASED = Path(__file__).with_name("setup-2.0.0")
RELEASED_TEXT = (RELEASED / "alertmanager/alertmanager.yml").read_text()
RELEASED_ROUTES = yaml.safe_load((RELEASED / "init.yml").read_text())["routes"]
TITLE = '{{ template "nomad_exporter.title" . }}'


@pytest.fixture
def check(tmp_path):
    def check_text(text, merged_routes="older", is_running=False):
        (tmp_path / "alertmanager.yml").write_text(text)
        return review_alertmanager(
            tmp_path / "alertmanager.yml", SHIPPED, merged_routes, is_running=is_running
        ).warnings

    return check_text


def changed(**sections):
    return yaml.safe_dump(CONFIG | sections)


def with_slack(name="pager", **settings):
    return changed(receivers=[{"name": name, "slack_configs": [settings]}])


def with_receivers_of(page):
    block = re.search(r"```yaml\n(receivers:.*?)```", (ROOT / "docs" / page).read_text(), re.DOTALL)
    return changed(**yaml.safe_load(block[1]))


CURRENT = {
    "receivers of Getting started": with_receivers_of("guide/getting-started.md"),
    "receivers of Alerts": with_receivers_of("guide/alerts.md"),
    "route of a team": re.sub(r"# (- matchers: \[meta_team|  receiver: shop)", r"\1", SHIPPED),
    "renamed receiver": SHIPPED.replace("pager", "on-call"),
    "pattern for templates": changed(templates=["/etc/alertmanager/*.tmpl"]),
    "own inhibit rule": changed(
        inhibit_rules=[*INHIBIT_RULES, {"target_matchers": ["alert_source != nomad-exporter"]}]
    ),
    "receiver of other alerts": with_slack("databases"),
    "webhook": changed(receivers=[{"name": "pager", "webhook_configs": [{}]}]),
    "no all-clear on purpose": with_slack(title=TITLE, send_resolved=False),
}


@pytest.mark.ci
@pytest.mark.parametrize("text", CURRENT.values(), ids=CURRENT)
def test_additions_to_the_current_file_have_no_warning(check, text):
    assert check(text) == []


OUTDATED = {
    "Change the route for": SHIPPED.replace("repeat_interval: 1h", "group_interval: 10s"),
    "Put the route for": changed(route={"routes": [{"receiver": "a"}, *CONFIG["route"]["routes"]]}),
    "Add this route at the top": changed(route={"receiver": "a"}),
    "Add these entries to inhibit_rules": changed(inhibit_rules=INHIBIT_RULES[1:]),
}


@pytest.mark.ci
@pytest.mark.parametrize("message", OUTDATED)
def test_only_the_outdated_part_is_named(check, message):
    _, instruction = [line for line in check(OUTDATED[message]) if not line.startswith(("+", "-", " "))]

    assert message in instruction


@pytest.mark.ci
@pytest.mark.parametrize("text", OUTDATED.values(), ids=OUTDATED)
def test_no_merge_is_asked_for_while_our_routes_stay_the_same(check, text):
    [note] = check(text, checksum_routes(SHIPPED))

    assert note.startswith("Our routes and inhibit rules have not changed, but")


@pytest.mark.ci
@pytest.mark.parametrize(("case", "is_named"), [("Add this route at the top", True), ("Change the route for", False)])
def test_missing_route_is_named_even_if_it_counts_as_merged(check, case, is_named):
    [note] = check(OUTDATED[case], checksum_routes(SHIPPED))

    assert ("has no route for our alerts" in note) is is_named


def test_shown_lines_leave_the_receivers_and_the_routes_of_teams_alone(check):
    text = CURRENT["route of a team"].replace("pager", "on-call").replace("group_wait: 10s", "group_wait: 1s")
    text = text.replace("|vault|csi", "|vault")

    lines = [" ".join(line.split()) for line in check(text) if line.startswith(("+", "-"))]

    assert lines == [
        "- group_wait: 1s",
        "+ group_wait: 10s",
        '- - matchers: [nomad_fault=~"servers|clients|drivers|capacity|scheduler|registry|vault"]',
        '+ - matchers: [nomad_fault=~"servers|clients|drivers|capacity|scheduler|registry|vault|csi"]',
    ]


def test_missing_route_is_shown_whole_and_without_aliases(check):
    _, _, *lines = check(changed(route={"receiver": "tickets"}))
    text = "\n".join(line.removeprefix("+") for line in lines)

    assert yaml.safe_load(text) == CONFIG["route"]["routes"]
    assert not any(isinstance(event, yaml.AliasEvent) for event in yaml.parse(text))


def test_missing_inhibit_rules_can_be_pasted(check):
    _, _, *lines = check(changed(inhibit_rules=INHIBIT_RULES[:-2]))

    assert yaml.safe_load("\n".join(line.removeprefix("+") for line in lines)) == INHIBIT_RULES[-2:]


def test_checksum_follows_the_routes_and_inhibit_rules_but_not_the_comments():
    assert checksum_routes(changed()) == checksum_routes(SHIPPED)
    assert checksum_routes(OUTDATED["Change the route for"]) != checksum_routes(SHIPPED)
    assert checksum_routes(changed(inhibit_rules=[])) != checksum_routes(SHIPPED)


def test_released_file_that_is_merged_into_another_has_no_warning(check):
    config = yaml.safe_load(RELEASED_TEXT)
    config["route"]["routes"].append({"receiver": "databases"})
    reordered = [{key: items[::-1] for key, items in rule.items()} for rule in config["inhibit_rules"]]
    config["inhibit_rules"] = [{"target_matchers": ["alert_source != nomad-exporter"]}, *reordered]

    assert check(yaml.safe_dump(config)) == []


def test_tuned_file_of_the_last_release_needs_no_merge(check):
    [note] = check(RELEASED_TEXT.replace("group_wait: 10s", "group_wait: 1s"), RELEASED_ROUTES)

    assert note.startswith("Our routes and inhibit rules have not changed, but")


def test_only_the_inhibit_rules_that_have_changed_since_1_0_0_are_named(check):
    first_release = RELEASED_TEXT.replace("Failing|NomadTask", "Failing|NomadAllocationsUnknown|NomadTask")

    assert re.findall(r"Entry (\d+) of inhibit_rules may hide", "".join(check(first_release))) == ["19", "20"]


def test_running_alertmanager_needs_the_template_and_filled_receivers(check):
    receivers = [{"name": "pager"}, {"name": "tickets", "webhook_configs": [{}]}]

    template, missing, empty = check(changed(receivers=receivers), is_running=True)

    assert "Add nomad-exporter.tmpl" in template
    assert "Add the receiver nobody" in missing
    assert "The receiver pager is empty" in empty


def test_renamed_receivers_must_be_filled_in_too(check, tmp_path):
    (tmp_path / "nomad-exporter.tmpl").touch()
    renamed = re.sub(r"(receiver|name): (pager|tickets|nobody)", r"\1: nomad-\2", SHIPPED)

    pager, tickets = check(renamed, is_running=True)

    assert "The receiver nomad-pager is empty" in pager
    assert "The receiver nomad-tickets is empty" in tickets


def test_complete_file_of_a_running_alertmanager_has_no_warning(check, tmp_path):
    (tmp_path / "nomad-exporter.tmpl").touch()

    assert check(CURRENT["receivers of Alerts"], is_running=True) == []


RISKY = {
    "Entry 1 of inhibit_rules may hide": changed(inhibit_rules=[{"equal": ["alertname"]}, *INHIBIT_RULES]),
    "Add nomad-exporter.tmpl": changed(templates=None),
    "In slack_configs of the receiver pager, use the templates": with_slack(send_resolved=True),
    "route our alerts to a new receiver instead": with_slack(title="mine", send_resolved=True),
    "add send_resolved: true": with_slack(title=TITLE),
}


@pytest.mark.ci
@pytest.mark.parametrize("message", RISKY)
def test_risk_is_named_even_if_our_routes_stay_the_same(check, message):
    [warning] = check(RISKY[message], checksum_routes(SHIPPED))

    assert message in warning


@pytest.mark.parametrize("text", ["", "secret", "a: [secret", "route: {routes: [secret]}", "route: &a {routes: [*a]}"])
def test_broken_file_has_a_warning_that_does_not_quote_it(check, text):
    warnings = check(text)

    assert warnings
    assert "secret" not in "".join(warnings)
