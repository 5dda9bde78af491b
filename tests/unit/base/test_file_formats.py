"""Files as other programs save them: an error names the setting, the file and the cause."""

from __future__ import annotations

import ssl
from base64 import b64encode
from pathlib import Path

import pytest
import trustme
from cryptography import x509
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
    pkcs7,
    pkcs12,
)

from nomad_exporter.base.file_formats import CERTIFICATE, find_pem_cause
from nomad_exporter.config import parsers, yaml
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
    "in the place of line breaks": lambda pem: pem.replace(b"\n", rb"\n"),
    "in quotes": lambda pem: b'"' + pem.strip() + b'"',
    "lines are joined": lambda pem: pem.replace(b"\n", b" "),
    "lines are indented": lambda pem: b"  " + pem.replace(b"\n", b"\n  "),
    "end is missing": lambda pem: pem[:100],
    "is damaged": lambda pem: pem[:50] + pem[60:],
}


@pytest.mark.parametrize("cause", DAMAGES)
@pytest.mark.parametrize(("name", "field"), [("ca", "client_ca"), ("cert", "cert"), ("key", "key")])
def test_error_names_the_damaged_file_and_the_cause(tmp_path: Path, name: str, field: str, cause: str) -> None:
    ca, cert, key = (tmp_path / each for each in ("ca", "cert", "key"))
    for file, pem in ((ca, CERT), (cert, CERT), (key, KEY)):
        file.write_bytes(DAMAGES[cause](pem) if file.name == name else pem)
    problem = f"{tmp_path / name}: not a .* in PEM format: .*{cause}"

    with pytest.raises(ConfigError, match=f"^--nomad.{name}-file {problem}"):
        check_credentials([Agent("a", Address("https"), tls=Tls(ca_file=ca, cert_file=cert, key_file=key))])
    with pytest.raises(TlsError, match=f"'{field}', '{problem}"):
        build_context(ServerTls(cert=cert, key=key, client_ca=ca, client_auth_type=ssl.CERT_REQUIRED))


def test_other_formats_have_the_command_that_converts_them() -> None:
    cert, key = x509.load_pem_x509_certificate(CERT), load_pem_private_key(KEY, None)
    contents = {
        "x509 -inform DER": cert.public_bytes(Encoding.DER),
        "pkey -inform DER": key.private_bytes(Encoding.DER, PrivateFormat.TraditionalOpenSSL, NoEncryption()),
        "pkcs12": pkcs12.serialize_key_and_certificates(None, key, cert, None, NoEncryption()),
        "pkcs7 -inform DER": pkcs7.serialize_certificates([cert], Encoding.DER),
        "pkcs7 -print_certs": pkcs7.serialize_certificates([cert], Encoding.PEM),
    }

    for command, content in contents.items():
        assert f"openssl {command}" in find_pem_cause(content, CERTIFICATE)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_byte_order_mark_is_no_part_of_a_token_or_a_document(tmp_path: Path, encoding: str) -> None:
    file, text = tmp_path / "file", "\ufeffabc\r\n"
    file.write_bytes(text.encode(encoding))

    assert read_token(file) == yaml.read(file).text() == parsers.token(text).reveal() == "abc"
