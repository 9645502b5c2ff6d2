"""The versions of the store that members can run: the previous, the current and a future one.

All of them run the current code. The difference is in the log's format and in the messages, which are converted here.
The previous version writes the previous log format, and its messages lack the fields that were added since. The future
version adds a field to each message and also sends unknown messages.
"""

import random
from typing import NamedTuple

import msgspec

from orchestrator.store.log.schema import FORMAT
from orchestrator.store.raft.messages import PROTOCOL
from orchestrator.store.replication.wire import ForwardProposal, MemberMessage, decode_wire, encode_wire


class StoreVersion(NamedTuple):
    format: int
    protocol: int


OLDER = StoreVersion(FORMAT - 1, PROTOCOL - 1)
CURRENT = StoreVersion(FORMAT, PROTOCOL)
NEWER = StoreVersion(FORMAT, PROTOCOL + 1)
NEXT = {OLDER: CURRENT, CURRENT: NEWER}

OLDER_FIELD_COUNTS = {5: 6, 6: 5, 32: 5}
"""For each message type, by its tag: the number of fields in the previous protocol, tag included."""
NESTED_STRUCT_POSITIONS = {1: 4, 3: 4}
"""For each message type, by its tag: the position of a nested struct, to which a later version may also add fields."""
UNKNOWN_KIND = 99

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list).decode


def encode_as_version(message: MemberMessage, version: StoreVersion) -> bytes:
    """The bytes that a member of ``version`` sends for this message."""
    frame = encode_wire(message)
    if version is CURRENT:
        return frame
    fields = _decode(frame)
    if version is OLDER:
        return _encode(fields[: OLDER_FIELD_COUNTS.get(fields[0])])
    if fields[0] in NESTED_STRUCT_POSITIONS:
        fields[NESTED_STRUCT_POSITIONS[fields[0]]].append("of a later version")
    return _encode([*fields, "of a later version"])


def decode_as_version(frame: bytes, version: StoreVersion) -> MemberMessage:
    """The message as a member of ``version`` decodes it. Raises ``msgspec.MsgspecError`` for an unknown message
    type."""
    if version is OLDER:
        fields = _decode(frame)
        frame = _encode(fields[: OLDER_FIELD_COUNTS.get(fields[0])])
    message: MemberMessage = decode_wire(frame)
    return message


def encode_unknown_message(sender: int, to: int, rng: random.Random) -> bytes:
    """Something that only a future version sends: an unknown message, or a request to propose an unknown command."""
    if rng.random() < 0.5:
        return _encode([UNKNOWN_KIND, sender, to, 1, {}])
    return encode_wire(ForwardProposal(sender, to, 1 << 40, _encode([UNKNOWN_KIND, 0, "of a later version"])))
