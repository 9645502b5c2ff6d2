"""The JSON of a list in slices. No single C call reads the whole list, because such a call gives the loop no turn."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import msgspec
import orjson

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.work_budget import charge_work

JOIN_MICROSECONDS_PER_BYTE = 0.001
INDENTED_START, INDENTED_END = b"[\n  [\n", b"\n  ]\n]"
"""What surrounds the indented items of an array at the second level, where the items of a list are."""

_split_items = msgspec.json.Decoder(list[msgspec.Raw]).decode


class SlicedList(NamedTuple):
    """A JSON object with the fields of ``head``, and then an array under ``key``."""

    head: Object
    key: str
    slices: Sequence[bytes]
    """Each slice has the JSON of at least one item. Items are separated by commas."""

    def count_bytes(self) -> int:
        return sum(map(len, self.slices))

    def encode_indented_json(self) -> bytes:
        empty = msgspec.json.format(self._encode_without_items(), indent=2)
        if not self.slices:
            return empty
        slices = [
            msgspec.json.format(b"[[%b]]" % text, indent=2)[len(INDENTED_START) : -len(INDENTED_END)]
            for text in self.slices
        ]
        separated = [piece for text in slices for piece in (b",\n", text)][1:]
        return join_pieces([empty.removesuffix(b"]\n}") + b"\n", *separated, b"\n  ]\n}"])

    def decode_lazily(self) -> Object:
        """The object, in which the items are an iterator unless there are none."""
        return self.head | {self.key: self._iter_items() if self.slices else []}

    def _iter_items(self) -> Iterator[Object]:
        for text in self.slices:
            for item in _split_items(b"[%b]" % text):
                yield orjson.loads(memoryview(item))

    def _encode_without_items(self) -> bytes:
        return orjson.dumps(self.head | {self.key: []})


def join_pieces(pieces: Sequence[bytes]) -> bytes:
    charge_work(sum(map(len, pieces)) * JOIN_MICROSECONDS_PER_BYTE)
    return b"".join(pieces)  # A large join releases the interpreter lock.
