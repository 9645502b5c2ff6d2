"""In-memory copies of the kinds that authorization and admission need, kept current by watches of the store.

Reading them needs no request to the store. The API server also adds its own writes as soon as they are committed, so a
request can use a namespace that the previous request created.
"""

from collections.abc import Callable, Iterator, Sequence

from orchestrator.apimachinery.encoded import Object, decode_parts
from orchestrator.apiserver.keys import resource_prefix
from orchestrator.store.mvcc.directory import directory_of
from orchestrator.store.protocol import Event, Parts

MIRRORED: tuple[tuple[str, str], ...] = (
    ("", "namespaces"),
    ("", "serviceaccounts"),
    ("", "limitranges"),
    ("", "resourcequotas"),
    ("", "services"),
    ("admissionregistration.k8s.io", "mutatingwebhookconfigurations"),
    ("admissionregistration.k8s.io", "validatingwebhookconfigurations"),
    ("admissionregistration.k8s.io", "mutatingadmissionpolicies"),
    ("admissionregistration.k8s.io", "mutatingadmissionpolicybindings"),
    ("admissionregistration.k8s.io", "validatingadmissionpolicies"),
    ("admissionregistration.k8s.io", "validatingadmissionpolicybindings"),
    ("apiextensions.k8s.io", "customresourcedefinitions"),
    ("apiregistration.k8s.io", "apiservices"),
    ("scheduling.k8s.io", "priorityclasses"),
    ("storage.k8s.io", "storageclasses"),
    ("node.k8s.io", "runtimeclasses"),
    ("networking.k8s.io", "ingressclasses"),
    ("networking.k8s.io", "servicecidrs"),
    ("rbac.authorization.k8s.io", "roles"),
    ("rbac.authorization.k8s.io", "clusterroles"),
    ("rbac.authorization.k8s.io", "rolebindings"),
    ("rbac.authorization.k8s.io", "clusterrolebindings"),
)
VOLATILE_PREFIXES = frozenset((resource_prefix("", "services"), resource_prefix("", "resourcequotas")))
"""The mirrored kinds that no repeatable admission plugin reads."""

Listener = Callable[[str, Object | None, Object | None], None]
"""Called after a change with the key, the old object and the new object."""


class ObjectMirror:
    """Objects by key. ``generation`` increases with every change, so that derived data can detect it."""

    def __init__(self) -> None:
        self.generation = 0
        self.settings_generation = 0
        """Like ``generation``, without the frequent changes of ``VOLATILE_PREFIXES``."""
        self._kinds: dict[str, dict[str, tuple[int, Object]]] = {
            resource_prefix(group, plural): {} for group, plural in MIRRORED
        }
        self._directories: dict[str, dict[str, Object]] = {}
        """The namespaced objects by the key prefix of their resource and namespace."""
        self._complete: set[str] = set()
        self._synced_revisions: dict[str, int] = {}
        """For each prefix, the revision up to which a list or the watch has delivered every change."""
        self._deleted: dict[str, int] = {}
        """The revisions of the deletions that are newer than the synced revision of their prefix."""
        self._listeners: dict[str, list[Listener]] = {prefix: [] for prefix in self._kinds}
        self._transforms: dict[str, Callable[[Object], Object]] = {}
        self.released_prefixes: set[str] = set()
        """The prefixes that are no longer needed. The owner of their watches calls ``remove_prefix``."""

    @property
    def prefixes(self) -> Sequence[str]:
        return tuple(self._kinds)

    def add_listener(self, group: str, plural: str, listener: Listener) -> None:
        self._listeners[resource_prefix(group, plural)].append(listener)

    def set_transform(self, group: str, plural: str, transform: Callable[[Object], Object]) -> None:
        """Store ``transform(object)`` in place of each object, and pass that result to the listeners."""
        self._transforms[resource_prefix(group, plural)] = transform

    def get(self, key: str) -> Object | None:
        kind = self._kinds.get(prefix_of(key))
        entry = kind.get(key) if kind is not None else None
        return entry[1] if entry else None

    def is_mirrored(self, group: str, plural: str) -> bool:
        return resource_prefix(group, plural) in self._kinds

    def add_resource(self, group: str, plural: str) -> None:
        """Mirror another resource: the parameters of admission policies may be of any kind."""
        prefix = resource_prefix(group, plural)
        self._kinds.setdefault(prefix, {})
        self._listeners.setdefault(prefix, [])
        self.released_prefixes.discard(prefix)

    def release_resource(self, group: str, plural: str) -> None:
        self.released_prefixes.add(resource_prefix(group, plural))

    def remove_prefix(self, prefix: str) -> None:
        for key in self._kinds.pop(prefix):
            self._directories.pop(directory_of(key), None)
        del self._listeners[prefix]
        self._synced_revisions.pop(prefix, None)  # The prefix may have been released before its first list.
        self._deleted = {key: revision for key, revision in self._deleted.items() if not key.startswith(prefix)}
        self._complete.discard(prefix)
        self.released_prefixes.discard(prefix)

    def is_complete(self, group: str, plural: str) -> bool:
        """Whether all objects of the resource have been listed."""
        return resource_prefix(group, plural) in self._complete

    def items(self, group: str, plural: str, namespace: str = "") -> Iterator[Object]:
        """The objects of a resource in one namespace or in all, in the order in which they were added."""
        prefix = resource_prefix(group, plural)
        # The objects are copied, because a worker thread may iterate while the loop changes the mirror.
        if namespace:
            return iter(self._directories.get(f"{prefix}{namespace}/", {}).copy().values())
        return (obj for _, obj in self._kinds[prefix].copy().values())

    def has_objects(self, group: str, plural: str) -> bool:
        return bool(self._kinds[resource_prefix(group, plural)])

    def put(self, key: str, parts: Parts, revision: int) -> None:
        """Store an object's state at ``revision``; ignored if a newer state is known."""
        kind = self._kinds.get(prefix := prefix_of(key))
        if kind is None or self._get_known_revision(kind, key) >= revision:
            return
        metadata, status, rest = parts
        before = kind.get(key)
        obj = decode_parts(metadata, status, rest, revision)
        is_namespaced = key.count("/") > 2
        if is_namespaced and "namespace" not in obj["metadata"]:
            return  # A member that is not upgraded yet has written one of the ``bootstrap.misplaced_objects``.
        if self._transforms and (transform := self._transforms.get(prefix)) is not None:
            obj = transform(obj)
        kind[key] = (revision, obj)
        if is_namespaced:
            self._directories.setdefault(directory_of(key), {})[key] = obj
        self._deleted.pop(key, None)
        self._notify_listeners(key, before[1] if before else None, obj)

    def drop(self, key: str, revision: int) -> None:
        """Remove an object that was deleted at ``revision``; ignored if a newer state is known."""
        kind = self._kinds.get(prefix_of(key))
        if kind is None or self._get_known_revision(kind, key) >= revision:
            return
        before = kind.pop(key, None)
        self._deleted[key] = revision
        if before:
            if neighbours := self._directories.get(directory := directory_of(key)):
                del neighbours[key]
                if not neighbours:
                    del self._directories[directory]
            self._notify_listeners(key, before[1], None)

    def apply_watch_events(self, revision: int, events: Sequence[Event]) -> None:
        """Apply the events of a watch frame. Afterwards the objects of that watch are current up to ``revision``."""
        for event in events:
            value = event.value
            if event.deleted:
                self.drop(value.key, value.mod_revision)
            else:
                self.put(value.key, value.parts, value.mod_revision)
        # A watch from before a restart of the API server may deliver a prefix that has not been listed yet.
        if events and (prefix := prefix_of(events[0].value.key)) in self._complete:
            self._mark_synced(prefix, revision)

    def drop_unlisted(self, prefix: str, keys: set[str], revision: int) -> None:
        """After a new list at ``revision``: remove the objects that it lacks, whose deletion the watch missed."""
        self._complete.add(prefix)
        for key in [key for key, (seen, _) in self._kinds[prefix].items() if key not in keys and seen <= revision]:
            self.drop(key, revision)
        self._mark_synced(prefix, revision)

    def _mark_synced(self, prefix: str, revision: int) -> None:
        """Record that the prefix is current up to ``revision``, which supersedes the deletions up to that revision."""
        self._synced_revisions[prefix] = max(revision, self._synced_revisions.get(prefix, 0))
        self._deleted = {
            key: deleted_revision
            for key, deleted_revision in self._deleted.items()
            if deleted_revision > revision or not key.startswith(prefix)
        }

    def _get_known_revision(self, kind: dict[str, tuple[int, Object]], key: str) -> int:
        entry = kind.get(key)
        return entry[0] if entry else self._deleted.get(key) or self._synced_revisions.get(prefix_of(key), 0)

    def _notify_listeners(self, key: str, before: Object | None, after: Object | None) -> None:
        prefix = prefix_of(key)
        self.generation += 1
        self.settings_generation += prefix not in VOLATILE_PREFIXES
        for listener in self._listeners[prefix]:
            listener(key, before, after)


def prefix_of(key: str) -> str:
    """The resource's prefix of a key: ``core/pods/`` for ``core/pods/default/web-1``."""
    group, plural, _ = key.split("/", 2)
    return f"{group}/{plural}/"
