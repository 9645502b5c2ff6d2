"""A read-only view of one object, shared by a process. Spec and status are decoded on first use."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from functools import lru_cache
from sys import intern
from typing import Any, TypeVar

import msgspec

from orchestrator.apimachinery.encoded import Encoded, Object, decode_part
from orchestrator.apimachinery.interned import interned_labels

MAX_SHARED_PARTS = 256
"""How many decoded parts a cache keeps; the least recently used is dropped.

A decoded pod spec takes about 8 KB.
"""

T = TypeVar("T")


class Owner(msgspec.Struct, frozen=True, gc=False):
    apiVersion: str = ""
    kind: str = ""
    name: str = ""
    uid: str = ""
    controller: bool | None = None
    blockOwnerDeletion: bool | None = None


class Metadata(msgspec.Struct, gc=False):
    """The fields of ObjectMeta that controllers use. ``View.metadata`` decodes all of them."""

    name: str = ""
    namespace: str = ""
    uid: str = ""
    generation: int = 0
    labels: dict[str, str] | None = None
    annotations: dict[str, str] | None = None
    ownerReferences: tuple[Owner, ...] = ()
    finalizers: tuple[str, ...] = ()
    creationTimestamp: str | None = None
    deletionTimestamp: str | None = None
    deletionGracePeriodSeconds: int | None = None


decode_metadata = msgspec.msgpack.Decoder(Metadata).decode
_NONE: dict[str, str] = {}

MAX_OWNERS = 16_384
"""The size of the cache that interns owner references: all replicas of one owner use the same object in memory."""
MAX_ANNOTATIONS = 256
"""How many annotation maps are interned.

Only cluster-scoped objects share them: all nodes have equal annotations, while the annotations of namespaced objects
may hold whole manifests.
"""


@lru_cache(MAX_OWNERS)
def _owners(references: tuple[Owner, ...]) -> tuple[Owner, ...]:
    return references


@lru_cache(MAX_ANNOTATIONS)
def _annotations(items: tuple[tuple[str, str], ...]) -> dict[str, str]:
    return dict(items)


def _interned(meta: Metadata) -> Metadata:
    """Intern the values that many objects have in common. They make up three quarters of a decoded pod's metadata."""
    meta.name, meta.namespace, meta.uid = intern(meta.name), intern(meta.namespace), intern(meta.uid)
    if meta.creationTimestamp is not None:
        meta.creationTimestamp = intern(meta.creationTimestamp)
    if meta.labels:
        meta.labels = _labels(meta.labels, unique=not meta.namespace)
    if meta.annotations and not meta.namespace:
        meta.annotations = _annotations(tuple(meta.annotations.items()))
    if meta.ownerReferences:
        meta.ownerReferences = _references(meta.ownerReferences)
    return meta


def _labels(labels: dict[str, str], *, unique: bool) -> dict[str, str]:
    """Intern the whole label dict, or only its values if ``unique``: cluster-scoped objects have no replicas."""
    return {name: intern(value) for name, value in labels.items()} if unique else interned_labels(labels)


def _references(owners: tuple[Owner, ...]) -> tuple[Owner, ...]:
    """Intern the owner references as one tuple if one is a controller, because the object's siblings have the same.

    Otherwise intern only their strings.
    """
    if _controller(owners) is not None:
        return _owners(owners)
    return tuple(
        [
            msgspec.structs.replace(
                owner,
                apiVersion=intern(owner.apiVersion),
                kind=intern(owner.kind),
                name=intern(owner.name),
                uid=intern(owner.uid),
            )
            for owner in owners
        ]
    )


class Parts:
    """Decodes parts and shares the result among equal bytes: a thousand replicas have one decoded spec."""

    __slots__ = ("_capacity", "_parts")

    def __init__(self, capacity: int = MAX_SHARED_PARTS) -> None:
        self._capacity = capacity
        self._parts: OrderedDict[bytes, Object] = OrderedDict()

    def decoded(self, part: bytes) -> Object:
        found = self._parts.get(part)
        if found is not None:
            self._parts.move_to_end(part)
            return found
        value = decode_part(part)
        self._parts[part] = value
        if len(self._parts) > self._capacity:
            self._parts.popitem(last=False)
        return value

    def __len__(self) -> int:
        return len(self._parts)


class View:
    """One object at one revision. Callers must not modify what its properties return."""

    __slots__ = ("_facts", "deleting", "encoded", "indexed", "key", "meta", "owner", "parts")

    def __init__(self, encoded: Encoded, parts: Parts, before: View | None = None) -> None:
        self.encoded = encoded
        self.meta: Metadata
        self.key: str
        """``namespace/name``, or ``name`` for a cluster-scoped object."""
        self.deleting: bool
        self.owner: Owner | None
        """The controller's reference, if there is one."""
        if before is not None and before.encoded.metadata == encoded.metadata:
            self.meta, self.key, self.deleting, self.owner = before.meta, before.key, before.deleting, before.owner
        else:
            meta = decode_metadata(encoded.metadata)
            if before is not None:
                # Reuse the previous ``meta`` if equal: usually only the managed fields differ, and it omits them.
                self.meta = meta = before.meta if before.meta == meta else _interned(meta)
                self.key = before.key
            else:
                self.meta = meta = _interned(meta)
                self.key = f"{meta.namespace}/{meta.name}" if meta.namespace else meta.name
            self.deleting = meta.deletionTimestamp is not None
            self.owner = _controller(meta.ownerReferences)
        self.indexed: tuple[tuple[str, ...], ...] = ()
        """For each index of the cache, in order, the values under which it holds this view."""
        self.parts = parts
        """The decoder of the ``status`` and ``rest`` parts. All views of a cache share it."""
        self._facts: tuple[Any, Any, Any] | None = None
        # The results that ``facts`` has cached, as a linked list of (function, result, earlier entries).

    @property
    def name(self) -> str:
        return self.meta.name

    @property
    def namespace(self) -> str:
        return self.meta.namespace

    @property
    def uid(self) -> str:
        return self.meta.uid

    @property
    def revision(self) -> int:
        return self.encoded.revision

    @property
    def generation(self) -> int:
        return self.meta.generation

    @property
    def labels(self) -> dict[str, str]:
        return self.meta.labels or _NONE

    @property
    def annotations(self) -> dict[str, str]:
        return self.meta.annotations or _NONE

    @property
    def metadata(self) -> Object:
        """The complete metadata with ``resourceVersion``, decoded at each call."""
        return self.encoded.decode_metadata()

    @property
    def rest(self) -> Object:
        """Everything except metadata and status; objects with equal bytes share the dict."""
        return self.parts.decoded(self.encoded.rest)

    @property
    def spec(self) -> Object:
        spec: Object = self.rest.get("spec") or {}
        return spec

    @property
    def status(self) -> Object:
        return self.parts.decoded(self.encoded.status) if self.encoded.status else {}

    @property
    def object(self) -> Object:
        """The whole object as a new dict, which the caller may modify."""
        return self.encoded.decode()

    def facts(self, derive: Callable[[View], T]) -> T:
        """The result of ``derive`` for this view, computed once. ``derive`` must be a pure, module-level function."""
        held = self._facts
        while held is not None:
            if held[0] is derive:
                found: T = held[1]
                return found
            held = held[2]
        value = derive(self)
        self._facts = (derive, value, self._facts)
        return value

    def __repr__(self) -> str:
        return f"View({self.key!r}, revision={self.revision})"


def _controller(references: tuple[Owner, ...]) -> Owner | None:
    for reference in references:
        if reference.controller:
            return reference
    return None
