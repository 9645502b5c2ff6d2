"""The addresses that this machine's kubelets have given to pods. The statuses of the pods show them later. Pure."""

from dataclasses import dataclass

from msgspec.structs import replace

from orchestrator.apimachinery.meta import MIRROR
from orchestrator.client.nodes.isolation import IsolatePod
from orchestrator.client.view import View
from orchestrator.network.changes import Relation
from orchestrator.network.proxy.policy.pod import TERMINAL_PHASES, AddressClaim, PolicyPod, sort_labels

MAX_ANNOUNCEMENTS = 4096
"""Older announcements are dropped. Without a policy, no watch reports that their pods have ended."""


@dataclass(slots=True)
class _Announcement:
    uid: str
    """The mirror of a static pod has this UID in an annotation."""
    pod: PolicyPod
    is_confirmed: bool = False
    """Whether the pod's status has shown the addresses."""


class Announcements:
    """An announcement lasts until its pod ends or loses the addresses. Keys are ``namespace/name``."""

    def __init__(self) -> None:
        self._entries: dict[str, _Announcement] = {}
        self._addresses = Relation[str, str]()
        self.uncached: dict[str, float] = {}
        """The announced pods that the cache has not shown yet, with the time at which they count as deleted."""

    def add(self, message: IsolatePod, expires_at: float) -> list[str]:
        """Returns the keys of the affected pods: the announced pod, and the previous owners of its addresses."""
        key = f"{message.namespace}/{message.name}"
        affected = [key, *(owner for address in message.addresses for owner in self._addresses.get_keys(address))]
        if len(self._entries) >= MAX_ANNOUNCEMENTS:
            affected.append(next(iter(self._entries)))
        for outdated in affected:
            self._remove(outdated)
        labels, addresses = sort_labels(message.labels), tuple(message.addresses)
        pod = PolicyPod(message.namespace, labels, addresses, claim=AddressClaim.ANNOUNCED)
        self._entries[key], self.uncached[key] = _Announcement(message.uid, pod), expires_at
        self._addresses.set_values(key, addresses)
        return affected

    def awaits_status(self, key: str) -> bool:
        return key in self._entries and not self._entries[key].is_confirmed

    def correct_pod(self, key: str, view: View | None, reported: PolicyPod | None, now: float) -> PolicyPod | None:
        """Combine ``reported``, which was read from ``view``, with the announcement, or drop the announcement."""
        if (entry := self._entries.get(key)) is None:
            return reported
        if view is None or entry.uid not in (view.uid, view.annotations.get(MIRROR), ""):
            if now < self.uncached.get(key, now):
                return entry.pod
        elif view.status.get("phase") not in TERMINAL_PHASES:
            self.uncached.pop(key, None)
            if reported and reported.claim is AddressClaim.REPORTED and reported.addresses == entry.pod.addresses:
                entry.is_confirmed = True
                return replace(reported, claim=AddressClaim.ANNOUNCED)
            if not entry.is_confirmed:
                return replace(entry.pod, labels=sort_labels(view.labels), ports=reported.ports if reported else ())
        self._remove(key)
        return reported

    def _remove(self, key: str) -> None:
        self._entries.pop(key, None)
        self.uncached.pop(key, None)
        self._addresses.set_values(key, ())
