"""The records by which ``template_cache`` recognizes equal writes. A ``Write`` and its ``Plan`` refer to these
records."""

from __future__ import annotations

from collections.abc import Callable, Hashable

import msgspec

from orchestrator.apiserver.call import Call
from orchestrator.apiserver.writes import bodies
from orchestrator.store.protocol import Value


class MetadataFields(msgspec.Struct):
    """The fields of the current metadata that decide whether a template may be used."""

    uid: str = ""
    deletionTimestamp: str | None = None
    managedFields: msgspec.Raw = msgspec.Raw(b"")
    labels: msgspec.Raw = msgspec.Raw(b"")


class TemplateSpec(msgspec.Struct, frozen=True, eq=False):
    """What differs between equal writes of one kind."""

    texts: tuple[str, ...] = ()
    """Paths of the per-object strings (name, uid, address) in the request: dotted field names, ``*`` for each element
    of a list. The stored object has them at the same paths, unless ``moved`` names another."""
    moved: tuple[tuple[str, str], ...] = ()
    """Pairs of a path in ``texts`` and the different path at which the stored object has that string."""
    kept: tuple[str, ...] = ()
    """Paths of per-object strings in the current object, outside its metadata and status. The result keeps them at the
    same paths, unless ``texts`` replaces them. If this is set, the time of the write and the uid of the object's owner
    also count as per-object strings."""
    keys: tuple[tuple[str, str], ...] = ()
    """Pairs of a path in ``texts`` and the format of the managed fields key for the list element that has that
    string."""
    creates: bool = False
    """Whether the object is new. Its name is generated, unless it is among the per-object strings (``texts``). Of an
    existing object only status, spec and managed fields can change, and the labels if it ``adds_labels``."""
    adds_labels: bool = False
    """Whether the labels of the request are added to those of the current object."""
    looks_at_spec: bool = False
    """Whether the result depends on the current spec."""
    allows: Callable[[Call, Value | None, MetadataFields, list[str]], bool] = lambda call, current, marks, texts: True
    """Whether the request's preconditions hold, such as a matching uid. The arguments are the request, the current
    object and its ``MetadataFields``, and the strings at ``texts`` followed by the strings at ``kept``."""
    read: bodies.BodySplitter = lambda body: None
    """A faster function that takes ``texts`` out of common bodies. If it returns None, ``extract_placeholders`` is
    used."""
    repeated: Callable[[bytes, list[str]], tuple[bytes, list[str]] | None] = lambda status, texts: None
    """Removes from the current status the per-object strings that the request repeats. Returns the remaining status,
    and the removed strings that occur in managed fields. If it returns None, writes are equal only if their objects
    have identical statuses."""


class CacheKey(msgspec.Struct, frozen=True, eq=False):
    """The cache key and the per-object strings of one write."""

    key: Hashable
    texts: list[str]
    managed: bytes = b""
    """The current managed fields."""
    labels: bytes = b""
    """The current labels, if the request adds some."""
