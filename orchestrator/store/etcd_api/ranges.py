"""Converts etcd's key ranges (bytes, with an exclusive end) to those of the store (text, with a prefix)."""

import sys

import msgspec

from orchestrator.store.etcd_api.errors import INVALID_ARGUMENT, KEY_MISSING, GatewayError

UNBOUNDED = b"\x00"
"""As the end of a range, this value means no upper bound. As both key and end, it selects all keys."""
_MAX_CHARACTER = "\U0010ffff"


class KeyRange(msgspec.Struct, frozen=True):
    """The keys from ``start`` on that sort before ``end`` ("": no end). ``single``: only ``start``."""

    start: str
    end: str
    single: bool

    @property
    def prefix(self) -> str:
        """The longest prefix that all keys of the range share."""
        if not self.end:
            return ""
        common = _common_prefix(self.start, self.end)
        # The end of all keys with a prefix is the prefix with its last character incremented.
        longer = self.start[: len(common) + 1]
        return longer if _prefix_end(longer) == self.end else common

    @property
    def before(self) -> str:
        """The exclusive end, as ``Range.before`` takes it; "" if the range extends to the last key with ``prefix``."""
        prefix = self.prefix
        return "" if prefix and self.end == _prefix_end(prefix) else self.end

    @property
    def after(self) -> str:
        """A key that sorts so closely before ``start`` that no usual key is between the two."""
        prefix = self.prefix
        if self.start <= prefix:
            return ""
        if self.start.endswith("\x00"):
            return self.start[:-1]
        return self.start[:-1] + chr(ord(self.start[-1]) - 1) + _MAX_CHARACTER

    def contains(self, key: str) -> bool:
        if self.single:
            return key == self.start
        return key >= self.start and (not self.end or key < self.end)


def _prefix_end(prefix: str) -> str:
    """The end of all keys with a prefix: its last character incremented; "" if there is no higher one."""
    last = ord(prefix[-1]) if prefix else sys.maxunicode
    return "" if last == sys.maxunicode else prefix[:-1] + chr(last + 1)


def _common_prefix(first: str, second: str) -> str:
    size = 0
    for first_character, second_character in zip(first, second, strict=False):
        if first_character != second_character:
            break
        size += 1
    return first[:size]


def parse_key_range(key: bytes, end: bytes) -> KeyRange:
    """Converts a key range of etcd.

    Raises ``GatewayError`` for a key that is empty or not UTF-8: the store's keys are text.
    """
    if not key:
        raise GatewayError(INVALID_ARGUMENT, KEY_MISSING)
    if not end:
        return KeyRange(decode_key(key), "", True)
    start = "" if key == UNBOUNDED else decode_key(key)
    return KeyRange(start, "" if end == UNBOUNDED else _decode_range_end(end), False)


def decode_key(key: bytes) -> str:
    """Decodes a key as UTF-8.

    Raises ``GatewayError`` for invalid bytes, and for U+10FFFF, which is not a character and marks the end of ranges in
    the store.
    """
    try:
        decoded = key.decode()
    except UnicodeDecodeError:
        raise GatewayError(INVALID_ARGUMENT, f"etcdserver: a key is UTF-8 here, found {key!r}") from None
    if _MAX_CHARACTER in decoded:
        raise GatewayError(INVALID_ARGUMENT, f"etcdserver: a key without U+10FFFF is expected here, found {key!r}")
    return decoded


def _decode_range_end(end: bytes) -> str:
    """The smallest text that sorts at or after ``end``, which may end inside a character."""
    try:
        return end.decode()
    except UnicodeDecodeError as error:
        # The bytes before the incomplete character, then the next possible one in its place.
        head = end[: error.start].decode()
        invalid_tail = end[error.start :]
        if invalid_tail[0] >= 0xF8:
            return head + _MAX_CHARACTER + _MAX_CHARACTER
        character = _first_character_from(invalid_tail)
        return head + character


def _first_character_from(invalid_tail: bytes) -> str:
    """The first character whose bytes sort at or after ``invalid_tail``."""
    low, high = 0, 0x10FFFF
    while low < high:
        middle = (low + high) // 2
        if _encode_code_point(middle) >= invalid_tail:
            high = middle
        else:
            low = middle + 1
    return chr(low if not 0xD800 <= low <= 0xDFFF else 0xE000)


def _encode_code_point(number: int) -> bytes:
    if 0xD800 <= number <= 0xDFFF:
        number = 0xE000
    return chr(number).encode()
