"""Probes at an address of their own: open while the other pages demand a certificate, and no more than probes."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import requests
import trustme

from nomad_exporter.web.routes import PROBE_ROUTES, ROUTES
from tests.support.exporter import Exporter, running
from tests.support.waiting import PATIENCE, eventually
from tests.support.web_files import write_credentials

pytestmark = pytest.mark.slow

WEB_FILE = """
tls_server_config:
  cert_file: server.crt
  key_file: server.key
  client_ca_file: ca.pem
  client_auth_type: RequireAndVerifyClientCert
"""


@contextmanager
def serving_probes(*arguments: str) -> Iterator[tuple[Exporter, str]]:
    """Run an exporter of an agent called secret-name within the block, with the URL of its probes."""
    agent = ("--nomad.address", "http://127.0.0.1:1", "--nomad.agent-name", "secret-name")
    with running(*agent, "--web.probe-listen-address", "127.0.0.1:0", *arguments) as exporter:
        address = exporter.wait_for_line("serving probes").rpartition("address=")[2]
        eventually(lambda: get(f"http://{address}/-/ready").ok)
        yield exporter, f"http://{address}"


def get(url: str) -> requests.Response:
    return requests.get(url, timeout=PATIENCE)


@pytest.mark.ci
def test_probes_need_no_certificate(tmp_path: Path) -> None:
    write_credentials(tmp_path, trustme.CA())
    (tmp_path / "web.yml").write_text(WEB_FILE)
    with serving_probes("--web.config.file", str(tmp_path / "web.yml")) as (exporter, url):
        with pytest.raises(requests.ConnectionError):
            requests.get(f"{exporter.url}/health/live", timeout=PATIENCE, verify=str(tmp_path / "ca.pem"))

        assert get(f"{url}/health/live").status_code == 200


def test_only_probes_are_served_without_details() -> None:
    probes = {route.path for route in PROBE_ROUTES}
    with serving_probes() as (exporter, url):
        for path in (route.path for route in ROUTES if "GET" in route.methods):
            response = get(url + path)

            assert response.status_code == (get(exporter.url + path).status_code if path in probes else 404)
            assert "secret-name" not in response.text
        assert requests.post(f"{url}/-/reload", timeout=PATIENCE).status_code == 404


@pytest.mark.ci
def test_details_are_an_option() -> None:
    with serving_probes("--web.probe-details") as (_, url):
        assert get(f"{url}/health/ready").json()["agent"] == "secret-name"


@pytest.mark.ci
def test_probes_answer_the_method_of_haproxy() -> None:
    with serving_probes() as (_, url):
        assert requests.options(f"{url}/health/live", timeout=PATIENCE).json()["ok"]
