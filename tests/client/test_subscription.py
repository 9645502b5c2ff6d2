"""Subscribers are notified of the keys that concern them; their functions are not called for changes that cannot."""

from collections.abc import Iterable
from typing import Any

import pytest

from orchestrator.apimachinery.encoded import encode
from orchestrator.client.cache import Change, MutableCache
from orchestrator.client.kinds import PODS
from orchestrator.client.subscription import IdleFilteredKeys, OwnerKeys, Subscriptions
from orchestrator.client.view import PartDecoder, View


class RecordingRef:
    """Stands in for a ref and records the keys that it is sent."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.told: list[str] = []

    def tell_nowait(self, message: Any) -> bool:
        self.told += message.keys
        return True


class OwnerSubscriber:
    """The subscriber for one kind of owner. Records the changes for which ``others`` was called."""

    def __init__(self, kind: str) -> None:
        self.box = RecordingRef(kind)
        self.others: list[tuple[View | None, View | None]] = []
        self.keys = OwnerKeys(kind, lambda view: view.owner.name if view.owner else "", self._record_other_change)

    def _record_other_change(self, old: View | None, new: View | None) -> Iterable[str]:
        self.others.append((old, new))
        return [view.owner.name for view in (new, old) if view is not None and view.owner is not None]


def make_view(name: str, owner: tuple[str, str] | None = None) -> View:
    references = [{"kind": owner[0], "name": owner[1], "uid": owner[1], "controller": True}] if owner else []
    metadata = {"name": name, "namespace": "default", "ownerReferences": references}
    return View(encode({"kind": "Pod", "metadata": metadata}, 1), PartDecoder())


def subscribe_all(*owners: OwnerSubscriber) -> Subscriptions:
    subscriptions = Subscriptions(MutableCache(PODS))
    for owner in owners:
        subscriptions.add(owner.box, owner.keys)  # type: ignore[arg-type]
    return subscriptions


def test_a_created_or_deleted_object_notifies_only_the_controller_of_its_owner() -> None:
    sets, jobs = OwnerSubscriber("ReplicaSet"), OwnerSubscriber("Job")
    subscriptions = subscribe_all(sets, jobs)
    replica, job_pod = make_view("a", ("ReplicaSet", "web")), make_view("b", ("Job", "once"))
    subscriptions.record_changes([Change(None, replica, 2), Change(None, job_pod, 3), Change(replica, None, 4)])
    subscriptions.flush()
    assert (sets.box.told, jobs.box.told) == (["web"], ["once"])
    assert [*sets.others, *jobs.others] == []


def test_a_change_of_owner_or_an_orphan_notifies_all_controllers() -> None:
    sets, jobs = OwnerSubscriber("ReplicaSet"), OwnerSubscriber("Job")
    subscriptions = subscribe_all(sets, jobs)
    subscriptions.record_changes([Change(make_view("a", ("ReplicaSet", "web")), make_view("a", ("Job", "once")), 2)])
    subscriptions.record_changes([Change(None, make_view("b"), 3)])
    subscriptions.flush()
    assert sets.box.told == ["once", "web"] == jobs.box.told
    assert len(sets.others) == len(jobs.others) == 2


def test_a_change_of_what_a_controller_does_not_read_notifies_it_of_nothing() -> None:
    subscriber = RecordingRef("jobs")
    subscriptions = Subscriptions(MutableCache(PODS))
    keys = OwnerKeys("Job", lambda view: view.name, lambda old, new: ["other"], lambda view: view.labels)
    subscriptions.add(subscriber, keys)  # type: ignore[arg-type]
    old, new = make_view("a", ("Job", "once")), make_view("a", ("Job", "once"))
    subscriptions.record_changes([Change(old, new, 2)])
    subscriptions.flush()
    assert subscriber.told == []
    subscriptions.record_changes([Change(None, new, 3)])
    subscriptions.record_changes([Change(old, make_view("a"), 4)])
    subscriptions.flush()
    assert subscriber.told == ["a", "other"]


def test_an_idle_subscriber_is_called_once_per_frame() -> None:
    calls: list[str] = []
    idle = True

    def is_idle() -> bool:
        calls.append("idle")
        return idle

    def keys(old: View | None, new: View | None) -> Iterable[str]:
        calls.append("keys")
        return [changed.name for changed in (old, new) if changed is not None]

    subscriber = RecordingRef("budgets")
    subscriptions = Subscriptions(MutableCache(PODS))
    subscriptions.add(subscriber, IdleFilteredKeys(is_idle, keys))  # type: ignore[arg-type]
    calls.clear()
    frame = [Change(None, make_view("a"), 2), Change(None, make_view("b"), 3)]
    subscriptions.record_changes(frame)
    assert calls == ["idle"]
    idle = False
    subscriptions.record_changes(frame)
    subscriptions.flush()
    assert (calls, subscriber.told) == (["idle", "idle", "keys", "keys"], ["a", "b"])


def test_a_failing_key_function_hides_no_other_change_from_any_subscriber():
    cache, faulty, healthy = MutableCache(PODS), RecordingRef("faulty"), RecordingRef("healthy")
    subscriptions = Subscriptions(cache)
    subscriptions.add(faulty, lambda old, new: [{"b": "b"}[new.name]])
    subscriptions.add(healthy, lambda old, new: [new.name])
    changes = [cache.put(encode({"metadata": {"name": name}})) for name in "ab"]
    with pytest.raises(KeyError):
        subscriptions.record_changes(changes)
    subscriptions.flush()
    assert (faulty.told, healthy.told) == (["b"], ["a", "b"])
