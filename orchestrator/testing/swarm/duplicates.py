"""Checks while the cluster runs that nothing exists twice: a StatefulSet's pod on two nodes, or an elected leader."""

from collections.abc import Iterator, Mapping

from orchestrator.kubelet.runtime.runtime import RunState
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.testing.swarm.cluster import SwarmCluster


def check_single_leader(cluster: SwarmCluster) -> Iterator[str]:
    """A message for each part of the control plane that runs at more than one member."""
    for part in ("controllers", "scheduler"):
        leaders = cluster.leaders(part)
        if len(leaders) > 1:
            yield f"two leaders: the {part} work at members {' and '.join(map(str, leaders))}"


def check_duplicate_pods(nodes: Mapping[str, SimulatedRuntime], prefix: str = "statefulset-") -> Iterator[str]:
    """A message for each pod name whose containers run on more than one node."""
    nodes_by_pod: dict[str, list[str]] = {}
    for node, runtime in nodes.items():
        for pod in runtime.pods_nowait():
            running = any(container.state is RunState.RUNNING for container in pod.containers)
            if running and pod.name.startswith(prefix):
                nodes_by_pod.setdefault(f"{pod.namespace}/{pod.name}", []).append(node)
    for name, pod_nodes in nodes_by_pod.items():
        if len(pod_nodes) > 1:
            yield f"two containers for one name: {name} runs on {' and '.join(pod_nodes)}"
