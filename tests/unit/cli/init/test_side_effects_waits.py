"""What init says about a ``for`` in the alerts file."""

from pathlib import Path

ALERTS = """
alerts:
  NomadClientsNotReady: {for: 15m}
  NomadExporterDown: {for: 10m}
  NomadAclOff: {for: 1h, enabled: false}
"""


def test_each_wait_that_adds_to_that_of_the_exporter_is_printed(init):
    Path("alerts.yml").write_text(ALERTS)

    output = init("--alerts-file=alerts.yml").out

    assert [line for line in output.splitlines() if " fires " in line] == [
        "# NomadClientsNotReady (critical) fires 15m after the exporter has confirmed its problem.",
        "# NomadClientsNotReady (warning) fires after 25m: the exporter's 10m and your 15m.",
    ]
