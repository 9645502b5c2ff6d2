"""Which keys need a reconcile when an object changes: its own, its owner's, or those of workloads that may adopt it."""

from collections.abc import Callable, Iterable, Mapping

import msgspec

from orchestrator.client.cache import Cache, Index, SelectorReader
from orchestrator.client.kinds import Kind
from orchestrator.client.subscription import IdleFilteredKeys, Keys, OwnerKeys
from orchestrator.client.view import View


class WatchedKind(msgspec.Struct, frozen=True):
    """A kind whose changes trigger reconciles; ``keys`` (a pure function) maps each change to keys."""

    kind: Kind
    keys: Keys
    indexes: Mapping[str, Index] = {}


class Lookups:
    """Derives wake-ups from reads: a key is queued again when an object changes that its last reconcile looked up."""

    def __init__(self) -> None:
        self._readers: dict[tuple[str, str], dict[str, None]] = {}
        self._objects: dict[str, set[tuple[str, str]]] = {}

    def watch(self, kind: Kind) -> WatchedKind:
        def list_readers(old: View | None, new: View | None) -> Iterable[str]:
            return [reader for key in own_keys(old, new) for reader in self._readers.get((kind.label, key), ())]

        return WatchedKind(kind, IdleFilteredKeys(lambda: not self._readers, list_readers))

    def get_object(self, reader: str, cache: Cache, key: str) -> View | None:
        """Read an object for the queue key ``reader``. A missing object counts too."""
        self._readers.setdefault((cache.kind.label, key), {})[reader] = None
        self._objects.setdefault(reader, set()).add((cache.kind.label, key))
        return cache.get_key(key)

    def forget(self, reader: str) -> None:
        """Call this method at the start of each reconcile."""
        for looked_up in self._objects.pop(reader, ()):
            del self._readers[looked_up][reader]
            if not self._readers[looked_up]:
                del self._readers[looked_up]


def own_keys(old: View | None, new: View | None) -> Iterable[str]:
    """The key of the changed object."""
    view = new or old
    return (view.key,) if view is not None else ()


def owner_keys(kind: Kind, reads: Callable[[View], object] | None = None) -> OwnerKeys:
    """Maps a change to the keys of the object's controllers of ``kind``, before and after the change.

    ``reads`` is passed on to ``OwnerKeys``.
    """

    def keys_for_change(old: View | None, new: View | None) -> Iterable[str]:
        candidates = [owner_key(view, kind) for view in (new, old) if view is not None]
        return dict.fromkeys(key for key in candidates if key)

    return OwnerKeys(kind.kind, lambda view: owner_key(view, kind), keys_for_change, reads)


def workload_keys(
    kind: Kind, workloads: Callable[[], Cache], selector: SelectorReader, reads: Callable[[View], object] | None = None
) -> OwnerKeys:
    """Like ``owner_keys``; for an orphan also the keys of all workloads of ``kind`` whose selector matches it."""

    def keys_for_change(old: View | None, new: View | None) -> Iterable[str]:
        matched = dict.fromkeys(owner_key(view, kind) for view in (new, old) if view is not None)
        if new is not None and new.owner is None and not new.deleting and (candidates := workloads()):
            matched |= dict.fromkeys(candidates.find_selecting_keys(selector, new))
        matched.pop("", None)
        return matched

    return OwnerKeys(kind.kind, lambda view: owner_key(view, kind), keys_for_change, reads)


def owner_key(view: View, kind: Kind) -> str:
    """The key of the object's controller; "" when it has none of ``kind``."""
    owner = view.owner
    if owner is None or (owner.kind != kind.kind if kind.kind else not _is_in_group(owner.apiVersion, kind)):
        return ""
    namespace = view.meta.namespace
    return f"{namespace}/{owner.name}" if kind.namespaced and namespace else owner.name


def _is_in_group(api_version: str, kind: Kind) -> bool:
    return api_version.rpartition("/")[0] == kind.group
