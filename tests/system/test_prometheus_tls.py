"""A real Prometheus scrapes an exporter that demands TLS, a client certificate and a password."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
import trustme

from tests.support.exporter import Exporter, running
from tests.support.prometheus import scraping
from tests.support.real_tools import require_tool
from tests.support.waiting import eventually
from tests.support.web_files import HASH, PASSWORD, write_credentials

pytestmark = pytest.mark.slow

WEB_FILE = f"""
tls_server_config:
  cert_file: server.crt
  key_file: server.key
  client_ca_file: ca.pem
  client_auth_type: RequireAndVerifyClientCert
  client_allowed_sans: [prometheus]
basic_auth_users: {{prometheus: {HASH}}}
"""


@pytest.fixture
def exporter(tmp_path: Path) -> Iterator[Exporter]:
    require_tool("prometheus")
    ca = trustme.CA()
    write_credentials(tmp_path, ca)
    client = ca.issue_cert("prometheus")
    client.cert_chain_pems[0].write_to_path(tmp_path / "client.crt")
    client.private_key_pem.write_to_path(tmp_path / "client.key")
    (tmp_path / "web.yml").write_text(WEB_FILE)
    with running("--web.config.file", str(tmp_path / "web.yml"), "--nomad.address", "http://127.0.0.1:1") as started:
        yield started


@pytest.mark.parametrize(
    ("password", "certificate", "up"), [(PASSWORD, "client", 1), ("wrong", "client", 0), (PASSWORD, "", 0)]
)
def test_prometheus_needs_password_and_certificate(
    exporter: Exporter, tmp_path: Path, password: str, certificate: str, up: int
) -> None:
    pair = {"cert_file": f"{certificate}.crt", "key_file": f"{certificate}.key"} if certificate else {}
    with scraping(
        [exporter.url],
        tmp_path,
        scheme="https",
        tls_config={"ca_file": "ca.pem", **pair},
        basic_auth={"username": "prometheus", "password": password},
    ) as prometheus:
        prometheus.wait_for_scrapes(3)

        # On a busy machine, any scrape can time out; none may succeed without both.
        eventually(lambda: prometheus.query("max_over_time(up[1h])") == [(up,)])
