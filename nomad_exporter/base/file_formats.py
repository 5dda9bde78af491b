"""Recognizes the formats in which editors and other programs save texts, certificates and keys."""

from __future__ import annotations

import codecs
import re
from collections.abc import Mapping

CERTIFICATE = b"CERTIFICATE-----"
"""The label of a PEM block with a certificate: the end of its BEGIN line and of its END line."""

PRIVATE_KEY = b"PRIVATE KEY-----"
"""The label of a PEM block with a private key of any algorithm."""

_DER = rb"\A\x30(?:[\x00-\x80]|\x81.|\x82..|\x83...)"
"""The first bytes of a binary certificate or key: the tag and the length of an ASN.1 sequence."""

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
"""Why OpenSSL rejects a file, by a regular expression for its content. The first match counts."""

_PEM_CONTENTS: Mapping[bytes, str] = {
    CERTIFICATE: "it holds a certificate",
    PRIVATE_KEY: "it holds a private key",
    b"PUBLIC KEY-----": "it holds a public key",
    b"CERTIFICATE REQUEST-----": "it holds a certificate request",
}
"""What a file contains instead of the expected block, by the label of its PEM block."""


def find_pem_cause(content: bytes, label: bytes) -> str:
    """Explain why OpenSSL finds no usable block with ``label`` in a file. Return an empty text if that is unclear."""
    for pattern, cause in _PEM_CAUSES.items():
        if re.search(pattern, content, re.DOTALL):
            return cause
    if label in content:
        return "its content is damaged"
    for other_label, cause in _PEM_CONTENTS.items():
        if other_label in content:
            return cause
    return ""


def decode(content: bytes) -> str:
    """Decode UTF-8, or the UTF-16 that PowerShell writes, and drop a byte order mark. Raise UnicodeDecodeError."""
    if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return content.decode("utf-16")
    return content.decode("utf-8-sig")
