"""The exporter's HTTP server with nothing behind it. ``python -m tools.bench.bare FOLDER`` serves the files there."""

from __future__ import annotations

import sys
from pathlib import Path

from nomad_exporter.http_server.asgi import request_response
from nomad_exporter.http_server.http import Request, Response
from nomad_exporter.http_server.listen import Listen, listen
from nomad_exporter.http_server.uvicorn import Listener, serve

if __name__ == "__main__":
    pages = {f"/{file.name}": Response(200, file.read_bytes()) for file in Path(sys.argv[1]).iterdir()}

    async def respond(request: Request) -> Response:
        return pages[request.path]

    listening = listen(Listen("127.0.0.1", 0))
    serve(
        [Listener(sockets=[listening], application=request_response(respond))],
        on_start=lambda _: print(listening.getsockname()[1], flush=True),
        on_hangup=lambda: None,
    )
