"""What scrapes and probes cost, beside other servers with the same bytes and prometheus_client with the same series.

``python -m tools.bench.serving URL`` serves the series of a page by prometheus_client, and prints the port.
"""

from __future__ import annotations

import re
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from types import SimpleNamespace

import requests
from prometheus_client import start_http_server
from prometheus_client.parser import text_string_to_metric_families

from tests.support.agents import free_port
from tests.support.exporter import Exporter, running
from tests.support.waiting import eventually
from tools.bench.fleet import on_core
from tools.bench.polling import Figures, variables_of_build
from tools.soak import vitals

PAGES = {
    "/metrics": ("/metrics", "identity"),
    "/metrics, gzip": ("/metrics", "gzip"),
    "/health/live": ("/health/live", "identity"),
    "/health/quorum": ("/health/quorum", "identity"),
    "/v1/agent/health": ("/v1/agent/health", "identity"),
}
"""The measured responses: the path, and the encoding that the client accepts."""

OTHER_BUILD = "other build"
"""The name of the reference that is another checkout of the exporter."""

_NGINX = """
user root; daemon off; pid nginx.pid; error_log stderr emerg; worker_processes 1; events {}
http { access_log off; keepalive_requests 1000000; server { listen 127.0.0.1:%d; root pages; } }
"""


def measure_page(exporter: Exporter, references: Mapping[str, str], page: str, seconds: float) -> Figures:
    """Return what a page costs, and the requests per second that eight clients get, as ratios to ``references``."""
    path, encoding = PAGES[page]
    before = vitals(exporter.process.pid).cpu
    rate, p99 = _load(exporter.url + path, encoding, seconds)
    cpu = vitals(exporter.process.pid).cpu - before
    figures = {"CPU µs/request": 1e6 * cpu / (rate * seconds), "p99 ms": p99, "requests/s": rate}
    for name, url in references.items():
        if name == "prometheus_client" and path != "/metrics":
            continue
        # Only the other build has the real paths. The remaining references serve the saved responses at /0, /1, ...
        reference_path = path if name == OTHER_BUILD else f"/{list(PAGES).index(page)}"
        reference_rate, _ = _load(url + reference_path, encoding, seconds)
        figures[f"of {name}"] = rate / reference_rate
    return figures


def _load(url: str, encoding: str, seconds: float) -> tuple[float, float]:
    """Return the requests per second that eight kept connections get, and the 99th percentile in milliseconds."""
    command = ["wrk", "--latency", "-t1", "-c8", f"-d{seconds:g}s", "-H", f"Accept-Encoding: {encoding}", url]
    with on_core(1):
        report = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    found = re.search(r"99%\s+([\d.]+)(us|ms|s)\s.*Requests/sec:\s+([\d.]+)", report, re.DOTALL)
    assert found, report
    return float(found[3]), float(found[1]) * {"us": 0.001, "ms": 1.0, "s": 1000.0}[found[2]]


def save_pages(exporter: Exporter, folder: Path) -> None:
    """Save the current pages of the exporter, for the servers that send the same bytes."""
    (folder / "pages").mkdir()
    for number, (path, encoding) in enumerate(PAGES.values()):
        response = requests.get(exporter.url + path, headers={"Accept-Encoding": encoding}, stream=True, timeout=60)
        (folder / "pages" / str(number)).write_bytes(response.raw.read())


@contextmanager
def ready_exporter(port: int, build: Path | None = None) -> Iterator[Exporter]:
    """Run an exporter for the server at ``port`` within the block.

    The block begins when the exporter is ready and has read the list of nodes.
    """
    address = f"http://127.0.0.1:{port}"
    with ExitStack() as stack:
        with on_core(0):
            exporter = stack.enter_context(running("--nomad.address", address, env=variables_of_build(build)))
        eventually(lambda: exporter.get("/-/ready").ok)
        eventually(lambda: "nomad_cluster_nodes" in exporter.get("/metrics").text)
        yield exporter


@contextmanager
def bare_server(_: Exporter, folder: Path) -> Iterator[str]:
    """Serve the saved pages by the exporter's own HTTP server within the block, and return the URL."""
    with _running(sys.executable, "-m", "tools.bench.bare", str(folder / "pages")) as process:
        assert process.stdout
        yield f"http://127.0.0.1:{int(process.stdout.readline())}"


@contextmanager
def nginx(_: Exporter, folder: Path) -> Iterator[str]:
    """Serve the saved pages by nginx within the block, and return the URL."""
    url = f"http://127.0.0.1:{free_port()}"
    (folder / "nginx.conf").write_text(_NGINX % int(url.rpartition(":")[2]))
    with _running("nginx", "-p", str(folder), "-c", "nginx.conf"):
        eventually((folder / "nginx.pid").exists)
        yield url


@contextmanager
def prometheus_client(exporter: Exporter, _: Path) -> Iterator[str]:
    """Serve the current series of the exporter by prometheus_client within the block, and return the URL."""
    with _running(sys.executable, "-m", "tools.bench.serving", f"{exporter.url}/metrics") as process:
        assert process.stdout
        yield f"http://127.0.0.1:{int(process.stdout.readline())}"


@contextmanager
def _running(*command: str) -> Iterator[subprocess.Popen[str]]:
    """Run a program on the core of the exporter within the block."""
    with on_core(0):
        process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
    with process:
        try:
            yield process
        finally:
            process.terminate()


if __name__ == "__main__":
    families = list(text_string_to_metric_families(requests.get(sys.argv[1], timeout=60).text))
    server, thread = start_http_server(0, "127.0.0.1", SimpleNamespace(collect=lambda: families))
    print(server.server_port, flush=True)
    thread.join()
