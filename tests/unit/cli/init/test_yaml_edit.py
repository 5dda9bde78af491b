"""Changes to a YAML text keep its comments, also if anchors change or vanish."""

from __future__ import annotations

import pytest
import yaml

from nomad_exporter.cli.init.yaml_edit import Removed, edit_yaml

TEXT = """\
# About the file, with a wide character: größe.
rules:
  # About a.
  - name: a
    expr: &expr |
      one
        two

    # About the labels.
    labels: &labels
      severity: low  # About the severity.

  # About b.
  - name: b
    expr: *expr  # About the alias.
    labels: *labels
  - name: c
    labels:
      <<: *labels
      team: x
  - {name: d, labels: *labels}
# The end.
"""


def test_text_without_a_change_stays():
    assert edit_yaml(TEXT, yaml.safe_load(TEXT)) == TEXT


def test_changed_anchor_changes_no_alias():
    new = yaml.safe_load(TEXT)
    new["rules"][0] |= {"expr": "three\n", "labels": {"severity": "high", "team": "a: b # c"}, "for": "1m"}

    edited = edit_yaml(TEXT, new)

    assert yaml.safe_load(edited) == new
    assert [line for line in TEXT.splitlines() if "# " in line and line[line.index("# ") :] not in edited] == []


@pytest.mark.parametrize("removed", [{0}, {1}, {2, 3}, {0, 1, 2, 3}], ids=str)
def test_removed_item_leaves_the_others_as_they_are(removed):
    rules = list(enumerate(yaml.safe_load(TEXT)["rules"]))

    edited = edit_yaml(TEXT, {"rules": [Removed("Gone.") if index in removed else rule for index, rule in rules]})

    assert yaml.safe_load(edited) == {"rules": [rule for index, rule in rules if index not in removed]}
    assert edited.endswith("\n# The end.\n")
