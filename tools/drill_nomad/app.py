"""The web service whose checks the drill breaks. Nomad runs this file as a task, without any package.

Files in the incident's folder decide how the service answers. Each response holds the drill's secret.
"""

from __future__ import annotations

import json
import os
import sys
import time
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path


class Handler(BaseHTTPRequestHandler):
    """Answers every request as a health check."""

    def do_GET(self) -> None:
        """Send the status of the service, and the secret."""
        self.send_response(_status())
        self.end_headers()
        self.wfile.write(json.dumps({"password": os.environ["SECRET"]}).encode())


def _status() -> int:
    folder = Path(os.environ["NOMAD_META_folder"])  # noqa: SIM112  # Nomad chooses the name.
    hiccup = folder / "hiccup"
    if hiccup.exists():
        hiccup.unlink()
        return HTTPStatus.INTERNAL_SERVER_ERROR
    is_spared = int(os.environ["NOMAD_ALLOC_INDEX"]) < int(os.environ["SPARED"])
    if is_spared or (folder / "ok").exists():
        return HTTPStatus.OK
    return int(os.environ["BROKEN_STATUS"])


if __name__ == "__main__":
    time.sleep(float(os.environ["START_SECONDS"]))
    HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
