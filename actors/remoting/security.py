"""Mutual authentication of nodes by a shared secret or by TLS certificates."""

import hashlib
import hmac
import ssl
from contextlib import suppress
from pathlib import Path
from typing import Protocol

import msgspec

from actors.remote_errors import ConnectionViolation
from actors.remoting.reloading import ReloadingContext

MIN_SECRET_BYTES = 16
"""A shorter secret could be guessed from a recorded handshake."""


class Secret(msgspec.Struct, frozen=True):
    """Authenticates nodes that hold the same ``key`` (at least 16 random bytes).

    The secret is never sent and a recorded handshake cannot be replayed, but the connection is neither encrypted nor
    signed. Use it for Unix sockets, loopback and trusted networks, otherwise ``Tls``.
    """

    key: bytes

    def __post_init__(self) -> None:
        if not isinstance(self.key, bytes | bytearray):
            raise TypeError(f"expected a secret of bytes, found {type(self.key).__name__}; for text, use its encode()")
        if len(self.key) < MIN_SECRET_BYTES:
            raise ValueError(f"expected a secret of at least {MIN_SECRET_BYTES} bytes, found {len(self.key)}")

    def __repr__(self) -> str:
        return "Secret(...)"


class Tls(msgspec.Struct, frozen=True):
    """Authenticates both sides by certificates signed by ``authority`` that contain the node name as a DNS name.

    The files are PEM. When they change, new connections use the new contents.
    """

    certificate: Path
    key: Path
    authority: Path

    def context(self, *, server: bool) -> ssl.SSLContext:
        """A TLS 1.3 context that requires a peer certificate.

        The handshake checks the node name instead of the host name.
        """
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if server else ssl.PROTOCOL_TLS_CLIENT)
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        context.check_hostname = False
        context.verify_mode = ssl.CERT_REQUIRED
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # ``authority`` may be an intermediate authority
        context.load_verify_locations(self.authority)
        context.load_cert_chain(self.certificate, self.key)
        return context

    def list_peer_names(self, connection: ssl.SSLObject) -> frozenset[str]:
        """The node names that the peer's verified certificate allows it to use. A subclass may allow fewer."""
        return dns_names(dict(connection.getpeercert() or {}))


Security = Secret | Tls


class Prover(Protocol):
    """One method of authentication. Pure."""

    method: str

    def prove(self, role: bytes, transcript: bytes) -> bytes:
        """The proof of this side in its ``role`` (dialer or acceptor) for the hellos in ``transcript``."""
        ...

    def check(self, role: bytes, transcript: bytes, node: str, proof: bytes) -> None:
        """Check the proof of ``node``, which has the other ``role``. Raises ``ConnectionViolation``."""
        ...


class SecretProver:
    """An HMAC over both hellos, each with a fresh nonce. It includes the role, so that a proof cannot be reflected."""

    method = "secret"

    def __init__(self, secret: Secret) -> None:
        self._key = secret.key

    def prove(self, role: bytes, transcript: bytes) -> bytes:
        return hmac.digest(self._key, role + hashlib.sha256(transcript).digest(), "sha256")

    def check(self, role: bytes, transcript: bytes, node: str, proof: bytes) -> None:
        if not hmac.compare_digest(self.prove(role, transcript), proof):
            raise ConnectionViolation("secret", f"the proof of {node!r} does not fit the shared secret")


class CertificateProver:
    """Checks that the certificate, whose signature TLS has verified, belongs to the node.

    ``names`` are its DNS names.
    """

    method = "tls"

    def __init__(self, names: frozenset[str]) -> None:
        self._names = names

    def prove(self, role: bytes, transcript: bytes) -> bytes:
        return b""

    def check(self, role: bytes, transcript: bytes, node: str, proof: bytes) -> None:
        if node not in self._names:
            raise ConnectionViolation(
                "certificate", f"expected a certificate for {node!r}, found one for {sorted(self._names)}"
            )


def dns_names(certificate: dict[str, object] | None) -> frozenset[str]:
    """The DNS names in a certificate as returned by ``SSLSocket.getpeercert``."""
    entries = (certificate or {}).get("subjectAltName", ())
    assert isinstance(entries, tuple)
    return frozenset(value for kind, value in entries if kind == "DNS")


def tls_context(security: Security, *, server: bool) -> ssl.SSLContext | None:
    """The TLS context for ``security``; None for a shared secret."""
    return None if isinstance(security, Secret) else ReloadingContext(_TlsFiles(security, server).get_context)


class _TlsFiles:
    """Caches the context of ``Tls`` until one of its files changes."""

    def __init__(self, tls: Tls, server: bool) -> None:
        self._tls = tls
        self._server = server
        self._contents = self._read_files()
        self._context = tls.context(server=server)

    def get_context(self) -> ssl.SSLContext:
        with suppress(OSError):  # While the files are being replaced, the previous context stays in use.
            contents = self._read_files()
            if contents != self._contents:
                self._context, self._contents = self._tls.context(server=self._server), contents
        return self._context

    def _read_files(self) -> list[bytes]:
        return [Path(path).read_bytes() for path in (self._tls.certificate, self._tls.key, self._tls.authority)]
