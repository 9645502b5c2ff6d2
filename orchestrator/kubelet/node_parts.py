"""What a kubelet passes to the objects that work for it."""

from collections.abc import Callable
from typing import NamedTuple

from actors import Clock, Context
from orchestrator.client.client import Client
from orchestrator.client.recorder import EventRecorder
from orchestrator.kubelet.dispatcher import Dispatcher
from orchestrator.kubelet.garbage.collector import ImageCollector
from orchestrator.kubelet.garbage.orphans import OrphanRemover
from orchestrator.kubelet.node.heartbeats import HeartbeatScheduler
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.node.reporter import NodeReporter
from orchestrator.kubelet.pods.archive import ContainerArchive
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.probes.prober import Prober
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.volumes.volume_manager import VolumeManager


class NodeParts(NamedTuple):
    """The parts that a kubelet has even without pods."""

    context: Context
    client: Client
    config: NodeConfig
    runtime: Runtime
    prober: Prober
    volume_manager: VolumeManager
    recorder: EventRecorder
    heartbeats: HeartbeatScheduler
    node: NodeReporter
    dispatcher: Dispatcher
    orphans: OrphanRemover
    images: ImageCollector | None
    archive: ContainerArchive | None
    pod_states: dict[str, PodState]
    request_sync: Callable[[str], None]
    clock: Clock | None
    """None if the node uses the clock of the actor system."""
