"""The JSON of a list in slices. No single C call reads the whole list, because such a call gives the loop no turn."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import msgspec
import orjson

from orchestrator.apimachinery.encoded import Object

_split_items = msgspec.json.Decoder(list[msgspec.Raw]).decode


class SlicedList(NamedTuple):
    """A JSON object with the fields of ``head``, and then an array under ``key``."""

    head: Object
    key: str
    slices: Sequence[bytes]
    """Each slice has the JSON of at least one item. Items are separated by commas."""

    def count_bytes(self) -> int:
        return sum(map(len, self.slices))

    def decode_lazily(self) -> Object:
        """The object, in which the items are an iterator unless there are none."""
        return self.head | {self.key: self._iter_items() if self.slices else []}

    def _iter_items(self) -> Iterator[Object]:
        for text in self.slices:
            for item in _split_items(b"[%b]" % text):
                yield orjson.loads(memoryview(item))
