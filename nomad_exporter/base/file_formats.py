"""The forms in which editors and other programs save texts, certificates and keys."""

from __future__ import annotations

import codecs
import re
from collections.abc import Mapping

_DER = rb"\A\x30(?:[\x00-\x80]|\x81.|\x82..|\x83...)"
"""The beginning of an ASN.1 sequence, with its length."""

_PEM_CAUSES: Mapping[bytes, str] = {
    rb"\A(\xff\xfe|\xfe\xff)": "it is UTF-16; save it as UTF-8",
    _DER + rb"\x02\x01\x03": "it is PKCS#12; convert it (openssl pkcs12 -nodes -in FILE -out NEW_FILE)",
    _DER + rb"\x06\x09": "it is PKCS#7; convert it (openssl pkcs7 -inform DER -print_certs -in FILE -out NEW_FILE)",
    _DER + rb"\x30[\x81\x82]": "it is DER; convert it (openssl x509 -inform DER -in FILE -out NEW_FILE)",
    _DER + rb"\x02\x01": "it is DER; convert it (openssl pkey -inform DER -in FILE -out NEW_FILE)",
    rb"-----BEGIN PKCS7": "it is PKCS#7; convert it (openssl pkcs7 -print_certs -in FILE -out NEW_FILE)",
    rb"\ALS0tLS1CRUdJT": "it is encoded in base64; decode it (base64 -d FILE)",
    rb"-----(\\r)?\\n": r"it has \n in the place of line breaks",
    rb"[\"']-----BEGIN": "it is in quotes; remove them",
    rb"-----(BEGIN|END) [A-Z ]+----- *\S": "its lines are joined; restore the line breaks",
    rb"[ \t]-----(BEGIN|END)": "its lines are indented; remove the indentation",
    rb"\A(?>.*-----BEGIN)(?!.*-----END)": "its end is missing",
}
"""Why OpenSSL refuses a file, by a pattern of its content; the first match counts."""

CERTIFICATE, PRIVATE_KEY = b"CERTIFICATE-----", b"PRIVATE KEY-----"
"""The ends of the lines that enclose a PEM block."""

_PEM_CONTENTS: Mapping[bytes, str] = {
    CERTIFICATE: "it holds a certificate",
    PRIVATE_KEY: "it holds a private key",
    b"PUBLIC KEY-----": "it holds a public key",
    b"CERTIFICATE REQUEST-----": "it holds a certificate request",
}


def find_pem_cause(content: bytes, label: bytes) -> str:
    """Return why a file that OpenSSL refuses has no usable block with this ``label``; empty if that is unclear."""
    causes = (cause for pattern, cause in _PEM_CAUSES.items() if re.search(pattern, content, re.DOTALL))
    others = (text for other, text in _PEM_CONTENTS.items() if other in content)
    return next(causes, "its content is damaged" if label in content else next(others, ""))


def decode(content: bytes) -> str:
    """Return a text in UTF-8, or in the UTF-16 of PowerShell, without byte order mark. Raises UnicodeDecodeError."""
    return content.decode("utf-16" if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig")
