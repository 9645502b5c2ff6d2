"""Keeps one mirror pod in the API for each static pod of the node, with its status, and no other.

A mirror pod is never run, and nothing that happens to it reaches its static pod.
"""

from __future__ import annotations

from collections.abc import Collection

import msgspec

from actors import Clock, Context
from actors.log import Log
from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS
from orchestrator.client.node_usage import PodUsage
from orchestrator.client.recorder import WARNING, Involved, Recorder
from orchestrator.kubelet.node_keeper import NodeKeeper
from orchestrator.kubelet.phase import is_terminal
from orchestrator.kubelet.pod import CONFIG_MIRROR
from orchestrator.kubelet.record import Record
from orchestrator.kubelet.status import Host, pod_status
from orchestrator.kubelet.status_writer import status_request

RETRY_SECONDS = 2.0
"""The delay before a failed write is tried again."""

replace = msgspec.structs.replace
log = Log(name="orchestrator.kubelet")


class Mirrors:
    """A part of the kubelet's actor. Pods are keyed by namespace and name. One task writes, while there is work."""

    def __init__(
        self, context: Context, client: Client, node: NodeKeeper, host: Host, clock: Clock, recorder: Recorder
    ) -> None:
        self._recorder = recorder
        self._context = context
        self._client = client
        self._node = node
        self._host = host
        self._clock = clock
        self._static: dict[str, Record] = {}
        self._shown: set[str] = set()
        """The static pods that were observed in the runtime. The status of the others is unknown."""
        self._held: dict[str, Record] = {}
        """The mirror pods that were last seen in the API server."""
        self._dirty: set[str] = set()
        self._refusals: dict[str, str] = {}
        self._writing = False

    # Changes of the node's static pods

    def expect(self, record: Record) -> None:
        self._static[record.title] = record

    def show(self, record: Record) -> None:
        self._shown.add(record.title)
        self._mark(record.title)

    def withdraw(self, record: Record) -> None:
        del self._static[record.title]
        self._shown.discard(record.title)
        self._mark(record.title)

    # Changes of the mirror pods in the API server

    def seen(self, mirror: Record) -> None:
        held = self._held.get(mirror.title)
        if held is None or held.uid != mirror.uid or held.revision < mirror.revision:
            self._held[mirror.title] = mirror
            self._mark(mirror.title)

    def deleted(self, title: str) -> None:
        """Handle the deletion of a pod of the node: a mirror pod, or an ordinary pod that held a mirror's name."""
        if self._held.pop(title, None) is not None or title in self._static:
            self._mark(title)

    def listed(self, uids: Collection[str]) -> None:
        """Forget the mirror pods that are missing from ``uids``, a complete list of the node's pods."""
        self._held = {title: one for title, one in self._held.items() if one.uid in uids}
        for title in self._static:
            self._mark(title)

    # Clients know a static pod by the uid of its mirror.

    def own_uid(self, uid: str) -> str:
        return next((_hash(one) for one in self._held.values() if one.uid == uid), uid)

    def as_mirrors(self, pods: list[PodUsage]) -> list[PodUsage]:
        uids = {_hash(one): one.uid for one in self._held.values()}
        return [replace(pod, uid=uids.get(pod.uid, pod.uid)) for pod in pods]

    def unreported(self) -> set[str]:
        """The uids of static pods whose mirror does not say that they have ended."""
        return {_hash(one) for one in self._held.values() if not is_terminal(one.pod())}

    def _mark(self, title: str) -> None:
        self._dirty.add(title)
        if not self._writing:
            self._writing = True
            self._context.task(self._write(), "mirror pods")

    async def _write(self) -> None:
        try:
            while self._dirty:
                titles, self._dirty = sorted(self._dirty), set()
                failed = {title for title in titles if not (self._node.uid and await self._attempt(title))}
                if failed:
                    self._dirty |= failed
                    await self._clock.sleep(RETRY_SECONDS)
        finally:
            self._writing = False

    async def _attempt(self, title: str) -> bool:
        try:
            await self._reconcile(title)
        except TransportError:
            return False  # The heartbeat already reports that the API server is unreachable.
        except StatusError as refusal:
            # A conflict is not reported: the next watch event resolves it.
            if refusal.code != 409 and self._refusals.get(title) != refusal.message:
                self._refusals[title] = refusal.message
                log.warning("a mirror pod was not written", pod=title, reason=refusal.message)
                about = Involved("v1", "Node", "", self._node.config.name, uid=self._node.config.name)
                self._recorder.event(about, WARNING, "FailedMirrorPod", f"{title}: {refusal.message}")
            return False
        self._refusals.pop(title, None)
        return True

    async def _reconcile(self, title: str) -> None:
        static, mirror = self._static.get(title), self._held.get(title)
        if static is not None and title not in self._shown:
            return
        if mirror is None:
            if static is not None and not static.pod().deleting:
                await self._create(static)
        elif static is None or _is_stale(mirror, static):
            await self._delete(mirror)
        else:
            await self._update(mirror, static)

    async def _create(self, static: Record) -> None:
        pod, node = static.object(), self._node.config.name
        metadata = {key: pod["metadata"][key] for key in ("name", "namespace", "labels") if key in pod["metadata"]}
        metadata["annotations"] = pod["metadata"]["annotations"] | {CONFIG_MIRROR: static.uid}
        owner = {"apiVersion": "v1", "kind": "Node", "name": node, "uid": self._node.uid, "controller": True}
        metadata["ownerReferences"] = [owner]
        body: Object = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod["spec"]}
        made = await self._client.create(PODS, body)
        parts, revision = encode(made), int(made["metadata"]["resourceVersion"])
        self.seen(Record(parts.metadata, parts.status, parts.rest, revision, self._clock.time()))

    async def _delete(self, mirror: Record) -> None:
        """Delete a mirror pod. The watch event of the deletion triggers the next step; finalizers can delay it."""
        if mirror.pod().metadata.deletion_grace_period_seconds == 0:
            return
        try:
            await self._client.request(mirror.deletion())
        except StatusError as refusal:
            if refusal.code != 404:
                raise
            self._forget(mirror)

    async def _update(self, mirror: Record, static: Record) -> None:
        if static.observed.stop_by is not None:
            return
        # Starting from the mirror's status keeps its timestamps and the conditions that other components set.
        held = mirror.pod()
        metadata = replace(static.pod().metadata, generation=held.metadata.generation)
        pod = replace(static.pod(), metadata=metadata, status=held.status)
        status = pod_status(pod, static.observed, self._host, self._clock.time())
        status["qosClass"] = held.status.get("qosClass") or status["qosClass"]  # Admission may add resource requests.
        update = mirror.update_to(status)
        if update is None:
            return
        try:
            response = await self._client.request(status_request(mirror, update))
        except StatusError as refusal:
            if refusal.code == 404:
                self._forget(mirror)
            elif refusal.code == 422 and "containerStatuses" in held.status:
                # The mirror's status is from an earlier run, and the API server does not let those containers run
                # again.
                await self._delete(mirror)
            else:
                raise
        else:
            mirror.written(update.status, response.revision)

    def _forget(self, mirror: Record) -> None:
        if self._held.get(mirror.title) is mirror:
            self.deleted(mirror.title)


def _hash(mirror: Record) -> str:
    """The uid of the static pod that this mirror pod represents."""
    return (mirror.pod().metadata.annotations or {})[CONFIG_MIRROR]


def _is_stale(mirror: Record, static: Record) -> bool:
    """Whether the mirror must be created again. A final phase never changes, but a static pod runs again after a
    reboot."""
    held = mirror.pod()
    return held.deleting or _hash(mirror) != static.uid or (is_terminal(held) and not is_terminal(static.pod()))
