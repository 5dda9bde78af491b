"""The list of what is not detected agrees with the alerting rules."""

from __future__ import annotations

import re

from tools.docs.generate import DOCS
from tools.rules import load_alerts

TEXT = (DOCS / "reference/detection.md").read_text()


def test_every_named_alert_exists() -> None:
    assert set(re.findall(r"\bNomad[A-Z]\w+", TEXT)) <= {alert["alert"] for alert in load_alerts()}
