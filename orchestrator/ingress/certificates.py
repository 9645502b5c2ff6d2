"""The certificate of each host, from the Secrets that Ingresses name in ``spec.tls``."""

from __future__ import annotations

import base64
import binascii
import ssl
import tempfile
from collections.abc import Mapping

from orchestrator.apimachinery.encoded import Object
from orchestrator.forwarding.server import PROTOCOLS


def context_of(certificate: bytes, key: bytes) -> ssl.SSLContext:
    """A server TLS context for a certificate and its key. Raises ``ssl.SSLError`` for an invalid pair."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.set_alpn_protocols(PROTOCOLS)
    # The ssl module loads keys only from files. Only its owner can read this file.
    with tempfile.NamedTemporaryFile() as file:
        file.write(certificate + b"\n" + key)
        file.flush()
        context.load_cert_chain(file.name)
    return context


def secret_context(secret: Object) -> ssl.SSLContext:
    """A server TLS context from a TLS Secret. Raises a ``ValueError`` that says what is wrong with the Secret."""
    data = secret.get("data") or {}
    try:
        certificate, key = (base64.b64decode(data[name]) for name in ("tls.crt", "tls.key"))
        return context_of(certificate, key)
    except KeyError as missing:
        raise ValueError(f"it has no {missing.args[0]}") from missing
    except (binascii.Error, ssl.SSLError) as wrong:
        raise ValueError(f"its certificate and key are not valid: {wrong}") from wrong


def note_host(connection: ssl.SSLObject, name: str | None) -> None:
    """Remember the SNI host name of a client: the ssl module reports it only during the handshake."""
    connection.asked_host = (name or "").lower()  # type: ignore[attr-defined]


def asked_host(connection: ssl.SSLObject | None) -> str | None:
    """The SNI host name that ``note_host`` stored for a connection."""
    return getattr(connection, "asked_host", None)


class Certificates:
    """Chooses the certificate when a client connects. Open connections keep theirs when it changes."""

    def __init__(self, default: ssl.SSLContext) -> None:
        self.hosts: Mapping[str, ssl.SSLContext] = {}
        """The TLS context for each host name or wildcard such as ``*.example.com``. ``*.`` matches all other hosts."""
        self.server = default
        """The TLS context of the HTTPS listener. It has the default certificate, for hosts without their own."""
        default.sni_callback = self._choose

    def _choose(self, connection: ssl.SSLObject, name: str | None, context: ssl.SSLContext) -> None:
        note_host(connection, name)
        rest = (name or "").lower()
        found = self.hosts.get(rest)
        while found is None and rest:
            rest = rest.partition(".")[2]
            found = self.hosts.get(f"*.{rest}")
        found = found or self.hosts.get("*.")
        if found is not None:
            connection.context = found
