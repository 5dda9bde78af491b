"""Web configuration files, good and bad, each with the verdict that the exporter and promtool must reach."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import trustme

from tests.support.sentences import NOT_A_CA, NOT_A_COUNT, OTHER_KEY, missing_file

HASH = "$2y$04$STBYFMeoACeR1BKA2E8v7OxFdnC6b3K.tlTvcpxc2ZBlfcixOad7G"
"""The bcrypt hash of ``PASSWORD``, of the least cost."""

PASSWORD = "correct horse"

SERVER = "cert_file: server.crt, key_file: server.key"


@dataclass(frozen=True, slots=True)
class WebFile:
    """A web configuration file, and a part of the exporter's error; empty if the file is good.

    ``promtool`` is whether promtool accepts the file; None if the promtool of Debian 12 does not know its keys yet.
    """

    text: str
    error: str = ""
    promtool: bool | None = True


def tls(settings: str, error: str = "", promtool: bool | None = True) -> WebFile:
    return WebFile(f"tls_server_config: {{{SERVER}, {settings}}}", error, promtool)


def bad(text: str, error: str) -> WebFile:
    return WebFile(text, error, promtool=False)


ONE_OF_AUTH = "must be one of NoClientCert, VerifyClientCertIfGiven, RequireAndVerifyClientCert"

FILES: Mapping[str, WebFile] = {
    # Good.
    "empty headers": WebFile("http_server_config:\n  http2: false\n  headers:\n"),
    "empty certificate": tls('cert: ""', promtool=None),
    "certificate and key": WebFile(f"tls_server_config: {{{SERVER}}}"),
    "verified clients": tls("client_auth_type: RequireAndVerifyClientCert, client_ca_file: ca.pem"),
    "clients verified by the system's CAs": tls("client_auth_type: RequireAndVerifyClientCert"),
    "optional client certificates": tls("client_auth_type: VerifyClientCertIfGiven, client_ca_file: ca.pem"),
    "no client certificates": tls("client_auth_type: NoClientCert"),
    "newest version only": tls("min_version: TLS13"),
    "older version only": tls("max_version: TLS12"),
    "cipher suites": tls("cipher_suites: [TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, TLS_AES_128_GCM_SHA256]"),
    "cipher suites of TLS 1.3 only": tls("cipher_suites: [TLS_AES_256_GCM_SHA384]"),
    "clients' order of cipher suites": tls("prefer_server_cipher_suites: false"),
    "one curve": tls("curve_preferences: [X25519]"),
    "users without TLS": WebFile(f"basic_auth_users: {{alice: {HASH}}}"),
    "headers": WebFile("http_server_config: {headers: {X-Frame-Options: deny, X-XSS-Protection: 1}}"),
    "HTTP/2": WebFile("http_server_config: {http2: true}"),
    "boolean in upper case": WebFile("http_server_config: {http2: FALSE}"),
    "alias": WebFile(f"basic_auth_users: {{a: &x {HASH}, b: *x}}"),
    # Bad.
    "unknown section": bad(
        "tls_config: {}",
        "web.yml:1: tls_config: unknown key (did you mean tls_server_config?); known: basic_auth_users, ",
    ),
    "misspelt key": bad("tls_server_config: {cert: a, kee: b}", "1: tls_server_config.kee: unknown key"),
    "list instead of a section": bad("tls_server_config: [a]", "1: tls_server_config: must be a mapping"),
    "missing key": bad("tls_server_config: {cert_file: server.crt}", "tls_server_config: must have a key_file"),
    "missing certificate": bad("tls_server_config: {key_file: server.key}", "must have a cert_file"),
    "certificate that does not exist": bad(
        "tls_server_config:\n  cert_file: no.crt\n  key_file: server.key",
        f"web.yml:2: tls_server_config.cert_file: {missing_file('cert_file')}",
    ),
    "key of another certificate": bad(
        "tls_server_config: {cert_file: server.crt, key_file: other.key}",
        f"tls_server_config.cert_file: FOLDER/server.crt: {OTHER_KEY} other.key",
    ),
    "CA without a policy": tls(
        "client_ca_file: ca.pem",
        "tls_server_config.client_ca_file: requires client_auth_type: RequireAndVerifyClientCert",
        promtool=False,
    ),
    "CA that does not exist": tls(
        "client_auth_type: RequireAndVerifyClientCert, client_ca_file: no.pem",
        f"client_ca_file: {missing_file('ca_file')}",
        promtool=False,
    ),
    "unknown policy": tls("client_auth_type: Always", f"{ONE_OF_AUTH} (got 'Always')", promtool=False),
    "unknown version": tls("min_version: TLS111", "must be one of TLS12, TLS13 (got 'TLS111')", promtool=False),
    "unknown cipher suite": tls("cipher_suites: [RC4]", "cipher_suites[0]: must be one of TLS_ECDHE_", promtool=False),
    "unknown curve": tls("curve_preferences: [P1]", "must be one of CurveP256, CurveP384, ", promtool=False),
    "password instead of a hash": bad(
        "basic_auth_users: {alice: secret}", "basic_auth_users.alice: must be a bcrypt hash"
    ),
    "user without a hash": bad("basic_auth_users: {alice: }", "basic_auth_users.alice: must be a bcrypt hash"),
    "other header": bad("http_server_config: {headers: {Server: x}}", "headers.Server: unknown key; known: Content-"),
    "invalid value of a header": bad(
        "http_server_config: {headers: {X-Frame-Options: allow}}", "must be one of deny, sameorigin (got 'allow')"
    ),
    # What the exporter refuses, as it cannot do it or as it would protect nothing.
    "unverified client certificates": tls("client_auth_type: RequireAnyClientCert", ONE_OF_AUTH),
    "requested client certificates": tls("client_auth_type: RequestClientCert", ONE_OF_AUTH),
    "obsolete version": tls("min_version: TLS10", "must be one of TLS12, TLS13 (got 'TLS10')"),
    "order of curves": tls("curve_preferences: [X25519, CurveP256]", "must have one curve; an order of preference"),
    "version without certificate": WebFile("tls_server_config: {min_version: TLS13}", "must have a cert_file"),
    "no version": tls("min_version: TLS13, max_version: TLS12", "max_version: must be at least min_version"),
    "CA file without a CA": tls("client_auth_type: RequireAndVerifyClientCert, client_ca_file: /dev/null", NOT_A_CA),
    # What protects the pages, and is empty.
    "no users": WebFile("basic_auth_users: {}", "1: basic_auth_users: must have a value; remove the key to require no"),
    "missing users": WebFile("\nbasic_auth_users:", "web.yml:2: basic_auth_users: must have a value"),
    "no TLS": WebFile("tls_server_config: {}", "tls_server_config: must have a value; remove the key to serve plain"),
    "empty certificate and key": WebFile('tls_server_config: {cert_file: "", key_file: ""}', "must have a cert_file"),
    "empty CA file": tls("client_auth_type: RequireAndVerifyClientCert, client_ca_file: ", "client_ca_file: must have"),
    "empty policy": tls("client_auth_type: ", "client_auth_type: must have a value; remove the key to require no"),
    "empty CA": tls("client_auth_type: RequireAndVerifyClientCert, client_ca: ''", "client_ca: must have", None),
    "no names of clients": tls(
        "client_auth_type: RequireAndVerifyClientCert, client_allowed_sans: []",
        "client_allowed_sans: must have a value; remove the key to accept every certificate of the CA",
        promtool=None,
    ),
    "no limits": WebFile("rate_limit: {}", "rate_limit: must have a value; remove the key to serve", promtool=None),
    "rate limit without interval": WebFile("rate_limit: {burst: 9}", "must have an interval", promtool=None),
    # What can never work.
    **{
        f"user {name!r}": WebFile(f"basic_auth_users: {{{name}: {HASH}}}", f"{shown}: must belong to a user whose name")
        for name, shown in (('""', "********"), ('"a:b"', "********"), (r'"a\n"', "a<U+000A>"))
    },
    "hash that no password has": WebFile(f"basic_auth_users: {{alice: {HASH[:-1]}H}}", "must be a bcrypt hash"),
    "hash that takes days": WebFile(
        f"basic_auth_users: {{alice: {HASH.replace('$04$', '$31$')}}}", "must have a bcrypt cost from 4 to 17 (got 31)"
    ),
    **{
        f"client {name}": tls(
            f"client_auth_type: RequireAndVerifyClientCert, client_allowed_sans: [a, {name}]",
            "client_allowed_sans[1]: must be a name as in the certificate",
            promtool=None,
        )
        for name in ("''", "' '", "'DNS:prometheus'", "prométheus")
    },
    **{
        f"rate limit of {interval}": WebFile(
            f"rate_limit: {{interval: {interval}, burst: 1}}", "interval: must not be negative", promtool=None
        )
        for interval in ("-1s", "-1ms")
    },
    **{
        f"burst of {burst}": WebFile(
            f"rate_limit: {{interval: 1s, burst: {burst}}}", f"burst: {NOT_A_COUNT}", promtool=None
        )
        for burst in ("0", "-1")
    },
    # Newer keys.
    "certificate and key in the file": WebFile("tls_server_config:\n  cert: |\nCERT\n  key: |\nKEY", promtool=None),
    "key that is no text": WebFile(r'tls_server_config: {cert: a, key: "\uD800"}', "invalid Unicode", promtool=None),
    "key that is none": WebFile("tls_server_config: {cert: a, key: b}", "key: not a private key in PEM", promtool=None),
    "names of clients": tls(
        "client_auth_type: RequireAndVerifyClientCert, client_allowed_sans: [prometheus]", promtool=None
    ),
    "names without client certificates": tls(
        "client_allowed_sans: [prometheus]", "client_allowed_sans: requires client_auth_type: ", promtool=None
    ),
    "rate limit": WebFile("rate_limit: {interval: 100ms, burst: 20}", promtool=None),
    "no rate limit": WebFile("rate_limit: {interval: 0, burst: 0}", promtool=None),
    "highest bcrypt cost": WebFile(f"basic_auth_users: {{alice: {HASH.replace('$04$', '$17$')}}}"),
    "rate limit without burst": WebFile("rate_limit: {interval: 1s}", "interval: requires a burst", promtool=None),
    "rate limit without unit": WebFile(
        "rate_limit: {interval: 5, burst: 1}", "interval: must be a duration such as 100ms", promtool=None
    ),
}
"""Every file, by what is special about it."""


def write_credentials(folder: Path, ca: trustme.CA) -> None:
    """Write the certificates and keys that the files name."""
    server = ca.issue_cert("localhost", "127.0.0.1")
    ca.cert_pem.write_to_path(folder / "ca.pem")
    server.cert_chain_pems[0].write_to_path(folder / "server.crt")
    server.private_key_pem.write_to_path(folder / "server.key")
    ca.issue_cert("other").private_key_pem.write_to_path(folder / "other.key")
