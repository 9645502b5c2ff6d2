"""The certificate of each host, from the Secrets that Ingresses name in ``spec.tls``."""

import base64
import binascii
import ssl
from collections.abc import Callable, Mapping

from orchestrator.apimachinery.encoded import Object
from orchestrator.http.server import ALPN_PROTOCOLS
from orchestrator.pki.loading import load_certificate_and_key


def make_server_context(certificate: bytes, key: bytes) -> ssl.SSLContext:
    """A server TLS context for a certificate and its key. Raises ``ssl.SSLError`` for an invalid pair."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.set_alpn_protocols(ALPN_PROTOCOLS)
    load_certificate_and_key(context, certificate + b"\n" + key)
    return context


def context_from_secret(secret: Object) -> ssl.SSLContext:
    """A server TLS context from a TLS Secret. Raises a ``ValueError`` that says what is wrong with the Secret."""
    data = secret.get("data") or {}
    try:
        certificate, key = (base64.b64decode(data[name]) for name in ("tls.crt", "tls.key"))
        return make_server_context(certificate, key)
    except KeyError as missing:
        raise ValueError(f"it has no {missing.args[0]}") from missing
    except (binascii.Error, ssl.SSLError) as error:
        raise ValueError(f"its certificate and key are not valid: {error}") from error


def record_sni_host(connection: ssl.SSLObject, name: str | None) -> None:
    """Remember the SNI host name of a client: the ssl module reports it only during the handshake."""
    connection.requested_host = (name or "").lower()  # type: ignore[attr-defined]


def get_sni_host(connection: ssl.SSLObject | None) -> str | None:
    """The SNI host name that ``record_sni_host`` stored for a connection."""
    return getattr(connection, "requested_host", None)


class CertificateSelector:
    """Chooses the certificate when a client connects. Open connections keep theirs when it changes."""

    def __init__(
        self, default: ssl.SSLContext, get_default_pair: Callable[[], tuple[bytes, bytes]] | None = None
    ) -> None:
        """``get_default_pair`` returns the certificate and key of ``default``, and later their replacements."""
        self._get_default_pair = get_default_pair
        self._default_pair = get_default_pair() if get_default_pair else None
        self._renewed_context: ssl.SSLContext | None = None
        self.hosts: Mapping[str, ssl.SSLContext] = {}
        """The TLS context for each host name or wildcard such as ``*.example.com``. ``*.`` matches all other hosts."""
        self.default_context = default
        """The TLS context of the HTTPS listener. It has the default certificate, for hosts without their own."""
        default.sni_callback = self._select_by_sni

    def _select_by_sni(self, connection: ssl.SSLObject, name: str | None, context: ssl.SSLContext) -> None:
        record_sni_host(connection, name)
        rest = (name or "").lower()
        host_context = self.hosts.get(rest)
        while host_context is None and rest:
            rest = rest.partition(".")[2]
            host_context = self.hosts.get(f"*.{rest}")
        host_context = host_context or self.hosts.get("*.") or self._get_renewed_context()
        if host_context is not None:
            connection.context = host_context

    def list_current_contexts(self) -> set[ssl.SSLContext]:
        return {self._renewed_context or self.default_context, *self.hosts.values()}

    def _get_renewed_context(self) -> ssl.SSLContext | None:
        """The context for the default certificate; None if the certificate has never been renewed."""
        if self._get_default_pair is not None and (pair := self._get_default_pair()) != self._default_pair:
            self._default_pair, self._renewed_context = pair, make_server_context(*pair)
        return self._renewed_context
