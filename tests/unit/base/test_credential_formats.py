"""Files as other programs save them: an error names the setting, the file and the required format."""

from __future__ import annotations

import ssl
from base64 import b64encode
from pathlib import Path

import pytest
import trustme

from nomad_exporter.base.credential_files import CredentialError, load_ca_file, load_key_pair
from nomad_exporter.config.credentials import check_credentials
from nomad_exporter.config.errors import ConfigError
from nomad_exporter.http_server.tls import ServerTls, TlsError, build_context
from nomad_exporter.nomad.agent import Address, Agent, Tls
from nomad_exporter.nomad.client.token_form import read_token

CA = trustme.CA()
CERT, KEY = CA.cert_pem.bytes(), CA.private_key_pem.bytes()

DAMAGES = {
    "UTF-16": lambda pem: pem.decode().encode("utf-16"),
    "base64": b64encode,
    "joined lines": lambda pem: pem.replace(b"\n", b" "),
    "indented lines": lambda pem: b"  " + pem.replace(b"\n", b"\n  "),
    "end is missing": lambda pem: pem[:100],
}


@pytest.mark.parametrize("cause", DAMAGES)
@pytest.mark.parametrize(("name", "field"), [("ca", "client_ca"), ("cert", "cert"), ("key", "key")])
def test_error_names_the_damaged_file_and_the_format(tmp_path: Path, name: str, field: str, cause: str) -> None:
    ca, cert, key = (tmp_path / each for each in ("ca", "cert", "key"))
    for file, pem in ((ca, CERT), (cert, CERT), (key, KEY)):
        file.write_bytes(DAMAGES[cause](pem) if file.name == name else pem)
    problem = f"{tmp_path / name}: not a .* in PEM format"

    with pytest.raises(ConfigError, match=f"^--nomad.{name}-file {problem}"):
        check_credentials([Agent("a", Address("https"), tls=Tls(ca_file=ca, cert_file=cert, key_file=key))])
    with pytest.raises(TlsError, match=f"'{field}', '{problem}"):
        build_context(ServerTls(cert=cert, key=key, client_ca=ca, client_auth_type=ssl.CERT_REQUIRED))


def test_pem_files_from_windows_are_loaded(tmp_path):
    for name, pem in (("cert", CERT), ("key", KEY)):
        (tmp_path / name).write_text(pem.decode(), encoding="utf-8-sig", newline="\r\n")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)

    load_ca_file(context, tmp_path / "cert")
    load_key_pair(context, tmp_path / "cert", tmp_path / "key")

    assert len(context.get_ca_certs()) == 1


def test_byte_order_mark_is_no_part_of_a_token(tmp_path):
    (tmp_path / "token").write_text("abc\r\n", encoding="utf-8-sig")

    assert read_token(tmp_path / "token") == "abc"


def test_token_in_utf_16_is_refused(tmp_path):
    (tmp_path / "token").write_text("abc\r\n", encoding="utf-16")

    with pytest.raises(CredentialError, match="token: not UTF-8 text"):
        read_token(tmp_path / "token")
