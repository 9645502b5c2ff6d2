"""The room that is kept for pods with a nominated node.

A nominated pod counts on its node while any other pod of the same or a lower priority is scheduled. It stays in the
snapshot afterwards, so that the next pod pays only for the difference.
"""

from orchestrator.scheduler.constraints.label_index import AnchorIndex
from orchestrator.scheduler.queue import QueuedPod
from orchestrator.scheduler.snapshot import Placed, Snapshot


class Nominations:
    def __init__(self, snapshot: Snapshot) -> None:
        self._snapshot = snapshot
        self._pods = snapshot.nominated
        self._by_node: AnchorIndex[Placed] = AnchorIndex()
        self._by_priority: dict[int, dict[str, None]] = {}
        self._priority = 0
        """The priority of the last pod for which room was reserved."""
        self._unchecked: dict[str, None] = {}
        """The uids of the pods whose presence in the snapshot may not agree with that priority."""

    def nominate_node(self, pod: QueuedPod, node: str) -> None:
        """Keeps room for the pod on the node; "" keeps none."""
        pod.nominated = node
        self.withdraw_pod(pod.uid)
        if node:
            namespace, _, name = pod.key.partition("/")
            self._pods[pod.uid] = Placed(pod.uid, namespace, name, node, pod.shape)
            self._by_node.add(self._pods[pod.uid], [node])
            self._by_priority.setdefault(pod.shape.priority, {})[pod.uid] = None
            self._unchecked[pod.uid] = None

    def withdraw_pod(self, uid: str) -> None:
        """Call this method before reading or changing the pod's placement in the snapshot."""
        self._snapshot.journal.record_pod(uid)
        if uid in self._pods:
            pod = self._pods.pop(uid)
            self._by_node.remove(pod, [pod.node])
            del self._by_priority[pod.shape.priority][uid]
            if not self._by_priority[pod.shape.priority]:
                del self._by_priority[pod.shape.priority]
            self._unchecked.pop(uid, None)
            self._snapshot.remove(uid)

    def displace_lower_pods(self, node: str, priority: int) -> tuple[Placed, ...]:
        """Withdraws the nominations of lower-priority pods on the node, and returns these pods."""
        displaced = tuple(pod for pod in self._by_node.iter_items([node]) if pod.shape.priority < priority)
        for pod in displaced:
            self.withdraw_pod(pod.uid)
        return displaced

    def reserve_room(self, pod: QueuedPod) -> None:
        """Makes the snapshot hold exactly the nominated pods whose room this pod must not take."""
        priority = pod.shape.priority
        own_uid = {pod.uid: None} if pod.uid in self._pods else {}
        for level, uids in self._by_priority.items():
            if (level < priority) != (level < self._priority):
                self._unchecked |= uids
        for uid in self._unchecked | own_uid:
            if uid == pod.uid or self._pods[uid].shape.priority < priority:
                self._snapshot.remove(uid)
            elif uid not in self._snapshot.placed:
                self._snapshot.place(self._pods[uid])
        self._priority, self._unchecked = priority, own_uid
