"""The stand-ins of kube-system follow the state of their components."""

from functools import partial

from orchestrator.client.kinds import PODS
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.nodes import system_pods
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.cluster.specs import build_component_spec


async def list_ready_components(cluster):
    await cluster.system.clock.sleep(30)
    return {
        pod["metadata"]["labels"][system_pods.STAND_IN_LABEL]
        for pod in (await cluster.client.list(PODS, "kube-system")).objects()
        if any((item["type"], item["status"]) == ("Ready", "True") for item in pod["status"]["conditions"])
    }


async def test_a_stand_in_is_ready_only_while_its_component_runs():
    async with ClusterRuntime(ClusterConfig(runtime="simulated")) as cluster:
        assert await list_ready_components(cluster) == set()
        await system_pods.create_workloads(cluster.client, ["node-1"], is_real=True)
        monitor = partial(system_pods.StandInMonitor, cluster.client, cluster.informers, lambda: "")
        await cluster.system.spawn(build_component_spec(monitor, "stand-ins"))
        # A simulated cluster has neither DNS nor a proxy.
        assert await list_ready_components(cluster) == set(system_pods.CONTROL_PLANE)
        await cluster.system.stop_actor(cluster.system.ref("control-plane/scheduler"))
        assert await list_ready_components(cluster) == set(system_pods.CONTROL_PLANE) - {"kube-scheduler"}
