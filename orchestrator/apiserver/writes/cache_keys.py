"""The records by which ``template_cache`` recognizes equal writes. A ``Write`` and its ``Plan`` refer to these
records."""

from collections.abc import Callable, Hashable

import msgspec

from orchestrator.apiserver.call import Call
from orchestrator.store.protocol import Value


class MetadataFields(msgspec.Struct):
    """The fields of the current metadata that decide whether a template may be used."""

    uid: str = ""
    deletionTimestamp: str | None = None
    managedFields: msgspec.Raw = msgspec.Raw(b"")
    labels: msgspec.Raw = msgspec.Raw(b"")


class TemplateSpec(msgspec.Struct, frozen=True, eq=False):
    """What differs between equal writes of one kind."""

    request_paths: tuple[str, ...] = ()
    """Paths of the per-object strings (name, uid, address) in the request: dotted field names, ``*`` for each element
    of a list. The stored object has them at the same paths, unless ``moved_paths`` names another."""
    moved_paths: tuple[tuple[str, str], ...] = ()
    """Pairs of a path in ``request_paths`` and the different path at which the stored object has that string."""
    current_paths: tuple[str, ...] = ()
    """Paths of per-object strings in the current object, outside its metadata and status. The result keeps them at the
    same paths, unless ``request_paths`` replaces them. If this is set, the time of the write and the uid of the
    object's owner also count as per-object strings."""
    managed_field_keys: tuple[tuple[str, str], ...] = ()
    """Pairs of a path in ``request_paths`` and the format of the managed fields key for the list element that has that
    string."""
    creates: bool = False
    """Whether the object is new. Its name is generated, unless it is among the per-object strings (``request_paths``).
    Of an existing object only status, spec and managed fields can change, and the labels if it ``adds_labels``."""
    adds_labels: bool = False
    """Whether the labels of the request are added to those of the current object."""
    depends_on_spec: bool = False
    """Whether the result depends on the current spec."""
    check_preconditions: Callable[[Call, Value | None, MetadataFields, list[str]], bool] = (
        lambda call, current, metadata, placeholders: True
    )
    """Whether the request's preconditions hold, such as a matching uid. The arguments are the request, the current
    object and its ``MetadataFields``, and the strings at ``request_paths`` followed by the strings at
    ``current_paths``."""
    repeats_status: bool = False
    """Whether the current status may already have the strings of the request, at the same paths. Otherwise writes are
    equal only if their objects have identical statuses."""


class CacheKey(msgspec.Struct, frozen=True, eq=False):
    """The cache key and the per-object strings of one write."""

    key: Hashable
    placeholders: list[str]
    managed_fields: bytes = b""
    """The current managed fields."""
    labels: bytes = b""
    """The current labels, if the request adds some."""
