"""Keeps a record for each pod of the node's manifests, so that the kubelet runs it like any other.

The uid of a static pod is a hash of its manifest. So a changed manifest is another pod, which starts once the one
before it has ended, and a restarted kubelet finds the containers of an unchanged one.
"""

from collections.abc import Callable

from actors import Clock, Context
from actors.log import Log
from orchestrator.apimachinery.encoded import Object, decode_part, encode, encode_part
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.admission import host_ports
from orchestrator.kubelet.dispatcher import Dispatcher
from orchestrator.kubelet.messages import ManifestsChanged
from orchestrator.kubelet.pods.pod import CONFIG_SEEN, is_static_uid
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.static.manifests import ManifestReader
from orchestrator.kubelet.static.mirrors import MirrorPodManager
from orchestrator.kubelet.status.pod_status import HostInfo, build_pod_status

SCAN_SECONDS = 1.0
"""Interval for reading the manifests."""

MANIFEST_READING = BackgroundWork(
    "static-pods", "a manifest of a static pod is ignored", "correct or remove the file", min_seconds=0
)

log = Log(name="orchestrator.kubelet")


class StaticPodState(PodState):
    """The record of a static pod. Its object is not in the API server, so its revision counts local changes."""

    __slots__ = ()

    static = True


class StaticPodManager:
    """Tracks the static pods of a node, as a part of the kubelet's actor. ``warn`` records an Event of the Node, by
    reason and message."""

    def __init__(
        self,
        context: Context,
        mirrors: MirrorPodManager,
        host: HostInfo,
        clock: Clock,
        warn: Callable[[str, str], None],
    ) -> None:
        self._context = context
        self._host = host
        self._clock = clock
        self._warn = warn
        self._wanted: dict[str, Object] = {}
        self._errors: frozenset[str] = frozenset()
        self._pod_states: dict[str, PodState] = {}
        """The records of the static pods, by namespace and name."""
        self.mirrors = mirrors

    async def start(self, manifests: ManifestReader, dispatcher: Dispatcher) -> None:
        """Read the manifests now, and then every ``SCAN_SECONDS``."""
        await self._scan_manifests(manifests, dispatcher)
        self._context.task(self._scan_periodically(manifests, dispatcher), "static pods")

    def is_outdated(self, uid: str) -> bool:
        """Whether this pod of the runtime is a static one that no manifest has."""
        return is_static_uid(uid) and uid not in self._wanted

    async def _scan_periodically(self, manifests: ManifestReader, dispatcher: Dispatcher) -> None:
        while True:
            await self._clock.sleep(SCAN_SECONDS)
            if await self._scan_manifests(manifests, dispatcher):
                self._context.ref.tell_nowait(ManifestsChanged())

    async def _scan_manifests(self, manifests: ManifestReader, dispatcher: Dispatcher) -> bool:
        """Read the manifests and return whether the set of pods changed."""
        scan = await dispatcher.read_files(manifests.read)
        for error in sorted(scan.errors - self._errors):
            log.warning("a manifest of a static pod is ignored", reason=error)
            self._warn("InvalidStaticPod", error)
        for error in sorted(self._errors - scan.errors):
            self.mirrors.report_correction(error)
        if scan.errors:
            MANIFEST_READING.report_failure("; ".join(sorted(scan.errors)), subject=manifests.node)
        else:
            MANIFEST_READING.report_success(subject=manifests.node)
        changed = scan.pods.keys() != self._wanted.keys()
        self._wanted, self._errors = scan.pods, scan.errors
        return changed

    def apply_changes(self) -> tuple[list[PodState], list[PodState]]:
        """The records of new pods, and those of pods that have to end now."""
        now = self._clock.time()
        ending = [
            existing
            for existing in self._pod_states.values()
            if existing.uid not in self._wanted and not existing.pod().deleting
        ]
        for pod_state in ending:
            metadata = decode_part(pod_state.metadata) | {"deletionTimestamp": rfc3339(now)}
            pod_state.update_object(encode_part(metadata), pod_state.status, pod_state.rest, pod_state.revision + 1)
        # A new pod waits while a terminating static pod holds one of its host ports, or it would be rejected.
        occupied_ports = {
            port[:2]
            for existing in self._pod_states.values()
            if existing.pod().deleting
            for port in host_ports(existing.pod())
        }
        new: list[PodState] = []
        for pod_state in (_new_static_state(pod, now) for pod in self._wanted.values()):
            if pod_state.title not in self._pod_states and occupied_ports.isdisjoint(
                port[:2] for port in host_ports(pod_state.pod())
            ):
                self._pod_states[pod_state.title] = pod_state
                self.mirrors.add_static_pod(pod_state)
                new.append(pod_state)
        return new, ending

    def store_status(self, pod_state: PodState) -> None:
        """Store a static pod's status locally, as the API server would. Drop a finished pod so its successor starts."""
        if pod_state.finished:
            if self._pod_states.get(pod_state.title) is pod_state:
                del self._pod_states[pod_state.title]
                self.mirrors.remove_static_pod(pod_state)
                self._context.ref.tell_nowait(ManifestsChanged())
        elif pod_state.observed.stop_by is None or pod_state.observed.containers:
            update = pod_state.build_status_update(
                build_pod_status(pod_state.pod(), pod_state.observed, self._host, self._clock.time())
            )
            if update is not None:
                pod_state.record_status_write(update.status, pod_state.revision + 1)
            self.mirrors.publish_status(pod_state)


def _new_static_state(pod: Object, now: float) -> PodState:
    annotations = pod["metadata"]["annotations"] | {CONFIG_SEEN: rfc3339(now)}
    parts = encode(pod | {"metadata": pod["metadata"] | {"annotations": annotations}})
    return StaticPodState(parts.metadata, parts.status, parts.rest, 0, now)
