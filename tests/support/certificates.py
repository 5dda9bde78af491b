"""Certificates with chosen times: as values, and as real CAs."""

from datetime import UTC, datetime

import trustme
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from nomad_exporter.base.certificates import Certificate

DAY = 86400.0


def yearly(expires):
    """Return the chain of a certificate that lives for a year, and has no known CA."""
    return (Certificate("agent", expires - 365 * DAY, expires),)


def new_year(year):
    return datetime(year, 1, 1, tzinfo=UTC)


def years_of(chain):
    """Return the year in which each certificate of a chain expires."""
    return [datetime.fromtimestamp(certificate.expires, UTC).year for certificate in chain]


def ca_until(year, *, name="Nomad Agent CA", parent=None, key_of=None):
    """Return a CA that expires in this year, which trustme cannot choose. It has a new key, or that of ``key_of``."""
    key_pem = (key_of or trustme.CA()).private_key_pem.bytes()
    key = serialization.load_pem_private_key(key_pem, None)
    subject = x509.Name.from_rfc4514_string(f"CN={name}")
    issuer, signing_key = subject, key
    if parent:
        issuer = x509.load_pem_x509_certificate(parent.cert_pem.bytes()).subject
        signing_key = serialization.load_pem_private_key(parent.private_key_pem.bytes(), None)
    certificate = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(new_year(2000))
        .not_valid_after(new_year(year))
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(signing_key, hashes.SHA256())
    )
    return trustme.CA.from_pem(certificate.public_bytes(serialization.Encoding.PEM), key_pem)
