"""Keeps one mirror pod in the API for each static pod of the node, with its status, and no other.

A mirror pod is never run, and nothing that happens to it reaches its static pod.
"""

from functools import partial

import msgspec

from actors import Clock, Context
from actors.log import Log
from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS
from orchestrator.client.nodes.usage import PodUsage
from orchestrator.client.recorder import NORMAL, WARNING, EventRecorder, InvolvedObject
from orchestrator.client.reporters import CORRECTED_PREFIX, STATIC_POD_CORRECTED
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.node.reporter import NodeReporter
from orchestrator.kubelet.pods.boundary import PodBoundary
from orchestrator.kubelet.pods.pod import CONFIG_MIRROR
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.probes.restoring import restore_probe_results
from orchestrator.kubelet.status.phase import is_terminal
from orchestrator.kubelet.status.pod_status import HostInfo, build_pod_status
from orchestrator.kubelet.status.writer import build_status_request

RETRY_SECONDS = 2.0
"""The delay before a failed write is tried again."""

replace = msgspec.structs.replace
MIRROR_WRITING = BackgroundWork(
    "mirror-pods",
    "a static pod is missing or out of date in the API",
    "create the pod's namespace, or change what else refuses the pod",
    expiry_seconds=60,
)

log = Log(name="orchestrator.kubelet")


class MirrorPodManager:
    """Writes the mirror pods of a node, as a part of the kubelet's actor.

    Pods are keyed by namespace and name. One task writes, while there is work.
    """

    def __init__(
        self,
        context: Context,
        client: Client,
        node: NodeReporter,
        host: HostInfo,
        clock: Clock,
        recorder: EventRecorder,
        boundary: PodBoundary,
    ) -> None:
        self._boundary = boundary
        self._recorder = recorder
        self._context = context
        self._client = client
        self._node = node
        self._host = host
        self._clock = clock
        self._static: dict[str, PodState] = {}
        self._observed: set[str] = set()
        """The static pods that were observed in the runtime. The status of the others is unknown."""
        self._restored: set[str] = set()
        """The static pods whose probe results were restored from their mirrors."""
        self._mirror_pods: dict[str, PodState] = {}
        """The mirror pods that were last seen in the API server."""
        self._dirty: set[str] = set()
        self._last_errors: dict[str, str] = {}
        self._writing = False

    # Changes of the node's static pods

    def add_static_pod(self, pod_state: PodState) -> None:
        self._static[pod_state.title] = pod_state

    def publish_status(self, pod_state: PodState) -> None:
        self._observed.add(pod_state.title)
        self._mark_dirty(pod_state.title)

    def remove_static_pod(self, pod_state: PodState) -> None:
        del self._static[pod_state.title]
        self._observed.discard(pod_state.title)
        self._restored.discard(pod_state.title)
        self._mark_dirty(pod_state.title)

    # Changes of the mirror pods in the API server

    def on_mirror_updated(self, mirror: PodState) -> None:
        cached = self._mirror_pods.get(mirror.title)
        if cached is None or cached.uid != mirror.uid or cached.revision < mirror.revision:
            self._mirror_pods[mirror.title] = mirror
            self._mark_dirty(mirror.title)

    def on_pod_deleted(self, title: str) -> None:
        """Handle the deletion of a pod of the node: a mirror pod, or an ordinary pod that held a mirror's name."""
        if self._mirror_pods.pop(title, None) is not None or title in self._static:
            self._mark_dirty(title)

    def forget_mirrors(self) -> None:
        """Forget all mirror pods, before those of a new list are added."""
        self._mirror_pods = {}
        for title in self._static:
            self._mark_dirty(title)

    # Clients know a static pod by the uid of its mirror.

    def static_uid_for(self, uid: str) -> str:
        return next((_static_pod_uid(mirror) for mirror in self._mirror_pods.values() if mirror.uid == uid), uid)

    def with_mirror_uids(self, pods: list[PodUsage]) -> list[PodUsage]:
        uids = {_static_pod_uid(mirror): mirror.uid for mirror in self._mirror_pods.values()}
        return [replace(pod, uid=uids.get(pod.uid, pod.uid)) for pod in pods]

    def unreported_uids(self) -> set[str]:
        """The uids of static pods whose mirror does not say that they have ended."""
        return {_static_pod_uid(mirror) for mirror in self._mirror_pods.values() if not is_terminal(mirror.pod())}

    @property
    def is_idle(self) -> bool:
        """Whether all changes of mirror pods are written."""
        return not self._writing

    def _mark_dirty(self, title: str) -> None:
        self._dirty.add(title)
        if not self._writing:
            self._writing = True
            self._context.task(self._reconcile_dirty(), "mirror pods")

    async def _reconcile_dirty(self) -> None:
        try:
            while self._dirty:
                titles, self._dirty = sorted(self._dirty), set()
                failed = {title for title in titles if not (self._node.uid and await self._try_reconcile(title))}
                if failed:
                    self._dirty |= failed
                    await self._clock.sleep(RETRY_SECONDS)
        finally:
            self._writing = False

    async def _try_reconcile(self, title: str) -> bool:
        """Returns False if the caller must try again. After an exception, the boundary does that."""
        pod_state = self._static.get(title) or self._mirror_pods.get(title)
        try:
            await self._reconcile_mirror(title)
        except TransportError:
            return False  # The heartbeat already reports that the API server is unreachable.
        except StatusError as error:
            # A conflict is not reported: the next watch event resolves it.
            if error.code != 409 and self._last_errors.get(title) != error.message:
                self._withdraw_error(title)
                self._last_errors[title] = error.message
                log.warning("a mirror pod was not written", pod=title, reason=error.message)
                self._recorder.event(self._describe_node(), WARNING, "FailedMirrorPod", f"{title}: {error.message}")
            if error.code != 409:
                MIRROR_WRITING.report_failure(error.message, subject=title)
            return False
        except Exception as error:
            if pod_state is None:
                raise
            self._boundary.report_exception(pod_state, "mirror", error, partial(self._mark_dirty, title))
            return True
        if pod_state is not None:
            self._boundary.report_success(pod_state, "mirror")
        MIRROR_WRITING.report_success(subject=title)
        self._withdraw_error(title)
        return True

    def _withdraw_error(self, title: str) -> None:
        if (message := self._last_errors.pop(title, None)) is not None:
            self.report_correction(f"{title}: {message}")

    def report_correction(self, warning: str) -> None:
        """Record that the node's warning about a static pod no longer applies."""
        self._recorder.event(self._describe_node(), NORMAL, STATIC_POD_CORRECTED, CORRECTED_PREFIX + warning)

    def _describe_node(self) -> InvolvedObject:
        return InvolvedObject("v1", "Node", "", self._node.config.name, uid=self._node.config.name)

    async def _reconcile_mirror(self, title: str) -> None:
        static, mirror = self._static.get(title), self._mirror_pods.get(title)
        if static is not None and title not in self._observed:
            return
        if mirror is None:
            if static is not None and not static.pod().deleting:
                await self._create_mirror(static)
        elif static is None or _is_stale(mirror, static):
            await self._delete_mirror(mirror)
        else:
            await self._update_mirror_status(mirror, static)

    async def _create_mirror(self, static: PodState) -> None:
        pod, node = static.object(), self._node.config.name
        metadata = {key: pod["metadata"][key] for key in ("name", "namespace", "labels") if key in pod["metadata"]}
        metadata["annotations"] = pod["metadata"]["annotations"] | {CONFIG_MIRROR: static.uid}
        owner = {"apiVersion": "v1", "kind": "Node", "name": node, "uid": self._node.uid, "controller": True}
        metadata["ownerReferences"] = [owner]
        body: Object = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod["spec"]}
        created = await self._client.create(PODS, body)
        parts, revision = encode(created), int(created["metadata"]["resourceVersion"])
        self.on_mirror_updated(PodState(parts.metadata, parts.status, parts.rest, revision, self._clock.time()))

    async def _delete_mirror(self, mirror: PodState) -> None:
        """Delete a mirror pod. The watch event of the deletion triggers the next step; finalizers can delay it."""
        if mirror.pod().metadata.deletion_grace_period_seconds == 0:
            return
        try:
            await self._client.request(mirror.build_delete_request())
        except StatusError as error:
            if error.code != 404:
                raise
            self._forget_mirror(mirror)

    async def _update_mirror_status(self, mirror: PodState, static: PodState) -> None:
        if static.observed.stop_by is not None:
            return
        # Starting from the mirror's status keeps its timestamps and the conditions that other components set.
        mirror_pod = mirror.pod()
        metadata = replace(static.pod().metadata, generation=mirror_pod.metadata.generation)
        pod = replace(static.pod(), metadata=metadata, status=mirror_pod.status)
        if static.title not in self._restored:
            self._restored.add(static.title)
            restore_probe_results(pod, static.observed, self._clock.time())
        status = build_pod_status(pod, static.observed, self._host, self._clock.time())
        status["qosClass"] = (
            mirror_pod.status.get("qosClass") or status["qosClass"]
        )  # Admission may add resource requests.
        update = mirror.build_status_update(status)
        if update is None:
            return
        try:
            response = await self._client.request(build_status_request(mirror, update))
        except StatusError as error:
            if error.code == 404:
                self._forget_mirror(mirror)
            elif error.code == 422 and "containerStatuses" in mirror_pod.status:
                # The mirror's status is from an earlier run, and the API server does not let those containers run
                # again.
                await self._delete_mirror(mirror)
            else:
                raise
        else:
            mirror.record_status_write(update.status, response.revision)

    def _forget_mirror(self, mirror: PodState) -> None:
        if self._mirror_pods.get(mirror.title) is mirror:
            self.on_pod_deleted(mirror.title)


def _static_pod_uid(mirror: PodState) -> str:
    """The uid of the static pod that this mirror pod represents."""
    return (mirror.pod().metadata.annotations or {})[CONFIG_MIRROR]


def _is_stale(mirror: PodState, static: PodState) -> bool:
    """Whether the mirror must be created again. A final phase never changes, but a static pod runs again after a
    reboot."""
    mirror_pod = mirror.pod()
    return (
        mirror_pod.deleting
        or _static_pod_uid(mirror) != static.uid
        or (is_terminal(mirror_pod) and not is_terminal(static.pod()))
    )
