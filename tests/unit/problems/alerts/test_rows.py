"""A row that lacks a decision, or that could never fire, fails at import."""

from dataclasses import replace

import pytest

from nomad_exporter.problems.alerts.row import WARNING, AlertRow, Topic
from nomad_exporter.problems.alerts.table import ALL_ROWS, check_kinds
from nomad_exporter.problems.alerts.texts import Texts
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.traits import KindRow

DECISIONS = {"topic": Topic.AGENTS, "kinds": [Kind.ACL_OFF], "needs": "agent", "severities": WARNING}

[ACL_OFF] = [row for row in ALL_ROWS if row.name == "NomadAclOff"]
OTHER_ROWS = [row for row in ALL_ROWS if row is not ACL_OFF]


@pytest.mark.parametrize("column", DECISIONS)
def test_alert_needs_each_decision(column):
    others = {name: value for name, value in DECISIONS.items() if name != column}

    with pytest.raises(TypeError, match=column):
        AlertRow("NomadNew", **others)


@pytest.mark.parametrize(
    ("changes", "error"),
    [
        ({"severities": []}, "must have a severity"),
        ({"kinds": []}, "must have a kind"),
        ({"kinds": [Kind.JOB_DEPLOYING]}, "only kinds that can be confirmed"),
    ],
)
def test_alert_that_could_never_fire_is_refused(changes, error):
    with pytest.raises(ValueError, match=error):
        AlertRow("NomadNew", **(DECISIONS | changes))


def test_alert_whose_kind_has_no_fixed_wait_must_say_when_it_fires():
    with pytest.raises(ValueError, match="confirmed_after"):
        AlertRow("NomadNew", **(DECISIONS | {"kinds": [Kind.ACL_OFF, Kind.NODE_LOST]}))


def test_text_with_an_unknown_placeholder_is_refused():
    with pytest.raises(ValueError, match="got colour"):
        Texts(description="It is {colour}.")


def test_no_column_of_a_kind_has_a_default():
    assert KindRow._field_defaults == {}


@pytest.mark.parametrize(
    "rows",
    [
        pytest.param([], id="no row"),
        pytest.param([replace(ACL_OFF, name="NomadNew")], id="another name"),
        pytest.param([replace(ACL_OFF, kinds=[Kind.GOSSIP_UNENCRYPTED])], id="another kind"),
    ],
)
def test_kind_must_name_an_alert_that_lists_it(rows):
    with pytest.raises(ValueError, match="the alert of ACL_OFF"):
        check_kinds([*OTHER_ROWS, *rows])
