"""Tells which of the pods that wait for volumes or devices must be checked again."""

from collections.abc import Iterable

from orchestrator.scheduler.constraints.label_index import AnchorIndex


class WaitingPods:
    """Pods by uid. A pod is due after a change of an object for which it waits, and at its deadline."""

    def __init__(self) -> None:
        self._object_keys: dict[str, set[str]] = {}
        self._uids_by_object: AnchorIndex[str] = AnchorIndex()
        self._deadlines: dict[str, float] = {}
        self._due: dict[str, None] = {}

    def add_pod(self, uid: str, object_keys: Iterable[str], deadline: float) -> None:
        """The new pod is due at once."""
        self._object_keys[uid] = set(object_keys)
        self._uids_by_object.add(uid, self._object_keys[uid])
        self._deadlines[uid] = deadline
        self._due[uid] = None

    def discard_pod(self, uid: str) -> None:
        self._uids_by_object.remove(uid, self._object_keys.pop(uid, ()))
        self._deadlines.pop(uid, None)
        self._due.pop(uid, None)

    def report_change(self, object_key: str) -> None:
        self._due.update(dict.fromkeys(self._uids_by_object.iter_items([object_key])))

    def find_next_deadline(self) -> float | None:
        return 0.0 if self._due else min(self._deadlines.values(), default=None)

    def take_due_pods(self, now: float) -> list[str]:
        """Each deadline makes its pod due only once."""
        due, self._due = self._due, {}
        if self._deadlines and min(self._deadlines.values()) <= now:
            due |= {uid: None for uid, deadline in self._deadlines.items() if deadline <= now}
            self._deadlines = {uid: deadline for uid, deadline in self._deadlines.items() if deadline > now}
        return list(due)
