"""The section ``kubelet`` of the configuration file, and what nodes make of it."""

import asyncio
from pathlib import Path

import pytest

from orchestrator.client.kinds import NODES, PODS
from orchestrator.cluster.config import ClusterConfig, load
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.kubelet_settings import read_node_settings
from orchestrator.cluster.runtime import ClusterRuntime

THREE_NODES_CONFIG = """
nodes: 3
runtime: simulated
kubelet:
  labels: {rack: a, disk: hdd}
  cpu: 2
  memory: 4Gi
  systemReserved: {cpu: 100m, memory: 512Mi}
  nodes:
    node-2:
      labels: {disk: ssd}
      registerWithTaints: [{key: db, effect: NoSchedule}]
      cpu: 1500m
      maxPods: 7
      kubeReserved: {cpu: 400m}
      evictionHard: {memory.available: 25%}
      allowedUnsafeSysctls: [net.core.*]
"""


def load_config_text(folder: Path, text: str) -> ClusterConfig:
    (folder / "podium.yaml").write_text(text)
    return load(folder / "podium.yaml", ClusterConfig())


@pytest.mark.slow
async def test_nodes_have_the_settings_of_all_and_their_own(tmp_path: Path) -> None:
    async with ClusterRuntime(load_config_text(tmp_path, THREE_NODES_CONFIG), seed=1) as cluster:
        await asyncio.sleep(2)
        for node in ("node-1", "node-2"):
            spec = {"nodeName": node, "containers": [{"name": "app", "image": "web"}]}
            spec["securityContext"] = {"sysctls": [{"name": "net.core.somaxconn", "value": "1024"}]}
            pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": node}, "spec": spec}
            await cluster.client.create(PODS, pod, "default")
        await asyncio.sleep(2)
        first, second, _ = (await cluster.client.list(NODES)).objects()
        pods = (await cluster.client.list(PODS)).objects()
    assert {"rack": "a", "disk": "hdd"}.items() <= first["metadata"]["labels"].items()
    assert {"rack": "a", "disk": "ssd"}.items() <= second["metadata"]["labels"].items()
    assert (first["spec"].get("taints"), second["spec"]["taints"]) == (None, [{"key": "db", "effect": "NoSchedule"}])
    assert {"cpu": "2", "memory": "4Gi", "pods": "110"}.items() <= first["status"]["capacity"].items()
    assert {"cpu": "1900m", "memory": "3484Mi"}.items() <= first["status"]["allocatable"].items()
    assert {"cpu": "1", "memory": "2560Mi", "pods": "7"}.items() <= second["status"]["allocatable"].items()
    assert [pod["status"].get("reason") for pod in pods] == ["SysctlForbidden", None]


def test_a_relative_path_begins_at_the_file(tmp_path: Path) -> None:
    section = load_config_text(tmp_path, "kubelet: {staticPodPath: all, nodes: {b: {staticPodPath: ''}, c: }}").kubelet
    assert [read_node_settings(section, name).static_pod_path for name in "abc"] == [
        f"{tmp_path}/all",
        "",
        f"{tmp_path}/all",
    ]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("maxPod: 3", "kubelet.maxPod: no such setting"),
        ("nodes: [a]", "kubelet.nodes: .*expected a mapping"),
        ("nodes: {a: {maxPods: -1}}", "kubelet.nodes.a.maxPods: expected a whole number"),
        ("memory: 4 GB", "memory: expected a quantity"),
        ("cpu: 0", "cpu: expected more than"),
        ("cpu: 1, nodes: {a: {kubeReserved: {cpu: 1}}}", "kubelet.nodes.a.cpu: expected more than"),
        ("labels: {gpu: true}", "found True: put it in quotes"),
        ("labels: {'a b': c}", "labels: a b=c"),
        ("labels: {node-role.kubernetes.io/db: ''}", "kubectl label node"),
        ("registerWithTaints: [{key: a}]", "expected an effect"),
        ("registerWithTaints: ['a:NoSchedule']", "expected a mapping"),
        ("evictionHard: {memory: 1Gi}", "expected keys among memory.available"),
        ("evictionHard: {pid.available: 120%}", "expected 0% to 100%"),
        ("evictionSoft: {pid.available: 10%}", "expected a duration for pid.available"),
        ("evictionSoftGracePeriod: {pid: 1m}", "expected keys among memory.available"),
        ("allowedUnsafeSysctls: [vm.swappiness]", "each pod has for itself"),
        ("imageGCLowThresholdPercent: 90", "at most the high one, 85"),
        ("memory: 4", "an amount with a unit, such as 4Gi, found 4 bytes"),
        ("crashLoopBackOff: {maxContainerRestartPeriod: 6m}", "from 1s to 5m"),
        ("imageMaximumGCAge: 1m", "more than imageMinimumGCAge"),
        ("shutdownGracePeriod: 30", "expected a duration"),
        ("shutdownGracePeriod: 1h", "at most 600s"),
        ("shutdownGracePeriodCriticalPods: 5s", "at most shutdownGracePeriod"),
        ("shutdownGracePeriod: 5s, shutdownGracePeriodByPodPriority: [{shutdownGracePeriodSeconds: 1}]", "beside it"),
    ],
)
def test_a_wrong_setting_is_named(tmp_path: Path, text: str, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        load_config_text(tmp_path, f"kubelet: {{{text}}}")


@pytest.mark.slow
async def test_a_node_limits_the_delay_between_restarts() -> None:
    kubelet = {"nodes": {"node-2": {"crashLoopBackOff": {"maxContainerRestartPeriod": "4s"}}}}
    config = ClusterConfig(nodes=2, runtime="simulated", behaviours=[{"image": "*", "runSeconds": 1}], kubelet=kubelet)
    async with ClusterRuntime(config, seed=1) as cluster:
        await asyncio.sleep(2)
        for node in ("node-1", "node-2"):
            spec = {"nodeName": node, "containers": [{"name": "app", "image": "app"}]}
            pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": node}, "spec": spec}
            await cluster.client.create(PODS, pod, "default")
        await asyncio.sleep(60)
        pods = [await cluster.client.get(PODS, node, "default") for node in ("node-1", "node-2")]
    cluster.node_factory.simulation.world.close()
    default_restarts, limited_restarts = (pod["status"]["containerStatuses"][0]["restartCount"] for pod in pods)
    assert default_restarts == 3
    assert 9 <= limited_restarts <= 13


def test_only_nodes_that_ask_for_it_serve_the_logs_of_their_machine() -> None:
    section = {"enableSystemLogQuery": True, "nodes": {"node-2": {"enableSystemLogHandler": True}}}
    assert read_node_settings(section, "node-1").system_log_directory == ""
    settings = read_node_settings(section, "node-2")
    assert (settings.system_log_directory, settings.system_log_query) == ("/var/log", True)


def test_the_rotation_of_logs_is_read_within_its_limits():
    rotation = read_node_settings({"containerLogMaxSize": "1Ki", "containerLogMaxFiles": 100}).log_rotation
    assert (rotation.max_bytes, rotation.max_files) == (1024, 100)
    for name, value in (("Size", "10m"), ("Size", 1023), ("Files", 1), ("Files", 101)):
        with pytest.raises(ConfigError, match=f"containerLogMax{name}"):
            read_node_settings({f"containerLogMax{name}": value})
