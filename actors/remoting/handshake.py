"""The handshake: agrees on a protocol version and authenticates both nodes. Pure.

    dialer                                  acceptor
    HELLO versions, node, nonce       ->
                                      <-    HELLO the version, node, nonce
    PROOF over both hellos            ->
                                      <-    PROOF over both hellos

The dialer proves itself first, so that an unauthenticated client gets no proof from a node. A side that rejects the
other sends REFUSE with the reason. A node may get messages as soon as it has sent its proof, so it rejects a second
connection to the same node in place of the proof.
"""

import struct
from enum import Enum

import msgspec

from actors.remote_errors import UNREADABLE, ConnectionViolation
from actors.remoting import wire
from actors.remoting.limits import MAX_NAME_CHARACTERS
from actors.remoting.security import Prover

MAGIC = "podium-actors"
LOWEST_VERSION = 4
HIGHEST_VERSION = 4
"""The versions of the protocol. They include the highest version of the last release."""
NONCE_BYTES = 32
DIALER, ACCEPTOR = b"dialer", b"acceptor"


class Hello(msgspec.Struct, frozen=True, array_like=True):
    """The first frame of a node. Later versions may append fields."""

    magic: str
    lowest: int
    highest: int
    node: str
    incarnation: int
    """A random number drawn at each start of the node."""
    nonce: bytes
    method: str
    window: int
    """Bytes of messages that the other side may send before it gets new credit."""
    frame: int
    """The largest frame that this node accepts, in bytes."""


class CloseReason(msgspec.Struct, frozen=True, array_like=True):
    code: str
    text: str


class ClosedByPeer(ConnectionViolation):
    """The other side ended the connection and gave a reason; it did not break the protocol."""


class HandshakeStep(Enum):
    HELLO = "hello"
    """Waiting for the other side's hello."""
    PROOF = "proof"
    DONE = "done"


class Handshake:
    """One side of a handshake: takes received frames and returns the replies."""

    def __init__(self, hello: Hello, prover: Prover, *, dialer: bool) -> None:
        self._hello = hello
        self._encoded_hello = msgspec.msgpack.encode(hello)
        self._prover = prover
        self._role, self._other_role = (DIALER, ACCEPTOR) if dialer else (ACCEPTOR, DIALER)
        self._dialer = dialer
        self._transcript = b""
        self.stage = HandshakeStep.HELLO
        self.peer: Hello | None = None

    def begin(self) -> bytes:
        """The dialer's first frame; nothing for the acceptor."""
        return wire.encode_frame(wire.HELLO, self._encoded_hello) if self._dialer else b""

    def receive(self, kind: int, payload: bytes) -> bytes:
        """Handle one frame and return the reply. The handshake may then be complete. Raises ``ConnectionViolation``."""
        if kind == wire.REFUSE:
            reason = decode_close_reason(payload)
            raise ClosedByPeer(reason.code, reason.text)
        if kind == wire.HELLO and self.stage is HandshakeStep.HELLO:
            return self._handle_hello(payload)
        if kind == wire.PROOF and self.stage is HandshakeStep.PROOF:
            return self._handle_proof(payload)
        raise ConnectionViolation("malformed", f"expected a {self.stage.value}, found a frame of kind {kind}")

    def _handle_hello(self, payload: bytes) -> bytes:
        self.peer = self._validate_hello(payload)
        first, second = (self._encoded_hello, payload) if self._dialer else (payload, self._encoded_hello)
        self._transcript = LENGTHS.pack(len(first), len(second)) + first + second
        self.stage = HandshakeStep.PROOF
        if self._dialer:
            return wire.encode_frame(wire.PROOF, self._prover.prove(self._role, self._transcript))
        return wire.encode_frame(wire.HELLO, self._encoded_hello)

    def _validate_hello(self, payload: bytes) -> Hello:
        """Decode and check the other side's hello. Raises ``ConnectionViolation`` if the nodes do not fit together."""
        try:
            hello = _hello_decoder.decode(payload)
        except UNREADABLE as error:
            raise ConnectionViolation(
                "malformed", f"expected the hello of an actor node, found something else: {error}"
            ) from None
        if hello.magic != MAGIC or len(hello.nonce) != NONCE_BYTES or hello.window < 1 or hello.frame < 1:
            raise ConnectionViolation("malformed", "expected the hello of an actor node, found something else")
        if hello.highest < LOWEST_VERSION or hello.lowest > HIGHEST_VERSION:
            versions = f"{LOWEST_VERSION} to {HIGHEST_VERSION}, found {hello.lowest} to {hello.highest}"
            raise ConnectionViolation("version", f"expected protocol version {versions}: upgrade one release at a time")
        if hello.method != self._prover.method:
            raise ConnectionViolation(
                "method", f"expected a proof by {self._prover.method}, found {hello.method[:32]!r}"
            )
        if not is_valid_node_name(hello.node) or hello.node == self._hello.node:
            raise ConnectionViolation(
                "name", f"expected another node's name than {self._hello.node!r}, found {hello.node[:64]!r}"
            )
        return hello

    def _handle_proof(self, payload: bytes) -> bytes:
        assert self.peer is not None, "a proof is awaited after a hello only"
        self._prover.check(self._other_role, self._transcript, self.peer.node, payload)
        self.stage = HandshakeStep.DONE
        if self._dialer:
            return b""
        return wire.encode_frame(wire.PROOF, self._prover.prove(self._role, self._transcript))


LENGTHS = struct.Struct(">II")
_hello_decoder = msgspec.msgpack.Decoder(Hello)
_close_reason_decoder = msgspec.msgpack.Decoder(CloseReason)


def decode_close_reason(payload: bytes) -> CloseReason:
    try:
        return _close_reason_decoder.decode(payload)
    except UNREADABLE:
        return CloseReason("malformed", "a farewell that cannot be read")


def encode_close_frame(kind: int, code: str, text: str) -> bytes:
    """Encode a ``REFUSE`` or ``GOODBYE`` frame."""
    return wire.encode_frame(kind, msgspec.msgpack.encode(CloseReason(code, text[:512])))


def is_valid_node_name(name: str) -> bool:
    """Whether ``name`` is a valid node name. It precedes the first slash of an address."""
    return 0 < len(name) <= MAX_NAME_CHARACTERS and "/" not in name and name.isprintable()
