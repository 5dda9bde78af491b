"""What ``init --update`` says about a kept ``alertmanager.yml`` or policy."""

import re
from pathlib import Path

import pytest
import yaml

from nomad_exporter.cli.init.outdated import check_alertmanager, check_policy
from tests.support.permissions import denied

ROOT = Path(__file__).parents[3]
SHIPPED = (ROOT / "prometheus/alertmanager.yml").read_text()
CONFIG = yaml.safe_load(SHIPPED)
INHIBIT_RULES = CONFIG["inhibit_rules"]
TITLE = '{{ template "nomad_exporter.title" . }}'


@pytest.fixture
def check(tmp_path):
    def check_text(text):
        (tmp_path / "alertmanager.yml").write_text(text)
        return check_alertmanager(tmp_path / "alertmanager.yml", SHIPPED)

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
    "Replace our old routes": SHIPPED.replace("repeat_interval: 1h", "group_interval: 10s"),
    "at the top of route.routes": changed(route={"routes": [{"receiver": "a"}, *CONFIG["route"]["routes"]]}),
    "Replace all our old inhibit_rules": changed(inhibit_rules=INHIBIT_RULES[1:]),
    "Entry 1 of inhibit_rules may hide": changed(inhibit_rules=[{"equal": ["alertname"]}, *INHIBIT_RULES]),
    "Add nomad-exporter.tmpl": changed(templates=None),
    "In slack_configs of the receiver pager, use the templates": with_slack(send_resolved=True),
    "add send_resolved: true": with_slack(title=TITLE),
}


@pytest.mark.ci
@pytest.mark.parametrize("message", OUTDATED)
def test_only_the_outdated_part_is_named(check, message):
    _, difference = check(OUTDATED[message])

    assert message in difference


@pytest.mark.parametrize("text", ["", "secret", "a: [secret", "route: {routes: [secret]}", "route: &a {routes: [*a]}"])
def test_broken_file_has_a_warning_that_does_not_quote_it(check, text):
    warnings = check(text)

    assert warnings
    assert "secret" not in "".join(warnings)


def test_policy_in_a_forbidden_directory_does_not_pass_as_safe(tmp_path):
    (tmp_path / "nomad").mkdir()

    with denied(tmp_path, "nomad"):
        warnings = list(check_policy(Path("nomad/policy.hcl")))

    assert warnings == ["nomad/policy.hcl could not be checked (Permission denied)."]
