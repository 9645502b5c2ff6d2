"""Subscribers are notified of the keys that concern them; their functions are not called for changes that cannot."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from orchestrator.apimachinery.encoded import encode
from orchestrator.client.cache import Change, MutableCache
from orchestrator.client.kinds import PODS
from orchestrator.client.subscription import KeysUnlessIdle, OwnerKeys, Subscriptions
from orchestrator.client.view import PartDecoder, View


class Box:
    """Stands in for a ref and records the keys that it is sent."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.told: list[str] = []

    def tell_nowait(self, message: Any) -> bool:
        self.told += message.keys
        return True


class Owners:
    """The subscriber for one kind of owner. Records the changes for which ``others`` was called."""

    def __init__(self, kind: str) -> None:
        self.box = Box(kind)
        self.others: list[tuple[View | None, View | None]] = []
        self.keys = OwnerKeys(kind, lambda view: view.owner.name if view.owner else "", self._others)

    def _others(self, old: View | None, new: View | None) -> Iterable[str]:
        self.others.append((old, new))
        return [view.owner.name for view in (new, old) if view is not None and view.owner is not None]


def view(name: str, owner: tuple[str, str] | None = None) -> View:
    references = [{"kind": owner[0], "name": owner[1], "uid": owner[1], "controller": True}] if owner else []
    metadata = {"name": name, "namespace": "default", "ownerReferences": references}
    return View(encode({"kind": "Pod", "metadata": metadata}, 1), PartDecoder())


def subscribed(*owners: Owners) -> Subscriptions:
    made = Subscriptions(MutableCache(PODS))
    for one in owners:
        made.add(one.box, one.keys)  # type: ignore[arg-type]
    return made


def test_a_created_or_deleted_object_notifies_only_the_controller_of_its_owner() -> None:
    sets, jobs = Owners("ReplicaSet"), Owners("Job")
    subscriptions = subscribed(sets, jobs)
    one, other = view("a", ("ReplicaSet", "web")), view("b", ("Job", "once"))
    subscriptions.record_changes([Change(None, one, 2), Change(None, other, 3), Change(one, None, 4)])
    subscriptions.flush()
    assert (sets.box.told, jobs.box.told) == (["web"], ["once"])
    assert [*sets.others, *jobs.others] == []


def test_a_change_of_owner_or_an_orphan_notifies_all_controllers() -> None:
    sets, jobs = Owners("ReplicaSet"), Owners("Job")
    subscriptions = subscribed(sets, jobs)
    subscriptions.record_changes([Change(view("a", ("ReplicaSet", "web")), view("a", ("Job", "once")), 2)])
    subscriptions.record_changes([Change(None, view("b"), 3)])
    subscriptions.flush()
    assert sets.box.told == ["once", "web"] == jobs.box.told
    assert len(sets.others) == len(jobs.others) == 2


def test_a_change_of_what_a_controller_does_not_read_notifies_it_of_nothing() -> None:
    box = Box("jobs")
    subscriptions = Subscriptions(MutableCache(PODS))
    keys = OwnerKeys("Job", lambda view: view.name, lambda old, new: ["other"], lambda view: view.labels)
    subscriptions.add(box, keys)  # type: ignore[arg-type]
    old, new = view("a", ("Job", "once")), view("a", ("Job", "once"))
    subscriptions.record_changes([Change(old, new, 2)])
    subscriptions.flush()
    assert box.told == []
    subscriptions.record_changes([Change(None, new, 3)])
    subscriptions.record_changes([Change(old, view("a"), 4)])
    subscriptions.flush()
    assert box.told == ["a", "other"]


def test_an_idle_subscriber_is_called_once_per_frame() -> None:
    asked: list[str] = []
    idle = True

    def is_idle() -> bool:
        asked.append("idle")
        return idle

    def keys(old: View | None, new: View | None) -> Iterable[str]:
        asked.append("keys")
        return [seen.name for seen in (old, new) if seen is not None]

    box = Box("budgets")
    subscriptions = Subscriptions(MutableCache(PODS))
    subscriptions.add(box, KeysUnlessIdle(is_idle, keys))  # type: ignore[arg-type]
    asked.clear()
    frame = [Change(None, view("a"), 2), Change(None, view("b"), 3)]
    subscriptions.record_changes(frame)
    assert asked == ["idle"]
    idle = False
    subscriptions.record_changes(frame)
    subscriptions.flush()
    assert (asked, box.told) == (["idle", "idle", "keys", "keys"], ["a", "b"])
