"""Classifies the error with which a client answers a request that it could not forward to a server."""

from __future__ import annotations

from enum import Enum


class RpcError(Enum):
    """Why a client's request to a server has failed. The value has the lower-case phrases that show the cause."""

    TLS = (b"x509: ", b"tls: ")
    REGION = (b"no path to region",)
    REFUSED = (b"connection refused",)
    CLOSED = (b"connection reset by peer", b"broken pipe", b": eof")


def classify_rpc_error(text: bytes) -> RpcError | None:
    """Return the first cause that a lower-case body names, or None if the body is no known error of an RPC."""
    if b"rpc error" not in text:
        return None
    for error in RpcError:
        if any(phrase in text for phrase in error.value):
            return error
    return None
