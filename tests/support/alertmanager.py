"""A real Alertmanager with the project's example configuration."""

from __future__ import annotations

import contextlib
import re
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from tests.support.exporter import send
from tests.support.real_tools import require_tool
from tests.support.waiting import PATIENCE, eventually

CONFIG = Path(__file__).parents[2] / "prometheus" / "alertmanager.yml"

Labels = Mapping[str, str]


@dataclass(frozen=True)
class Alertmanager:
    """A running Alertmanager."""

    url: str

    def send(self, alerts: Sequence[Labels]) -> None:
        """Send firing alerts, as Prometheus does."""
        body = [{"labels": labels} for labels in alerts]
        send("POST", f"{self.url}/api/v2/alerts", json=body).raise_for_status()

    def active(self) -> list[Labels]:
        """Return the labels of the alerts that no other alert inhibits."""
        return self._alerts(active="true", inhibited="false")

    def inhibited(self) -> list[Labels]:
        """Return the labels of the alerts that another alert inhibits."""
        return self._alerts(active="false", inhibited="true")

    def _alerts(self, **query: str) -> list[Labels]:
        found = send("GET", f"{self.url}/api/v2/alerts", params=query).json()
        return [alert["labels"] for alert in found]

    def groups(self, job: str) -> list[tuple[str, list[Labels]]]:
        """Return the receiver and the alerts of each group with alerts of a scrape job. A group is one notification."""
        found = send("GET", f"{self.url}/api/v2/alerts/groups", params={"filter": f'job="{job}"'}).json()
        return [(group["receiver"]["name"], [alert["labels"] for alert in group["alerts"]]) for group in found]


def receiver_of(labels: Labels, config: Path = CONFIG) -> str:
    """Return the receiver to which a configuration routes an alert."""
    command = [require_tool("amtool"), "config", "routes", "test", f"--config.file={config}"]
    command += [f"{name}={value}" for name, value in labels.items()]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()


@contextlib.contextmanager
def running_alertmanager(folder: Path) -> Iterator[Alertmanager]:
    """Run an Alertmanager within the block, with its files in ``folder``."""
    log = folder / "alertmanager.log"
    with log.open("wb") as stderr:
        process = subprocess.Popen(
            [
                require_tool("prometheus-alertmanager"),
                f"--config.file={CONFIG}",
                f"--storage.path={folder / 'alertmanager'}",
                "--web.listen-address=127.0.0.1:0",
                "--cluster.listen-address=",
            ],
            stdout=stderr,
            stderr=stderr,
        )
    try:
        eventually(lambda: process.poll() is not None or "Listening on" in log.read_text())
        listening = re.search(r'"Listening on" address=(\S+)', log.read_text())
        assert listening, log.read_text()
        yield Alertmanager(f"http://{listening[1]}")
    finally:
        process.terminate()
        process.wait(PATIENCE)
