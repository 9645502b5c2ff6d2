"""The commands in the log, and their encoding.

The encoding is independent of the actor protocol. New fields are only added at the end of a struct, so that a newer
version can read a log of an older one. ``at`` is the time in Unix milliseconds at which a member created the command.
"""

import msgspec

from orchestrator.store.protocol import Change, Compare


class WriteCommand(msgspec.Struct, frozen=True, array_like=True, tag=1):
    """Independent changes, each with its own revision and result."""

    at: int
    changes: list[Change]
    request_id: str = ""


class TxnCommand(msgspec.Struct, frozen=True, array_like=True, tag=2):
    """Applies all of ``success`` or all of ``failure``, at one revision."""

    at: int
    compares: list[Compare]
    success: list[Change]
    failure: list[Change]
    request_id: str = ""


class CompactCommand(msgspec.Struct, frozen=True, array_like=True, tag=3):
    at: int
    revision: int


class GrantLeaseCommand(msgspec.Struct, frozen=True, array_like=True, tag=4):
    at: int
    ttl_milliseconds: int
    lease: int = 0
    """The requested number; 0: the next free one."""


class RevokeLeaseCommand(msgspec.Struct, frozen=True, array_like=True, tag=5):
    """Ends a lease, on request or because the leader saw it expire."""

    at: int
    lease: int
    expired: bool = False


class SetQuotaCommand(msgspec.Struct, frozen=True, array_like=True, tag=6):
    """The maximum size of keys and history in bytes (0: no limit). Every member must refuse the same changes."""

    at: int
    quota_bytes: int


class SkipRevisionsCommand(msgspec.Struct, frozen=True, array_like=True, tag=8):
    """Continues after ``revision`` with ``change`` and without history, if ``change`` has no conflict."""

    at: int
    revision: int
    change: Change


Command = (
    WriteCommand
    | TxnCommand
    | CompactCommand
    | GrantLeaseCommand
    | RevokeLeaseCommand
    | SetQuotaCommand
    | SkipRevisionsCommand
)


class _IndexedChange(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A ``Change`` whose shared parts are replaced by their index in ``_DeduplicatedWrite.parts``."""

    key: str
    parts: tuple[bytes | int | None, ...] | None
    expect: int | None
    fields: dict[str, str] | None
    lease: int
    cause: bytes


class _DeduplicatedWrite(msgspec.Struct, frozen=True, array_like=True, tag=7):
    """A ``WriteCommand`` that stores repeated parts only once, such as the equal specs of a hundred replicas."""

    at: int
    changes: list[_IndexedChange]
    request_id: str
    parts: list[bytes]


MIN_SHARED_BYTES = 64
"""The minimum size of a value's part that a command stores only once. Shorter parts are stored inline each time."""

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(Command | _DeduplicatedWrite).decode


def encode_command(command: Command) -> bytes:
    if isinstance(command, WriteCommand) and len(command.changes) > 1:
        indexes = _index_repeated_parts(command.changes)
        if indexes:
            return _encode(_deduplicate_write(command, indexes))
    return _encode(command)


def decode_command(payload: bytes) -> Command:
    """Decodes a command from a log entry's payload.

    Raises ``msgspec.DecodeError`` or ``msgspec.ValidationError`` for bytes that no version of Podium wrote.
    """
    try:
        command: Command | _DeduplicatedWrite = _decode(payload)
    except UnicodeDecodeError as error:
        raise msgspec.DecodeError(str(error)) from error
    return _expand_write(command) if isinstance(command, _DeduplicatedWrite) else command


def _index_repeated_parts(changes: list[Change]) -> dict[bytes, int]:
    """Assigns an index to each part of ``MIN_SHARED_BYTES`` or more that occurs repeatedly in the changes' values."""
    seen: set[bytes] = set()
    indexes: dict[bytes, int] = {}
    for change in changes:
        for part in change.parts or ():
            if part is not None and len(part) >= MIN_SHARED_BYTES:
                if part in seen:
                    indexes.setdefault(part, len(indexes))
                else:
                    seen.add(part)
    return indexes


def _deduplicate_write(write: WriteCommand, indexes: dict[bytes, int]) -> _DeduplicatedWrite:
    changes = [
        _IndexedChange(
            change.key,
            # A repeated part is replaced by its index. Other parts and None stay as they are.
            None if change.parts is None else tuple([indexes.get(part, part) for part in change.parts]),  # type: ignore[arg-type]
            change.expect,
            change.fields,
            change.lease,
            change.cause,
        )
        for change in write.changes
    ]
    return _DeduplicatedWrite(write.at, changes, write.request_id, list(indexes))


def _expand_write(write: _DeduplicatedWrite) -> WriteCommand:
    """Rebuilds the ``WriteCommand``: replaces each index in a value by the entry of ``write.parts`` that it refers to.

    Raises ``msgspec.ValidationError`` for an index that is out of range.
    """
    parts = write.parts
    try:
        changes = [
            Change(
                change.key,
                None
                if change.parts is None
                else tuple([parts[part] if isinstance(part, int) else part for part in change.parts]),
                change.expect,
                change.fields,
                change.lease,
                change.cause,
            )
            for change in write.changes
        ]
    except IndexError as error:
        raise msgspec.ValidationError(f"a part's number: expected less than {len(parts)}") from error
    return WriteCommand(write.at, changes, write.request_id)
