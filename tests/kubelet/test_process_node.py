"""A node with real processes: kubelet, volumes, environment and probes together."""

import asyncio
import os
import shutil
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from actors import LoopClock, System
from orchestrator.client.client import Client
from orchestrator.client.kinds import CONFIGMAPS, PODS, SECRETS
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import Identity
from orchestrator.client.recorder import EventRecorder
from orchestrator.kubelet import kubelet
from orchestrator.kubelet.container_config.builder import ConfigBuilder
from orchestrator.kubelet.kubelet import Kubelet
from orchestrator.kubelet.node.heartbeats import HeartbeatScheduler
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.node.registrations import RegistrationLimiter
from orchestrator.kubelet.probes.network_prober import NetworkProber
from orchestrator.kubelet.runtime.process.images import ImagePrograms
from orchestrator.kubelet.runtime.process.network import LoopbackNetwork
from orchestrator.kubelet.runtime.process.runtime import ProcessRuntime
from orchestrator.kubelet.runtime.runtime import LogOptions
from orchestrator.kubelet.volumes.host_volume_manager import HostVolumeManager
from orchestrator.kubelet.volumes.local import LocalVolumeDirectories
from orchestrator.kubelet.volumes.sources import VolumeSources
from orchestrator.kubelet.volumes.volumes import PodVolumes
from tests.client.fake import FakeApi
from tests.kubelet.pod_builders import container, manifest
from tests.support.polling import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

Node = tuple[Client, ProcessRuntime]


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Node]:
    async with System() as system:
        api = await system.spawn(FakeApi, name="api")
        client = Client(MailboxTransport(api, Identity("system:node:node-1")))
        runtime = ProcessRuntime(tmp_path / "pods", ImagePrograms(), LoopbackNetwork(os.getpid()))
        sources = VolumeSources(client, LoopClock())
        config = NodeConfig("node-1")
        volumes = PodVolumes(
            tmp_path / "volumes", sources, local=LocalVolumeDirectories(tmp_path / "claims", ["node-1"])
        )
        volume_manager = HostVolumeManager(
            volumes, sources, ConfigBuilder(config, await runtime.machine(), volumes, sources)
        )
        prober = NetworkProber(runtime, config.address)
        shared = (EventRecorder(None), RegistrationLimiter(), HeartbeatScheduler(LoopClock()))
        await system.spawn(Kubelet, client, config, runtime, prober, volume_manager, *shared, name="kubelet")
        yield client, runtime
        await system.stop_actor(system.ref("kubelet"))  # it would start the pods again
        for pod in await runtime.pods():
            await runtime.remove_pod(pod.uid)


def use_podium_root(pod):
    pod["metadata"]["annotations"] = {"podium.dev/uses-podium-root": "true"}
    return pod


async def wait_for_phase(client: Client, phase: str, *, ready: bool = False, name: str = "web") -> dict[str, Any]:
    async def read_matching_status() -> dict[str, Any] | None:
        status: dict[str, Any] = (await client.get(PODS, name, "default"))["status"]
        conditions = {condition["type"]: condition["status"] for condition in status.get("conditions", ())}
        return status if status.get("phase") == phase and (not ready or conditions["Ready"] == "True") else None

    return await wait_until(read_matching_status, timeout_seconds=15, description=f"pod {name} is {phase}")


async def test_the_demo_becomes_ready_by_its_http_probe(node: Node) -> None:
    client, _ = node
    probe = {"httpGet": {"path": "/readyz", "port": 8080}, "periodSeconds": 1}
    await client.create(PODS, manifest(container(image="podium/web:1", readinessProbe=probe)))
    status = await wait_for_phase(client, "Running", ready=True)
    assert status["podIP"].startswith("127.")
    assert status["containerStatuses"][0]["containerID"].startswith("process://")


async def test_environment_and_files_come_from_config_maps_and_secrets(node: Node) -> None:
    client, runtime = node
    await client.create(CONFIGMAPS, {"metadata": {"name": "c", "namespace": "default"}, "data": {"color": "red"}})
    await client.create(SECRETS, {"metadata": {"name": "s", "namespace": "default"}, "data": {"key": "aGlkZGVu"}})
    script = "echo $COLOR $NAME $GREETING; cat etc/secret/key"
    app = container(
        image="podium/sh",
        command=["sh", "-c", script],
        env=[
            {"name": "COLOR", "valueFrom": {"configMapKeyRef": {"name": "c", "key": "color"}}},
            {"name": "NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
            {"name": "GREETING", "value": "hello-$(NAME)"},
        ],
        volumeMounts=[{"name": "secret", "mountPath": "/etc/secret"}],
    )
    volumes = [{"name": "secret", "secret": {"secretName": "s"}}]
    await client.create(PODS, use_podium_root(manifest(app, volumes=volumes, restartPolicy="Never")))
    await wait_for_phase(client, "Succeeded")
    [pod] = await runtime.pods()
    text = b"".join([chunk async for chunk in runtime.logs(pod.containers[0].id, LogOptions())])
    assert text == b"red web hello-web\nhidden"


async def test_a_container_waits_for_a_missing_config_map(node: Node) -> None:
    client, _ = node
    app = container(image="podium/sh", command=["sh", "-c", "exit 0"], envFrom=[{"configMapRef": {"name": "c"}}])
    await client.create(PODS, manifest(app, restartPolicy="Never"))
    async with asyncio.timeout(10):
        while True:
            status = (await client.get(PODS, "web", "default"))["status"]
            state = (status.get("containerStatuses") or [{}])[0].get("state", {})
            if state.get("waiting", {}).get("reason") == "CreateContainerConfigError":
                break
            await asyncio.sleep(0.02)
    assert state["waiting"]["message"] == 'configmap "c" not found'
    await client.create(CONFIGMAPS, {"metadata": {"name": "c", "namespace": "default"}, "data": {}})
    await wait_for_phase(client, "Succeeded")


@pytest.mark.parametrize("field", ["workingDir", "terminationMessagePath"])
async def test_a_path_with_a_nul_character_fails_its_container(node: Node, field: str) -> None:
    client, _ = node
    await client.create(PODS, manifest(container(image="podium/sh", **{field: "/a\0b"})))

    async def read_message() -> str | None:
        statuses = (await client.get(PODS, "web", "default"))["status"].get("containerStatuses")
        return statuses and statuses[0]["state"]["waiting"].get("message")

    assert await wait_until(read_message, timeout_seconds=60) == f"{field} contains a NUL character"


@pytest.fixture
def quick_housekeeping(monkeypatch) -> None:
    monkeypatch.setattr(kubelet, "REFRESH_SECONDS", 0.05)


async def test_volumes_that_could_not_be_removed_are_removed_later(
    quick_housekeeping, node: Node, tmp_path: Path, monkeypatch
) -> None:
    client, _ = node
    refusals, remove_tree = [], shutil.rmtree

    def refuse_volumes(folder, *arguments, **options):
        if folder.parent != tmp_path / "volumes":
            return remove_tree(folder, *arguments, **options)
        refusals.append(folder)
        raise PermissionError("not now")

    app = container(image="podium/sh", command=["true"], volumeMounts=[{"name": "data", "mountPath": "/data"}])
    await client.create(
        PODS, use_podium_root(manifest(app, volumes=[{"name": "data", "emptyDir": {}}], restartPolicy="Never"))
    )
    await wait_for_phase(client, "Succeeded")
    with monkeypatch.context() as patch:
        patch.setattr(shutil, "rmtree", refuse_volumes)
        await client.delete(PODS, "web", "default")
        await wait_until(lambda: len(refusals) >= 5)
    await wait_until(lambda: not refusals[0].exists())
