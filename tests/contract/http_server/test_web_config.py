"""The web configuration of a running exporter: every change takes effect, and none costs a scrape."""

from __future__ import annotations

import socket
import ssl
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import requests
import trustme

from tests.support.exporter import Exporter, run, running
from tests.support.waiting import PATIENCE, eventually
from tests.support.web_files import HASH, PASSWORD, write_credentials

pytestmark = [pytest.mark.ci, pytest.mark.slow]

WEB_FILE = f"""
tls_server_config:
  cert_file: server.crt
  key_file: server.key
  client_ca_file: ca.pem
  client_auth_type: RequireAndVerifyClientCert
basic_auth_users:
  alice: {HASH}
"""

CLIENTS = 8
"""How many clients scrape while the certificate is replaced."""


@pytest.fixture
def ca() -> trustme.CA:
    return trustme.CA()


@pytest.fixture
def folder(tmp_path: Path, ca: trustme.CA) -> Path:
    write_credentials(tmp_path, ca)
    (tmp_path / "trusted.pem").write_bytes(ca.cert_pem.bytes())
    ca.issue_cert("prometheus").private_key_and_cert_chain_pem.write_to_path(tmp_path / "client.pem")
    (tmp_path / "web.yml").write_text(WEB_FILE)
    return tmp_path


@pytest.fixture
def exporter(folder: Path) -> Iterator[Exporter]:
    with running(
        *("--web.config.file", str(folder / "web.yml"), "--nomad.address", "http://127.0.0.1:1", "--log.level", "debug")
    ) as started:
        yield started


def client(folder: Path, password: str = PASSWORD) -> requests.Session:
    session = requests.Session()
    session.trust_env = False  # REQUESTS_CA_BUNDLE would take precedence.
    session.verify, session.cert = str(folder / "trusted.pem"), str(folder / "client.pem")
    session.auth = ("alice", password)
    return session


def serves(certificate: trustme.LeafCert, exporter: Exporter, folder: Path) -> bool:
    """Return whether the exporter presents this certificate to a new connection."""
    url, context = urlsplit(exporter.url), ssl.create_default_context(cafile=str(folder / "trusted.pem"))
    context.load_cert_chain(folder / "client.pem")
    with (
        socket.create_connection((str(url.hostname), int(url.port or 0)), timeout=PATIENCE) as plain,
        context.wrap_socket(plain, server_hostname="localhost") as connection,
    ):
        presented = connection.getpeercert(binary_form=True)
    return presented == ssl.PEM_cert_to_DER_cert(certificate.cert_chain_pems[0].bytes().decode())


@dataclass
class Scraper:
    """A client that scrapes in a thread without a pause; it counts its scrapes, and keeps what was not right."""

    scrapes: int = 0
    failures: list[object] = field(default_factory=list)
    stop: threading.Event = field(default_factory=threading.Event)

    def run(self, exporter: Exporter, folder: Path) -> None:
        with client(folder) as session:
            while not self.stop.is_set():
                try:
                    response = session.get(f"{exporter.url}/metrics", timeout=PATIENCE)
                except requests.RequestException as error:
                    self.failures.append(error)
                else:
                    self.failures += [] if response.ok else [response.status_code]
                self.scrapes += 1


@contextmanager
def scraping(exporter: Exporter, folder: Path) -> Iterator[list[Scraper]]:
    """Run ``CLIENTS`` scrapers within the block."""
    scrapers = [Scraper() for _ in range(CLIENTS)]
    with ThreadPoolExecutor(CLIENTS) as pool:
        for scraper in scrapers:
            pool.submit(scraper.run, exporter, folder)
        try:
            yield scrapers
        finally:
            for scraper in scrapers:
                scraper.stop.set()


def test_rotation_of_the_certificate_fails_no_scrape(exporter: Exporter, folder: Path, ca: trustme.CA) -> None:
    with scraping(exporter, folder) as scrapers:
        for number in range(1, 4):
            new = ca.issue_cert("localhost", "127.0.0.1")
            # One after the other, as by a careless script: the pair does not match meanwhile.
            (folder / "server.crt").write_bytes(new.cert_chain_pems[0].bytes())
            (folder / "server.key").write_bytes(new.private_key_pem.bytes())
            eventually(partial(serves, new, exporter, folder))
            eventually(partial(have_scraped, scrapers, 10 * number))

    assert [scraper.failures for scraper in scrapers] == [[]] * CLIENTS


def have_scraped(scrapers: Sequence[Scraper], number: int) -> bool:
    return all(scraper.scrapes >= number for scraper in scrapers)


def test_client_of_a_removed_ca_is_disconnected(exporter: Exporter, folder: Path) -> None:
    with client(folder) as session:
        assert session.get(f"{exporter.url}/-/healthy", timeout=PATIENCE).ok
        trustme.CA().cert_pem.write_to_path(folder / "ca.pem")
        exporter.wait_for_line("reloaded the web configuration")
        last = session.get(f"{exporter.url}/-/healthy", timeout=PATIENCE)

        assert last.headers["Connection"] == "close"
        with pytest.raises(requests.ConnectionError):
            session.get(f"{exporter.url}/-/healthy", timeout=PATIENCE)


@pytest.mark.parametrize("credential", ["auth", "cert"])
def test_protection_that_is_added_applies_without_a_restart(folder: Path, credential: str) -> None:
    (folder / "web.yml").write_text("tls_server_config: {cert_file: server.crt, key_file: server.key}")

    def is_served(exporter: Exporter, *left_out: str) -> bool:
        with client(folder) as session:
            for name in left_out:
                setattr(session, name, None)
            try:
                return session.get(f"{exporter.url}/-/healthy", timeout=PATIENCE).ok
            except requests.ConnectionError:
                return False

    with running("--web.config.file", str(folder / "web.yml"), "--nomad.address", "http://127.0.0.1:1") as exporter:
        assert is_served(exporter, credential)
        (folder / "web.yml").write_text(WEB_FILE)
        exporter.wait_for_line("reloaded the web configuration")

        assert not is_served(exporter, credential)
        assert is_served(exporter)


def test_invalid_change_keeps_the_previous_configuration(exporter: Exporter, folder: Path) -> None:
    (folder / "web.yml").write_text(WEB_FILE.replace("cert_file: server.crt", "cert_file: new.crt"))
    line = exporter.wait_for_line("failed to reload the web configuration, keeping the previous one")

    assert "web.yml:3: tls_server_config.cert_file: " in line
    with client(folder) as session:
        assert session.get(f"{exporter.url}/-/healthy", timeout=PATIENCE).ok
    # The file that was missing is noticed, although the configuration itself does not change again.
    (folder / "new.crt").write_bytes((folder / "server.crt").read_bytes())
    exporter.wait_for_line("reloaded the web configuration")


def test_log_has_no_password(exporter: Exporter, folder: Path) -> None:
    with client(folder, "wr0ng-passw0rd") as session:
        assert session.get(f"{exporter.url}/metrics", timeout=PATIENCE).status_code == 401
    with client(folder) as session:
        assert session.get(f"{exporter.url}/metrics", timeout=PATIENCE).status_code == 200

    assert exporter.stop() == 0
    assert not [line for line in exporter.log if "wr0ng-passw0rd" in line or PASSWORD in line or HASH in line]


def test_invalid_file_is_one_line_and_exit_code_2(folder: Path) -> None:
    (folder / "web.yml").write_text("tls_server_config: {cert_file: server.crt}")
    for arguments in ([], ["--config.check"]):
        result = run("--web.config.file", str(folder / "web.yml"), *arguments)

        assert result.returncode == 2
        assert result.stderr == f"nomad-exporter: {folder}/web.yml:1: tls_server_config: must have a key_file\n"


def test_missing_file_is_named_by_its_flag(tmp_path: Path) -> None:
    result = run("--web.config.file", str(tmp_path / "no.yml"))

    assert (result.returncode, result.stderr) == (
        2,
        f"nomad-exporter: --web.config.file {tmp_path}/no.yml: No such file or directory\n",
    )


@pytest.mark.parametrize("options", [[], ["--config.check"]], ids=["start", "check"])
def test_empty_file_does_not_open_the_port(tmp_path: Path, options: list[str]) -> None:
    file = tmp_path / "web.yml"
    file.write_text("")

    ended = run(f"--web.config.file={file}", "--nomad.address=http://127.0.0.1:1", *options)

    problem = "has no setting; restore its content, or remove this option to serve everyone"
    assert (ended.returncode, ended.stderr) == (2, f"nomad-exporter: --web.config.file {file} {problem}\n")


def test_expiring_certificate_of_the_port_is_a_problem(exporter, folder, ca):
    expiring = ca.issue_cert("localhost", "127.0.0.1", not_after=datetime.now(UTC) + timedelta(days=3))
    expiring.private_key_pem.write_to_path(folder / "server.key")
    expiring.cert_chain_pems[0].write_to_path(folder / "server.crt")

    def is_reported():
        with client(folder) as session:
            return (
                "certificate of its web server expires" in session.get(f"{exporter.url}/metrics", timeout=PATIENCE).text
            )

    eventually(is_reported)
