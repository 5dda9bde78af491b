"""Reads when a certificate expires, and finds the CAs on which it depends.

The functions import cryptography themselves, because the library takes 10 MB and only TLS needs it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from itertools import islice
from typing import TYPE_CHECKING, NamedTuple

from nomad_exporter.base import logs
from nomad_exporter.base.text import printable, truncate

if TYPE_CHECKING:
    from cryptography import x509

MAX_CHAIN_LENGTH = 10
"""How many certificates of a chain are read. Real chains have up to four."""

MAX_NAME_LENGTH = 64
"""The length that X.509 allows for a common name."""

_log = logs.get_logger(__name__)


class Certificate(NamedTuple):
    """The name of a certificate's subject, and the Unix times between which the certificate is valid."""

    name: str
    issued: float
    expires: float
    has_nomad_name: bool = False
    """Whether it is valid for a name such as ``server.global.nomad``, as Nomad's own certificates are."""

    @property
    def lifetime(self) -> float:
        """The seconds for which the certificate is valid."""
        return self.expires - self.issued


Chain = tuple[Certificate, ...]
"""A certificate, its CA, the CA of that CA, and so on, as far as they are known. Empty without a certificate."""


def read_chain(pem: bytes, trusted_cas: Sequence[bytes] = ()) -> Chain:
    """Return the chain of the first certificate in ``pem``, as far as its certificates can be parsed.

    Each CA is taken from ``trusted_cas``, which are in DER form, or else from the other certificates in ``pem``.
    A CA that has expired still belongs to the chain, unless it has a renewed certificate for the same key.
    """
    from cryptography import x509

    chain = []
    try:
        for certificate in islice(_follow_issuers(pem, trusted_cas), MAX_CHAIN_LENGTH):
            chain.append(_describe(certificate))
    except (ValueError, TypeError, x509.InvalidVersion):
        warn_of_unread_chain(
            "a certificate is malformed, so its expiry and that of its CAs are not monitored",
            "Renew it. First check the agents that lack nomad_agent_certificate_expiry_timestamp_seconds.",
        )
    return tuple(chain)


@cache
def warn_of_unread_chain(detail: str, remedy: str) -> None:
    """Log that a chain cannot be read. Each ``detail`` is logged once, because every connection would repeat it."""
    _log.warning("cannot read a chain of certificates", detail=detail, remedy=remedy)


def _follow_issuers(pem: bytes, trusted_cas: Sequence[bytes]) -> Iterator[x509.Certificate]:
    """Yield the first certificate in ``pem`` and then its CAs, up to the root, which has signed itself."""
    from cryptography import x509

    path = [x509.load_pem_x509_certificate(pem)]
    yield path[0]
    intermediates = x509.load_pem_x509_certificates(pem)
    while True:
        trusted = _parse_with_name(trusted_cas, path[-1].issuer)
        issuer = _find_issuer(path, trusted) or _find_issuer(path, intermediates)
        # Checking a signature is expensive, so that comes last. For most roots, no issuer is found anyway.
        if issuer is None or _has_signed(path[-1], path[-1]):
            return
        yield issuer
        path.append(issuer)


def _parse_with_name(cas: Iterable[bytes], name: x509.Name) -> list[x509.Certificate]:
    """Parse only the CAs that contain ``name``. A system trusts over a hundred, and cryptography warns about some."""
    from cryptography import x509

    encoded_name = name.public_bytes()
    return [x509.load_der_x509_certificate(ca) for ca in cas if encoded_name in ca]


def _find_issuer(path: Sequence[x509.Certificate], cas: Iterable[x509.Certificate]) -> x509.Certificate | None:
    """Return the CA that has signed the last certificate of ``path``. Of several, return the last to expire."""
    issuers = [ca for ca in cas if ca not in path and _has_signed(ca, path[-1])]
    return max(issuers, key=lambda issuer: issuer.not_valid_after_utc, default=None)


def _has_signed(ca: x509.Certificate, certificate: x509.Certificate) -> bool:
    from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm

    try:
        certificate.verify_directly_issued_by(ca)
    except (ValueError, TypeError, InvalidSignature, UnsupportedAlgorithm):
        return False
    return True


def _describe(certificate: x509.Certificate) -> Certificate:
    from cryptography.x509.oid import NameOID

    common_names = certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    name = str(common_names[0].value) if common_names else certificate.subject.rfc4514_string()
    return Certificate(
        name=printable(truncate(name, MAX_NAME_LENGTH)),
        issued=certificate.not_valid_before_utc.timestamp(),
        expires=certificate.not_valid_after_utc.timestamp(),
        has_nomad_name=any(each.endswith(".nomad") for each in _host_names(certificate)),
    )


def _host_names(certificate: x509.Certificate) -> list[str]:
    from cryptography import x509

    try:
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName)
    except (ValueError, x509.ExtensionNotFound, x509.DuplicateExtension, x509.UnsupportedGeneralNameType):
        return []
    return names.value.get_values_for_type(x509.DNSName)
