"""The limits on the size and the nesting of a decoded request body and of a stored object.

The limits also bound each single call of a C library, such as the JSON parser, during which no other thread runs.
"""

from typing import Any, NamedTuple

import msgspec

from orchestrator.apimachinery.work_budget import charge_work

MAX_BYTES = 3 * 1024 * 1024
"""Upstream's limit for a request body. It also applies to what YAML aliases repeat, and to what copies add."""
MAX_VALUES = 250_000
"""The most objects, lists and scalars in one document. A CustomResourceDefinition of 1 MB has about 20,000."""
MAX_DEPTH = 100
"""The most levels of objects and lists. Code that walks a document may use several stack frames for each level."""
MANAGED_FIELDS_DEPTH = 5
"""``metadata.managedFields`` mirrors the object this many levels further down, so it may be that much deeper."""
MAX_DIGITS = 100
"""The most digits of a number within a text. Python raises ``ValueError`` when it converts thousands of digits."""
COPY_MICROSECONDS = 5
"""The estimated time that a copied value takes in all later stages of a write."""


class LimitError(ValueError):
    """A document is beyond one of the limits. The message is for the client."""


class TooDeep(LimitError):
    def __init__(self) -> None:
        super().__init__(f"objects and lists are nested more than {MAX_DEPTH} levels deep")


class TooManyValues(LimitError):
    def __init__(self) -> None:
        super().__init__(f"limit is {MAX_VALUES} values")


class Extent(NamedTuple):
    """The number of values in a document, and the number of its levels of objects and lists."""

    values: int
    depth: int


def measure_document(document: Any) -> Extent:
    """Measure a document level by level, without recursion."""
    level = [document] if isinstance(document, (dict, list)) else []
    values, depth = 1, 0
    while level:
        depth += 1
        children: list[Any] = []
        for collection in level:
            children += collection.values() if isinstance(collection, dict) else collection
        values += len(children)
        level = [child for child in children if child.__class__ is dict or child.__class__ is list]
    return Extent(values, depth)


def check_document(document: Any) -> None:
    """Raise ``LimitError`` if the document has too many values or is nested too deeply."""
    values, depth = measure_document(document)
    if values > MAX_VALUES:
        raise TooManyValues
    if depth > MAX_DEPTH + MANAGED_FIELDS_DEPTH:
        raise TooDeep
    if depth > MAX_DEPTH and measure_document(omit_managed_fields(document)).depth > MAX_DEPTH:
        raise TooDeep


class GrowthCounter:
    """Limits what copies of values add to a document. ``source`` names their origin in the error."""

    def __init__(self, source: str) -> None:
        self._source = source
        self._values = self._bytes = 0

    def count_copy(self, value: Any) -> None:
        """Count a value that is about to be copied. Raises ``LimitError``."""
        values, depth = measure_document(value) if isinstance(value, (dict, list)) else (1, 0)
        if depth > MAX_DEPTH + MANAGED_FIELDS_DEPTH:
            raise TooDeep
        size = len(msgspec.json.encode(value))
        self._values += values
        self._bytes += size
        if self._values > MAX_VALUES or self._bytes > MAX_BYTES:
            raise LimitError(f"{self._source} may add at most {MAX_BYTES} bytes and {MAX_VALUES} values")
        charge_work(values * COPY_MICROSECONDS + size / 100)


def omit_managed_fields(document: Any) -> Any:
    """A shallow copy of an object without ``metadata.managedFields``. Any other document is returned unchanged."""
    if not isinstance(document, dict) or not isinstance(metadata := document.get("metadata"), dict):
        return document
    return document | {"metadata": {key: value for key, value in metadata.items() if key != "managedFields"}}


def is_decimal(text: str) -> bool:
    """Whether the text consists of one to ``MAX_DIGITS`` ASCII digits, so that ``int`` converts it."""
    return len(text) <= MAX_DIGITS and text.isascii() and text.isdigit()


def is_int64(text: str) -> bool:
    """Whether the text is a number without a sign that fits into a signed 64-bit integer, as each revision does."""
    return is_decimal(text) and int(text) < 2**63
