"""The messages of a kubelet, apart from the frames of its watch."""

import msgspec

from actors import Ask, Tell
from orchestrator.client.nodes.requests import NodeRequest


class Register(Tell, wire_name="orchestrator.kubelet.messages.Register"):
    """Register the node. Sent again after a failure."""


class Heartbeat(Tell, wire_name="orchestrator.kubelet.messages.Heartbeat"):
    """Renew the lease. Every ``STATUS_HEARTBEATS``th one also writes the node's status."""


class HeartbeatFinished(Tell, wire_name="orchestrator.kubelet.messages.Beaten"):
    """A heartbeat that ran in a task has ended. ``regained``: the API server answers again after an outage."""

    regained: bool


class CheckWatch(Tell, wire_name="orchestrator.kubelet.messages.CheckWatch"):
    """Replace the watch of the node's pods if it has been silent for too long."""


class FindOrphans(Tell, wire_name="orchestrator.kubelet.messages.FindOrphans"):
    """Remove pods from the runtime that the API server does not have. Sent again after a failure."""


class Refresh(Tell, wire_name="orchestrator.kubelet.messages.Refresh"):
    """Update the files of volumes, evict pods and collect garbage."""


class ManifestsChanged(Tell, wire_name="orchestrator.kubelet.messages.ManifestsChanged"):
    """Static pods may have to start or end."""


class PodChanged(Tell, wire_name="orchestrator.kubelet.messages.PodChanged"):
    """The state of this pod changed on the node, so it may need work."""

    uid: str


class Wake(Tell, wire_name="orchestrator.kubelet.messages.Wake"):
    """The earliest wake-up time of a pod has come."""


class StopPods(Ask[list[str]], wire_name="orchestrator.kubelet.messages.StopPods"):
    """Stop all pods in at most ``seconds``, because the node stops. Replies at once with the pods that still run.

    It can be repeated, also with less time. The pods stay in the API.
    """

    seconds: float


class ShutDown(Ask[list[str]], wire_name="orchestrator.kubelet.messages.ShutDown"):
    """Take the next step of the node's shutdown. Replies at once with the pods that are still waited for.

    It must be repeated until there are none. The pods fail, so that their controllers replace them.
    """


class DisruptPod(Ask[bool], wire_name="orchestrator.kubelet.messages.DisruptPod"):
    """An injected fault: kill ``container`` as out of memory, or without a container, evict the pod.

    The reply is False if the container does not run, or the pod is already ending.
    """

    uid: str
    container: str = ""


class KubeletStatus(msgspec.Struct, frozen=True):
    node: str
    pods: int
    driving: int
    registered: bool
    reported: bool = True
    """Whether the API server has been told what the kubelet found of each of its pods."""


class Describe(Ask[KubeletStatus], wire_name="orchestrator.kubelet.messages.Describe"):
    """Read the state of the kubelet."""


KubeletRequest = NodeRequest | StopPods | ShutDown | Describe | DisruptPod
"""The requests that other components send to a kubelet."""
KubeletSignal = (
    Register | Heartbeat | HeartbeatFinished | CheckWatch | FindOrphans | Refresh | ManifestsChanged | PodChanged | Wake
)
"""The messages of a kubelet's own timers, tasks and runtime."""
