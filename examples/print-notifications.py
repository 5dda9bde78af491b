"""A webhook for Alertmanager that prints each alert, to try notifications without an account.

Usage: python3 print-notifications.py [PORT]
"""

import json
import sys
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, HTTPServer

DEFAULT_PORT = 5001


class Webhook(BaseHTTPRequestHandler):
    """The receiver of Alertmanager's notifications."""

    def do_POST(self) -> None:
        """Print the alerts of one notification."""
        body = self.rfile.read(int(self.headers["Content-Length"]))
        notification = json.loads(body)
        for alert in notification["alerts"]:
            shown = {
                "receiver": notification["receiver"],
                "status": alert["status"],
                "alertname": alert["labels"].get("alertname"),
                **alert["annotations"],
            }
            print(json.dumps(shown, indent=2, ensure_ascii=False), flush=True)
        self.send_response(200)
        self.end_headers()


port = int(sys.argv[1]) if len(sys.argv) > 1 else DEFAULT_PORT
with HTTPServer(("127.0.0.1", port), Webhook) as server, suppress(KeyboardInterrupt):
    print(f"Waiting for notifications at http://127.0.0.1:{server.server_port}/", flush=True)
    server.serve_forever()
