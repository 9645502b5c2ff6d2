"""A read-only view of one object, shared by a process. Spec and status are decoded on first use."""

from collections import OrderedDict
from collections.abc import Callable
from sys import intern
from typing import Any

import msgspec

from orchestrator.apimachinery.bounded_cache import PART_BYTES, bounded_cache
from orchestrator.apimachinery.encoded import EncodedObject, Object, decode_part
from orchestrator.apimachinery.interned import intern_labels

MAX_SHARED_PARTS = 256
"""How many decoded parts a cache keeps; the least recently used is dropped.

A decoded pod spec takes about 8 KB.
"""
MAX_SHARED_BYTES = 1 << 20
"""The limit for the encoded size of the parts that a cache keeps. Decoded parts take up to ten times as much memory.

The parts of deleted objects stay until newer parts displace them, and Endpoints or ConfigMaps can be large.
"""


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
_EMPTY_MAP: dict[str, str] = {}

MAX_OWNERS = 16_384
"""The size of the cache that interns owner references: all replicas of one owner use the same object in memory."""
MAX_ANNOTATIONS = 256
"""How many annotation maps are interned.

Only cluster-scoped objects share them: all nodes have equal annotations, while the annotations of namespaced objects
may hold whole manifests.
"""


@bounded_cache(MAX_OWNERS)
def _intern_owner_tuple(references: tuple[Owner, ...]) -> tuple[Owner, ...]:
    return references


@bounded_cache(MAX_ANNOTATIONS, PART_BYTES)
def _intern_annotations(items: tuple[tuple[str, str], ...]) -> dict[str, str]:
    return dict(items)


def _intern_metadata(meta: Metadata) -> Metadata:
    """Intern the values that many objects have in common. They make up three quarters of a decoded pod's metadata."""
    meta.name, meta.namespace, meta.uid = intern(meta.name), intern(meta.namespace), intern(meta.uid)
    if meta.creationTimestamp is not None:
        meta.creationTimestamp = intern(meta.creationTimestamp)
    if meta.labels:
        meta.labels = _intern_labels(meta.labels, unique=not meta.namespace)
    if meta.annotations and not meta.namespace:
        meta.annotations = _intern_annotations(tuple(meta.annotations.items()))
    if meta.ownerReferences:
        meta.ownerReferences = _intern_owner_references(meta.ownerReferences)
    return meta


def _intern_labels(labels: dict[str, str], *, unique: bool) -> dict[str, str]:
    """Intern the whole label dict, or only its values if ``unique``: cluster-scoped objects have no replicas."""
    return {name: intern(value) for name, value in labels.items()} if unique else intern_labels(labels)


def _intern_owner_references(owners: tuple[Owner, ...]) -> tuple[Owner, ...]:
    """Intern the owner references as one tuple if one is a controller, because the object's siblings have the same.

    Otherwise intern only their strings.
    """
    if _find_controller(owners) is not None:
        return _intern_owner_tuple(owners)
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


class PartDecoder:
    """Decodes parts and shares the result among equal bytes: a thousand replicas have one decoded spec."""

    __slots__ = ("_bytes", "_capacity", "_max_bytes", "_parts")

    def __init__(self, capacity: int = MAX_SHARED_PARTS, max_bytes: int = MAX_SHARED_BYTES) -> None:
        self._capacity = capacity
        self._max_bytes = max_bytes
        self._bytes = 0
        self._parts: OrderedDict[bytes, Object] = OrderedDict()

    def decode(self, part: bytes) -> Object:
        cached = self._parts.get(part)
        if cached is not None:
            self._parts.move_to_end(part)
            return cached
        value = decode_part(part)
        self._parts[part] = value
        self._bytes += len(part)
        # The newest part stays even if it exceeds the limit, because its reader usually asks for it again.
        while len(self._parts) > self._capacity or (self._bytes > self._max_bytes and len(self._parts) > 1):
            self._bytes -= len(self._parts.popitem(last=False)[0])
        return value

    def __len__(self) -> int:
        return len(self._parts)


class View:
    """One object at one revision. Callers must not modify what its properties return."""

    __slots__ = ("_memoized", "deleting", "encoded", "indexed", "key", "meta", "owner", "parts")

    def __init__(self, encoded: EncodedObject, parts: PartDecoder, before: View | None = None) -> None:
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
                self.meta = meta = before.meta if before.meta == meta else _intern_metadata(meta)
                self.key = before.key
            else:
                self.meta = meta = _intern_metadata(meta)
                self.key = f"{meta.namespace}/{meta.name}" if meta.namespace else meta.name
            self.deleting = meta.deletionTimestamp is not None
            self.owner = _find_controller(meta.ownerReferences)
        self.indexed: tuple[tuple[str, ...], ...] = ()
        """For each index of the cache, in order, the values under which it holds this view."""
        self.parts = parts
        """The decoder of the ``status`` and ``rest`` parts. All views of a cache share it."""
        self._memoized: tuple[Any, Any, Any] | None = None
        # The results that ``memoize`` has cached, as a linked list of (function, result, earlier entries).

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
        return self.meta.labels or _EMPTY_MAP

    @property
    def annotations(self) -> dict[str, str]:
        return self.meta.annotations or _EMPTY_MAP

    @property
    def metadata(self) -> Object:
        """The complete metadata with ``resourceVersion``, decoded at each call."""
        return self.encoded.decode_metadata()

    @property
    def rest(self) -> Object:
        """Everything except metadata and status; objects with equal bytes share the dict."""
        return self.parts.decode(self.encoded.rest)

    @property
    def spec(self) -> Object:
        spec: Object = self.parts.decode(self.encoded.rest).get("spec") or {}
        return spec

    @property
    def status(self) -> Object:
        return self.parts.decode(self.encoded.status) if self.encoded.status else {}

    @property
    def object(self) -> Object:
        """The whole object as a new dict, which the caller may modify."""
        return self.encoded.decode()

    def memoize[T](self, derive: Callable[[View], T]) -> T:
        """The result of ``derive`` for this view, computed once. ``derive`` must be a pure, module-level function."""
        entry = self._memoized
        while entry is not None:
            if entry[0] is derive:
                result: T = entry[1]
                return result
            entry = entry[2]
        value = derive(self)
        self._memoized = (derive, value, self._memoized)
        return value

    def __repr__(self) -> str:
        return f"View({self.key!r}, revision={self.revision})"


def _find_controller(references: tuple[Owner, ...]) -> Owner | None:
    for reference in references:
        if reference.controller:
            return reference
    return None
