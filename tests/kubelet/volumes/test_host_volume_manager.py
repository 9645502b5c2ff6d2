"""The volumes of real containers, from the start of their node to the end of their pod."""

import os

import pytest

from orchestrator.api.features.declared import MEMORY_VOLUME_RESIZE
from orchestrator.client.kinds import PERSISTENTVOLUMECLAIMS
from orchestrator.kubelet.container_config.builder import ConfigBuilder
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.runtime.runtime import Logins
from orchestrator.kubelet.runtime.simulated_world import DEFAULT_MACHINE
from orchestrator.kubelet.volumes.host_volume_manager import HostVolumeManager
from orchestrator.kubelet.volumes.memory import is_in_memory
from orchestrator.kubelet.volumes.mounts import VolumeMounter
from tests.kubelet.pod_builders import UID, build_pod_state, container, manifest, observed, pod
from tests.kubelet.volumes.harness import CLAIM, PLACEMENT

pytestmark = pytest.mark.real_loop
EMPTY_DIR, SECRET = {"name": "tmp", "emptyDir": {}}, {"name": "keys", "secret": {"secretName": "s", "optional": True}}


class Part:
    """Stands for the CSI drivers, the device plugins or the log publisher, and records the names of its calls."""

    def __init__(self, **attributes):
        vars(self).update(attributes, calls=[])

    def __getattr__(self, name):
        async def record_call(*arguments):
            self.calls.append(name)

        return record_call


def create_manager(node, devices=None, **options):
    node.configure(**options)
    config = NodeConfig("node-1", declared_features=(MEMORY_VOLUME_RESIZE,))
    builder = ConfigBuilder(config, DEFAULT_MACHINE, node.volumes, node.sources, devices=devices)
    return HostVolumeManager(node.volumes, node.sources, builder)


async def prepare_pod(manager, *volumes):
    mounts = [{"name": volume["name"], "mountPath": f"/{volume['name']}"} for volume in volumes]
    pod_state = build_pod_state(manifest(container(volumeMounts=mounts), volumes=volumes), observed())
    await manager.prepare_volumes(pod_state.pod(), pod_state.object())
    return pod_state


@pytest.mark.parametrize(("has_mounts", "has_csi"), [(False, False), (True, False), (True, True)])
async def test_the_parts_that_a_node_has_are_opened_released_and_closed(node, tmp_path, has_mounts, has_csi):
    csi, logs, devices = Part(), Part(), Part()
    mounts = VolumeMounter(KubeletRoot(tmp_path), node.sources, csi if has_csi else None)
    manager = create_manager(node, devices, logs=logs, mounts=mounts if has_mounts else None)
    await manager.open()
    await manager.release(UID)
    await manager.close()
    assert (logs.calls, devices.calls) == (["open", "close"], ["release"])
    assert csi.calls == (["open", "release", "close"] if has_csi else [])


@pytest.mark.parametrize(
    ("path", "real", "calls"),
    [
        ("/var/log/pods", "logs/pods", ["add_reader"]),
        ("/var/lib/kubelet/device-plugins", "plugins", []),
        ("x", "x", []),
    ],
)
async def test_each_node_has_its_own_logs_and_device_plugins(node, tmp_path, path, real, calls):
    node.configure(logs=(logs := Part(root=tmp_path / "logs")), plugins=tmp_path / "plugins")
    await node.prepare({"name": "host", "hostPath": {"path": str(tmp_path / path)}})
    assert (await node.find_path("host"), logs.calls) == (tmp_path / real, calls)


async def test_an_ended_pod_loses_its_secrets_and_keeps_its_other_volumes(node, tmp_path):
    manager = create_manager(node)
    await manager.remove_secrets(await prepare_pod(manager, EMPTY_DIR, SECRET))
    assert os.listdir(tmp_path / "volumes" / UID / "volumes") == ["tmp"]
    (tmp_path / "volumes/file").touch()
    assert await manager.list_pod_uids() == [UID]


@pytest.mark.parametrize(
    ("is_shared", "on_disk", "in_memory"), [(True, False, ["keys"]), (False, False, []), (True, True, [])]
)
async def test_secrets_are_in_memory_if_the_containers_can_see_them_there(
    node, tmp_path, monkeypatch, is_shared, on_disk, in_memory
):
    async def shares_memory():
        return is_shared

    monkeypatch.setattr("orchestrator.kubelet.volumes.secret.LOGIND_STATE", tmp_path / "no-logind")
    node.configure(shares_memory=shares_memory)
    try:
        await node.volumes.prepare(pod(), {"volumes": [EMPTY_DIR, SECRET]}, PLACEMENT, secrets_on_disk=on_disk)
        assert [path.name for path in (tmp_path / "volumes" / UID).glob("*/*") if is_in_memory(path)] == in_memory
    finally:
        await node.volumes.remove_pod_volumes(UID)


async def test_a_volume_in_memory_is_resized_and_uses_no_disk(node, tmp_path):
    manager, folder = create_manager(node), tmp_path / "volumes" / UID / "volumes/tmp"
    pod_state = await prepare_pod(manager, {"name": "tmp", "emptyDir": {"medium": "Memory", "sizeLimit": "64Ki"}})
    try:
        await manager.resize_memory_volume(pod_state.pod(), "tmp", 2**18)
        (folder / "file").write_bytes(bytes(2**17))
        assert await manager.local_bytes(UID) == 0
    finally:
        await manager.remove_volumes(UID)


async def test_only_the_claims_of_a_prepared_pod_are_measured(node, tmp_path):
    await node.claim(spec={"local": {"path": str(tmp_path)}})
    [claim] = await node.objects(PERSISTENTVOLUMECLAIMS)
    await node.client.create(PERSISTENTVOLUMECLAIMS, claim | {"metadata": {"name": "web-own", "namespace": "default"}})
    manager = create_manager(node)
    pod_state = await prepare_pod(manager, EMPTY_DIR, CLAIM, {"name": "own", "ephemeral": {}})
    assert [usage.claim for usage in await manager.claim_usages(pod_state)] == ["c", "web-own"]
    pod_state.observed.volumes_ready = False
    assert await manager.claim_usages(pod_state) == []


async def test_a_missing_pull_secret_is_named(node, tmp_path, monkeypatch):
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    find_logins = create_manager(node).login_finder(build_pod_state(manifest(imagePullSecrets=[{"name": "none"}])))
    assert await find_logins("registry.test/web") == Logins((), ('image pull secret "none" not found',), ())
