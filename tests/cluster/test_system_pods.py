"""The stand-ins of kube-system follow the state of their components."""

from contextlib import asynccontextmanager
from functools import partial

from orchestrator.client.kinds import DEPLOYMENTS, PODS, SERVICES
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


@asynccontextmanager
async def start_stand_ins():
    async with ClusterRuntime(ClusterConfig(runtime="simulated")) as cluster:
        await cluster.system.clock.sleep(5)
        await system_pods.create_workloads(cluster.client, ["node-1"], is_real=True)
        await cluster.start_stand_in_monitor()
        yield cluster


async def test_coredns_inherits_no_field_of_its_stand_in():
    async with start_stand_ins() as cluster:
        change = {"spec": {"template": {"spec": {"containers": [{"name": "coredns", "image": "coredns:1"}]}}}}
        await cluster.client.patch(DEPLOYMENTS, "coredns", "kube-system", change)
        await cluster.system.clock.sleep(30)
        deployment = await cluster.client.get(DEPLOYMENTS, "coredns", "kube-system")
        assert not {"hostNetwork", "automountServiceAccountToken"} & deployment["spec"]["template"]["spec"].keys()
        assert deployment["status"]["readyReplicas"] == 2


async def test_the_stand_in_of_coredns_stays_away_while_the_service_selects_pods():
    async with start_stand_ins() as cluster:
        spec = {"selector": {"k8s-app": "kube-dns"}, "ports": [{"port": 53}]}
        await cluster.client.create(SERVICES, {"metadata": {"name": "kube-dns"}, "spec": spec}, "kube-system")
        await cluster.system.clock.sleep(5)
        await system_pods.create_workloads(cluster.client, ["node-1"], is_real=True)
        assert not (await cluster.client.list(DEPLOYMENTS, "kube-system")).items


async def test_a_stand_in_shows_the_current_settings():
    async with start_stand_ins() as cluster:
        config = ClusterConfig(apiserver={"anonymous-auth": False})
        await system_pods.create_workloads(cluster.client, ["node-1"], is_real=True, config=config)
        [container] = (await cluster.client.get(PODS, "kube-apiserver-node-1", "kube-system"))["spec"]["containers"]
        assert container["args"] == ["--anonymous-auth=false", "--service-cluster-ip-range=10.96.0.0/12"]
