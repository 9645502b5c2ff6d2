"""The query parameter ``shardSelector``, which limits a list or a watch to ranges of a hash (KEP-5866).

An object never changes its shard, so the responses of the store are filtered just before they are encoded.
"""

import re
from collections.abc import Iterable
from typing import NamedTuple

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.work_budget import charge_work

FIELDS = {"object.metadata.uid": "uid", "object.metadata.namespace": "namespace"}
HASH_SPACE = 2**64
FNV_OFFSET, FNV_PRIME = 0xCBF29CE484222325, 0x100000001B3
MATCH_MICROSECONDS = 20.0
_RANGE = re.compile(r"""shardRange\(\s*([\w.]+)\s*,\s*(['"])(\w*)\2\s*,\s*(['"])(\w*)\4\s*\)""")
_BOUND = re.compile(r"0x[0-9a-f]{16}|0x10{16}")


class ShardSelector(NamedTuple):
    field: str
    ranges: tuple[range, ...]

    def __str__(self) -> str:
        return " || ".join(
            f"shardRange({self.field}, '0x{hashes.start:016x}', '0x{hashes.stop:016x}')" for hashes in self.ranges
        )

    def matches(self, encoded: EncodedObject) -> bool:
        charge_work(MATCH_MICROSECONDS)
        value = hash_text(encoded.decode_metadata().get(FIELDS[self.field]) or "")
        return any(value in hashes for hashes in self.ranges)

    def select(self, objects: Iterable[EncodedObject]) -> list[EncodedObject]:
        return list(filter(self.matches, objects))


def hash_text(text: str) -> int:
    """The 64-bit FNV-1a hash."""
    value = FNV_OFFSET
    for byte in text.encode():
        value = (value ^ byte) * FNV_PRIME % HASH_SPACE
    return value


def parse_shard_selector(text: str) -> ShardSelector:
    """Parse calls of ``shardRange`` that are joined by ``||``. Raises BadRequest."""
    try:
        fields, ranges = zip(*(_parse_range(term.strip()) for term in text.split("||")), strict=True)
        if other := next((field for field in fields if field != fields[0]), ""):
            raise ValueError(f"all shard ranges must use the same field, got {quote(fields[0])} and {quote(other)}")
    except ValueError as error:
        raise errors.bad_request(f"invalid shard selector: {error}") from None
    return ShardSelector(fields[0], ranges)


def _parse_range(term: str) -> tuple[str, range]:
    match = _RANGE.fullmatch(term)
    if match is None:
        raise ValueError(f"expected shardRange(FIELD, 'START', 'END'), found {quote(term)}")
    field, start, end = match.group(1, 3, 5)
    if field not in FIELDS:
        raise ValueError(f"unsupported field path {quote(field)}; supported: {', '.join(FIELDS)}")
    for bound in (start, end):
        if not _BOUND.fullmatch(bound):
            raise ValueError(f"expected 0x and 16 lowercase hex digits, or 0x{HASH_SPACE:x}, found {quote(bound)}")
    if int(start, 16) >= int(end, 16):
        raise ValueError(f"shard range start {start} must be less than end {end}")
    return field, range(int(start, 16), int(end, 16))
