"""Records Events about pods, with the reasons and messages of Kubernetes. They never contain secrets."""

from orchestrator.client.recorder import NORMAL, WARNING, EventRecorder, InvolvedObject
from orchestrator.kubelet.pods.observed import TerminationVerdict
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.pods.state import PodState


class PodEventReporter:
    """Records Events about pods. Normal Events can be disabled, because a simulated fleet would write three for each
    pod."""

    __slots__ = ("_normal", "_recorder")

    def __init__(self, recorder: EventRecorder, *, normal: bool) -> None:
        self._recorder = recorder
        self._normal = normal

    @property
    def is_detailed(self) -> bool:
        """False if the setting ``normalEvents`` is off. The node then reports only what is needed."""
        return self._normal

    def normal(self, pod_state: PodState, reason: str, message: str, container: str = "") -> None:
        if self._normal:
            self._recorder.event(_involved_object(pod_state, container), NORMAL, reason, message)

    def warning(self, pod_state: PodState, reason: str, message: str, container: str = "") -> None:
        self._recorder.event(_involved_object(pod_state, container), WARNING, reason, message)

    def report_verdict(self, pod_state: PodState, verdict: TerminationVerdict) -> None:
        about = _involved_object(pod_state, "")
        self._recorder.event(about, WARNING, verdict.reason, verdict.message, annotations=verdict.annotations)


def _involved_object(pod_state: PodState, container: str) -> InvolvedObject:
    path = f"spec.{_find_container_field(pod_state.pod(), container)}{{{container}}}" if container else ""
    return InvolvedObject("v1", "Pod", pod_state.namespace, pod_state.name, pod_state.uid, pod_state.revision, path)


def _find_container_field(pod: Pod, name: str) -> str:
    for container in pod.init_containers():
        if container.name == name:
            return "initContainers"
    for container in pod.ephemeral_containers():
        if container.name == name:
            return "ephemeralContainers"
    return "containers"
