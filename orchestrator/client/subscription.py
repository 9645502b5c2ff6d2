"""The subscribers to changes of one kind, and for each the keys that it has not been notified of yet."""

from collections.abc import Callable, Iterable, Sequence
from itertools import groupby

from actors import Ref
from orchestrator.apimachinery.bounded_cache import BoundedDict
from orchestrator.client.cache import Change, MutableCache
from orchestrator.client.messages import Enqueue
from orchestrator.client.view import Owner, View
from orchestrator.client.workqueue import MAX_CAUSES

MAX_OWNER_KINDS = 64
"""The most kinds of owners whose subscribers are cached. An owner reference may name any kind."""

Keys = Callable[[View | None, View | None], Iterable[str]]
"""A pure function from the old and new state of an object (None: it does not exist) to the keys that need work."""


def no_keys(old: View | None, new: View | None) -> Iterable[str]:
    """The ``Keys`` function of a subscriber that only reads the cache. It is notified after each list."""
    return ()


class IdleFilteredKeys:
    """Wraps ``keys`` so that all changes are ignored while ``idle()`` is true. ``idle`` is called once per frame."""

    __slots__ = ("idle", "keys")

    def __init__(self, idle: Callable[[], bool], keys: Keys) -> None:
        self.idle = idle
        self.keys = keys

    def __call__(self, old: View | None, new: View | None) -> Iterable[str]:
        return () if self.idle() else self.keys(old, new)


class OwnerKeys:
    """A ``Keys`` function for the controller of ``kind``: ``key`` maps an owned object to the key of its owner.

    While an object keeps one owner, only the controller of that owner's kind is called, so a pod of a ReplicaSet costs
    the controllers of other workloads nothing. For an orphan or a change of owner the ``others`` function of every
    controller is called.

    ``reads`` returns what the controller reads of an object: a change of anything else needs no work.
    If ``reads`` is None, every change needs work.
    """

    __slots__ = ("key", "kind", "others", "reads")

    def __init__(
        self, kind: str, key: Callable[[View], str], others: Keys, reads: Callable[[View], object] | None = None
    ) -> None:
        self.kind = kind
        """The owner's kind, or "" for any."""
        self.key = key
        self.others = others
        self.reads = reads

    def __call__(self, old: View | None, new: View | None) -> Iterable[str]:
        view = new or old
        if view is not None and get_unchanged_owner(old, new) is not None:
            reads = self.reads
            if reads is not None and old is not None and new is not None and reads(old) == reads(new):
                return ()
            key = self.key(view)
            return (key,) if key else ()
        return self.others(old, new)


def get_unchanged_owner(old: View | None, new: View | None) -> Owner | None:
    """The object's controlling owner. None if the object has none, or if this change gave it a different owner."""
    if old is None or new is None:
        view = new or old
        return None if view is None else view.owner
    return new.owner if new.owner is old.owner or new.owner == old.owner else None


class Subscriber:
    """An actor and its ``Keys`` function.

    Keys stay pending until its mailbox accepts them. The memory is bounded by the number of distinct keys.
    """

    __slots__ = ("_idle", "_keys", "_notified", "_pending", "keys", "ref")

    def __init__(self, ref: Ref[Enqueue], keys: Keys) -> None:
        self.ref = ref
        self.keys = keys
        self._idle: Callable[[], bool] | None = keys.idle if isinstance(keys, IdleFilteredKeys) else None
        self._keys = keys.keys if isinstance(keys, IdleFilteredKeys) else keys
        self._pending: dict[str, list[int]] = {}
        self._notified = False

    def record_changes(self, changes: Iterable[Change], errors: list[Exception]) -> None:
        """An exception for one change is added to ``errors``, and does not hide the later changes."""
        keys, pending = self._keys, self._pending
        if keys is no_keys or (self._idle is not None and self._idle()):
            return
        for change in changes:
            try:
                changed = keys(change.old, change.new)
                for key in (changed,) if changed and isinstance(changed, str) else changed or ():
                    causes = pending.get(key)
                    if causes is None:
                        pending[key] = [change.revision]
                    elif len(causes) < MAX_CAUSES:
                        causes.append(change.revision)
            except Exception as error:
                errors.append(error)

    def flush(self, cache: MutableCache) -> bool:
        """Send all pending keys in one message. False if the subscriber's mailbox is full."""
        if not self._pending and (self._notified or not cache.synced):
            return True
        message = Enqueue(
            kind=cache.kind.label,
            keys=list(self._pending),
            causes=list(self._pending.values()),
            revision=cache.revision,
        )
        if not self.ref.tell_nowait(message):
            return False
        self._pending = {}
        self._notified = cache.synced
        return True


class Subscriptions:
    """The subscribers of one kind. A second subscription with the same path and tag replaces the first."""

    def __init__(self, cache: MutableCache) -> None:
        self._cache = cache
        self._subscribers: dict[tuple[str, str], Subscriber] = {}
        self._plain_subscribers: list[Subscriber] = []
        self._owner_subscribers: list[Subscriber] = []
        """The subscribers with ``OwnerKeys``; ``_plain_subscribers`` holds the rest."""
        self._by_owner: BoundedDict[str, list[Subscriber]] = BoundedDict(MAX_OWNER_KINDS)
        self._first_object_waiters: dict[str, Ref[Enqueue]] = {}

    def add(self, ref: Ref[Enqueue], keys: Keys, tag: str = "") -> None:
        """Notify ``ref`` of every object in the cache and of all later changes."""
        subscriber = Subscriber(ref, keys)
        is_replacement = (ref.path, tag) in self._subscribers
        self._subscribers[(ref.path, tag)] = subscriber
        if is_replacement:
            self._classify_subscribers()
        else:
            self._classify_subscriber(subscriber)
        if len(self._cache):
            errors: list[Exception] = []
            subscriber.record_changes((Change(None, view, view.revision) for view in self._cache.list()), errors)
            if errors:
                raise errors[0]

    def add_first_object_waiter(self, ref: Ref[Enqueue]) -> None:
        """Notify ``ref`` once, without keys, when the cache has an object."""
        self._first_object_waiters[ref.path] = ref

    def remove_subtree(self, root: str) -> None:
        """End the subscriptions of the actor at the path ``root`` and of its descendants."""

        def is_outside(path: str) -> bool:
            return not f"{path}/".startswith(f"{root}/")

        self._subscribers = {key: subscriber for key, subscriber in self._subscribers.items() if is_outside(key[0])}
        self._first_object_waiters = {path: ref for path, ref in self._first_object_waiters.items() if is_outside(path)}
        self._classify_subscribers()

    def mark_unsynced(self) -> None:
        """Declare the cache incomplete. Every subscriber is notified when it is complete again."""
        self._cache.synced = False
        self.request_notification()

    def request_notification(self) -> None:
        """Make the next flush of a complete cache notify every subscriber, with or without keys."""
        for subscriber in self._subscribers.values():
            subscriber._notified = False

    def list_paths(self) -> list[str]:
        return [path for path, _ in self._subscribers]

    def _classify_subscribers(self) -> None:
        self._plain_subscribers, self._owner_subscribers = [], []
        self._by_owner.clear()
        for subscriber in self._subscribers.values():
            self._classify_subscriber(subscriber)

    def _classify_subscriber(self, subscriber: Subscriber) -> None:
        if isinstance(subscriber.keys, OwnerKeys):
            self._owner_subscribers.append(subscriber)
            self._by_owner.clear()
        elif subscriber.keys is not no_keys:
            self._plain_subscribers.append(subscriber)

    def record_changes(self, changes: Sequence[Change]) -> None:
        """Report the changes to all subscribers, and only then raise the first exception of a ``Keys`` function.

        Subscribers keep summaries of the cache, and the informer's next list would not repeat a missed change.
        """
        errors: list[Exception] = []
        for subscriber in self._plain_subscribers:
            subscriber.record_changes(changes, errors)
        if self._owner_subscribers:
            for kind, group in groupby(changes, _get_owner_kind):
                group_changes = list(group)
                for subscriber in self._owner_subscribers if kind is None else self._get_subscribers_for_owner(kind):
                    subscriber.record_changes(group_changes, errors)
        if errors:
            raise errors[0]

    def _get_subscribers_for_owner(self, kind: str) -> list[Subscriber]:
        """The subscribers for owners of ``kind``."""
        subscribers = self._by_owner.get(kind)
        if subscribers is None:
            subscribers = [
                subscriber
                for subscriber in self._owner_subscribers
                if isinstance(subscriber.keys, OwnerKeys) and subscriber.keys.kind in (kind, "")
            ]
            self._by_owner.put(kind, subscribers)
        return subscribers

    def flush(self) -> bool:
        """Notify all subscribers. False if a mailbox was full, so that this must be repeated."""
        cache, delivered = self._cache, True
        for subscriber in self._subscribers.values():
            if subscriber._pending or (cache.synced and not subscriber._notified):
                delivered &= subscriber.flush(cache)
        if self._first_object_waiters and len(cache):
            message, waiters = Enqueue(cache.kind.label, [], [], cache.revision), self._first_object_waiters
            self._first_object_waiters = {path: ref for path, ref in waiters.items() if not ref.tell_nowait(message)}
            delivered &= not self._first_object_waiters
        return delivered

    def __len__(self) -> int:
        return len(self._subscribers)


def _get_owner_kind(change: Change) -> str | None:
    owner = get_unchanged_owner(change.old, change.new)
    return None if owner is None else owner.kind
