"""A real Prometheus scrapes an exporter that demands TLS, a client certificate and a password."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import AbstractContextManager
from itertools import pairwise
from pathlib import Path

import pytest
import trustme

from tests.support.agents import refusing
from tests.support.exporter import Exporter, running
from tests.support.prometheus import Prometheus, scraping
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
    with (
        refusing() as agent,
        running("--web.config.file", str(tmp_path / "web.yml"), "--nomad.address", str(agent)) as started,
    ):
        yield started


def scraping_with(
    exporter: Exporter, folder: Path, *, password: str, has_certificate: bool
) -> AbstractContextManager[Prometheus]:
    """Run a Prometheus with these credentials within the block."""
    tls_config = {"ca_file": "ca.pem"}
    if has_certificate:
        tls_config |= {"cert_file": "client.crt", "key_file": "client.key"}
    basic_auth = {"username": "prometheus", "password": password}
    return scraping([exporter.url], folder, scheme="https", tls_config=tls_config, basic_auth=basic_auth)


def test_every_scrape_with_password_and_certificate_succeeds(exporter: Exporter, tmp_path: Path) -> None:
    with scraping_with(exporter, tmp_path, password=PASSWORD, has_certificate=True) as prometheus:

        def has_reused_its_connection() -> bool:
            """Return whether two scrapes in a row succeeded. A scrape that times out closes its connection."""
            assert prometheus.scrape_errors() == []
            return any((True, True) in pairwise(scrapes.values()) for scrapes in prometheus.scrapes())

        eventually(has_reused_its_connection)
        assert prometheus.log_problems() == []


@pytest.mark.parametrize(
    ("password", "has_certificate", "error"),
    [("wrong", True, "401 Unauthorized"), (PASSWORD, False, "tls: certificate required")],
    ids=["wrong password", "no certificate"],
)
def test_no_scrape_succeeds_without_password_or_certificate(
    exporter: Exporter, tmp_path: Path, password: str, has_certificate: bool, error: str
) -> None:
    with scraping_with(exporter, tmp_path, password=password, has_certificate=has_certificate) as prometheus:

        def was_refused_three_times() -> bool:
            """Count only refusals, because a scrape that times out proves nothing."""
            assert prometheus.times_with_all_targets_up() == []
            return sum(error in line for line in prometheus.scrape_errors()) >= 3

        eventually(was_refused_three_times)
