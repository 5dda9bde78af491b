"""The certificates of a cluster with mutual TLS. They have the names and the kind of keys that ``nomad tls`` uses."""

from __future__ import annotations

import ssl
from pathlib import Path

import trustme

_CA_FILE = "ca.pem"


def write_certificates(folder: Path) -> None:
    """Write a CA, and a file with a certificate and its key for servers, for clients and for the exporter."""
    ca = trustme.CA()
    ca.cert_pem.write_to_path(folder / _CA_FILE)
    for role in ("server", "client", "cli"):
        certificate = ca.issue_cert(f"{role}.global.nomad", "localhost", "127.0.0.1")
        certificate.private_key_and_cert_chain_pem.write_to_path(folder / f"{role}.pem")


def exporter_settings(folder: Path) -> dict[str, str]:
    """Return the keys of the exporter's configuration file that select its files in ``folder``."""
    own_file = str(folder / "cli.pem")
    return {"ca_file": str(folder / _CA_FILE), "cert_file": own_file, "key_file": own_file}


def agent_context(folder: Path, role: str) -> ssl.SSLContext:
    """Return the context of a server or a client that requires a certificate of the same CA."""
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=folder / _CA_FILE)
    context.verify_mode = ssl.CERT_REQUIRED
    context.num_tickets = 1  # As in Go.
    # One process makes the handshakes of all clients, and must not fall behind if the system prefers a slower group.
    context.set_ecdh_curve("X25519")
    context.load_cert_chain(folder / f"{role}.pem")
    return context
