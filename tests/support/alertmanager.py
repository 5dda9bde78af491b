"""A real Alertmanager with the project's configuration, and a mock of Slack's webhook for its notifications."""

from __future__ import annotations

import contextlib
import json
import re
import subprocess
import threading
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from tests.support.exporter import send
from tests.support.real_tools import require_tool
from tests.support.waiting import PATIENCE, eventually

CONFIG = Path(__file__).parents[2] / "prometheus" / "alertmanager.yml"
TEMPLATE = CONFIG.with_name("nomad-exporter.tmpl")

Labels = Mapping[str, str]


@dataclass(frozen=True)
class Alertmanager:
    """A running Alertmanager."""

    url: str

    def send(self, alerts: Sequence[Labels]) -> None:
        """Send firing alerts, as Prometheus does."""
        self.post([{"labels": labels} for labels in alerts])

    def post(self, alerts: Sequence[Mapping[str, Any]]) -> None:
        """Send alerts in the format of the API, which also has their annotations and times."""
        send("POST", f"{self.url}/api/v2/alerts", json=alerts).raise_for_status()

    def active(self) -> list[Labels]:
        """Return the labels of the alerts that no other alert inhibits."""
        return self._alerts(active="true", inhibited="false")

    def inhibited(self) -> list[Labels]:
        """Return the labels of the alerts that another alert inhibits."""
        return self._alerts(active="false", inhibited="true")

    def silenced(self) -> list[Labels]:
        """Return the labels of the alerts that a silence matches, and that no other alert inhibits."""
        return self._alerts(active="false", inhibited="false", silenced="true")

    def _alerts(self, **query: str) -> list[Labels]:
        found = send("GET", f"{self.url}/api/v2/alerts", params=query).json()
        return [alert["labels"] for alert in found]

    def groups(self, cluster: str) -> list[tuple[str, list[Labels]]]:
        """Return the receiver and the alerts of each notification about alerts with this label ``cluster``."""
        query = {"filter": f'cluster="{cluster}"', "inhibited": "false"}
        found = send("GET", f"{self.url}/api/v2/alerts/groups", params=query).json()
        return [(group["receiver"]["name"], [alert["labels"] for alert in group["alerts"]]) for group in found]


def receiver_of(labels: Labels, config: Path = CONFIG) -> str:
    """Return the receivers to which a configuration routes an alert, separated by commas."""
    command = [require_tool("amtool"), "config", "routes", "test", f"--config.file={config}"]
    command += [f"{name}={value}" for name, value in labels.items()]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()


@contextlib.contextmanager
def running_alertmanager(folder: Path, config: Path = CONFIG) -> Iterator[Alertmanager]:
    """Run an Alertmanager within the block, with its files in ``folder``."""
    log = folder / "alertmanager.log"
    with log.open("wb") as stderr:
        process = subprocess.Popen(
            [
                require_tool("prometheus-alertmanager"),
                f"--config.file={config}",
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


@dataclass(frozen=True)
class Slack:
    """A mock of Slack's webhook."""

    url: str
    messages: list[dict[str, Any]] = field(default_factory=list)
    """The attachment of each message, with keys such as ``title`` and ``text``."""

    def wait_for(self, title: str) -> dict[str, Any]:
        """Wait for a message with this title, and return it."""
        try:
            eventually(lambda: any(message["title"] == title for message in self.messages))
        except AssertionError:
            raise AssertionError(f"{title!r} is not in {[message['title'] for message in self.messages]}") from None
        return next(message for message in self.messages if message["title"] == title)


@contextlib.contextmanager
def running_slack() -> Iterator[Slack]:
    """Run a mock of Slack's webhook on loopback within the block."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b"ok")
            slack.messages.extend(body["attachments"])

        def log_message(self, *_: object) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        slack = Slack(f"http://127.0.0.1:{server.server_port}/")
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield slack
        finally:
            server.shutdown()
            thread.join()
