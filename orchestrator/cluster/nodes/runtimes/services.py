"""What the factories of all runtimes take and return."""

from collections.abc import Callable
from typing import NamedTuple

from orchestrator.client.recorder import EventRecorder
from orchestrator.kubelet.kubelet import Kubelet
from orchestrator.kubelet.node.heartbeats import HeartbeatScheduler
from orchestrator.kubelet.node.registrations import RegistrationLimiter

KubeletFactory = Callable[[], Kubelet]


class KubeletServices(NamedTuple):
    """What a kubelet needs with every runtime, in the order of its arguments."""

    recorder: EventRecorder
    registrations: RegistrationLimiter
    heartbeats: HeartbeatScheduler
