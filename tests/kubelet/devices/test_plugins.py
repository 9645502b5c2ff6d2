"""Devices of a plugin: how they are offered, handed out, kept and given back."""

import asyncio
import gc
import socket
import tempfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

pytest.importorskip("grpclib")

from grpclib.exceptions import GRPCError

from orchestrator.client.kinds import PODS
from orchestrator.kubelet.devices import connection, plugins
from orchestrator.kubelet.devices.plugins import DevicePlugins
from orchestrator.kubelet.node.objects import NodeConfig, build_node_status
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Device, MachineInfo
from orchestrator.kubelet.volumes.volume_manager import MinimalVolumeManager
from tests.kubelet.devices.plugin import RESOURCE, FakeDevicePlugin
from tests.kubelet.harness import KubeletHarness
from tests.kubelet.lossy_relay import start_lossy_relay
from tests.support.polling import wait_until

pytestmark = pytest.mark.real_loop


@asynccontextmanager
async def start_device_manager(folder: Path) -> AsyncIterator[DevicePlugins]:
    devices = DevicePlugins(folder / "plugins", folder / "devices.json")
    await devices.open()
    try:
        yield devices
    finally:
        await devices.close()


@asynccontextmanager
async def start_plugin(devices: DevicePlugins) -> AsyncIterator[FakeDevicePlugin]:
    """The plugin, after the node has seen its devices."""
    plugin = FakeDevicePlugin(devices.folder)
    await plugin.register()
    await wait_until(lambda: devices.capacity_and_allocatable()[1] == {RESOURCE: "2"})
    try:
        yield plugin
    finally:
        await plugin.close()


async def test_the_node_has_what_the_plugin_lists() -> None:
    with tempfile.TemporaryDirectory() as folder:
        async with start_device_manager(Path(folder)) as devices, start_plugin(devices) as plugin:
            assert devices.capacity_and_allocatable() == ({RESOURCE: "2"}, {RESOURCE: "2"})
            plugin.health["b"] = "Unhealthy"
            plugin.changed.set()
            await wait_until(lambda: devices.capacity_and_allocatable() == ({RESOURCE: "2"}, {RESOURCE: "1"}))


async def test_closing_disconnects_a_plugin_that_has_kept_its_connection() -> None:
    with tempfile.TemporaryDirectory() as folder:
        async with start_device_manager(Path(folder)) as devices:
            reader, writer = await asyncio.open_unix_connection(devices.folder / "kubelet.sock")
            assert await reader.read(1), "the server sends its settings"
        await reader.read()
        assert reader.at_eof()
        writer.close()


@pytest.mark.parametrize("is_first", [True, False])
async def test_closing_leaks_no_connection_at_any_step_of_its_acceptance(is_first) -> None:
    with tempfile.TemporaryDirectory() as folder:
        for turns in range(10):
            with socket.socket(socket.AF_UNIX) as client:
                async with start_device_manager(Path(folder)) as devices:
                    if not is_first:
                        reader, writer = await asyncio.open_unix_connection(devices.folder / "kubelet.sock")
                        await reader.read(1)
                        writer.close()
                    client.connect(str(devices.folder / "kubelet.sock"))
                    for _ in range(turns):
                        await asyncio.sleep(0)
                for _ in range(3):  # The connection is set up, aborted and closed.
                    await asyncio.sleep(0)
                with pytest.raises(BrokenPipeError):
                    client.send(b"x")
    gc.collect()


async def test_a_container_gets_devices_of_its_own_and_keeps_them() -> None:
    with tempfile.TemporaryDirectory() as folder:
        async with start_device_manager(Path(folder)) as devices, start_plugin(devices) as plugin:
            [first] = await devices.allocate_for_container("u1", "c", {RESOURCE: 1, "example.com/other": 1})
            assert (first.env, first.files) == ({"GADGETS": "a"}, (Device("/dev/null", "/dev/gadget", "rw"),))
            assert await devices.allocate_for_container("u1", "c", {RESOURCE: 1}) == [first]
            with pytest.raises(RuntimeFailure, match=f"unavailable for {RESOURCE}. Requested: 2, Available: 1"):
                await devices.allocate_for_container("u2", "c", {RESOURCE: 2})
            await devices.release("u1")
            await devices.allocate_for_container("u2", "c", {RESOURCE: 2})
            assert [sorted(device_ids) for device_ids in plugin.asked] == [["a"], ["a", "b"]]


async def test_after_a_restart_containers_keep_their_devices_and_new_ones_wait_for_the_plugin() -> None:
    with tempfile.TemporaryDirectory() as folder:
        async with start_device_manager(Path(folder)) as devices, start_plugin(devices):
            [allocation] = await devices.allocate_for_container("u1", "c", {RESOURCE: 1})
        async with start_device_manager(Path(folder)) as restarted:
            assert await restarted.allocate_for_container("u1", "c", {RESOURCE: 1}) == [allocation]
            with pytest.raises(RuntimeFailure, match=f"can't allocate unregistered device {RESOURCE}"):
                await restarted.allocate_for_container("u2", "c", {RESOURCE: 1})


@pytest.mark.parametrize(
    "fields", [{"version": "v1"}, {"resource_name": "cpu"}, {"endpoint": "../other.sock"}, {"endpoint": "kubelet.sock"}]
)
async def test_a_wrong_registration_is_refused(fields: dict[str, str]) -> None:
    with tempfile.TemporaryDirectory() as folder:
        async with start_device_manager(Path(folder)) as devices:
            plugin = FakeDevicePlugin(devices.folder)
            with pytest.raises(GRPCError, match="expected"):
                await plugin.register(**fields)
            await plugin.close()
            assert devices.capacity_and_allocatable() == ({}, {})


async def test_a_node_works_where_no_socket_can_be_made(tmp_path: Path) -> None:
    (tmp_path / "plugins").write_text("not a directory")
    async with start_device_manager(tmp_path) as devices:
        assert await devices.allocate_for_container("u1", "c", {RESOURCE: 1}) == []


def test_sick_devices_are_not_allocatable() -> None:
    config = NodeConfig("here", capacity={RESOURCE: "2"}, usable={RESOURCE: "1"})
    status = build_node_status(config, MachineInfo(1000, 2**30, 2**30, "simulated://1"), None, 0.0)
    assert (status["capacity"][RESOURCE], status["allocatable"][RESOURCE]) == ("2", "1")


class DeviceVolumeManager(MinimalVolumeManager):
    def __init__(self, devices: DevicePlugins) -> None:
        self.devices = devices

    async def release(self, pod_uid: str) -> None:
        await self.devices.release(pod_uid)


async def test_the_status_of_a_pod_follows_the_health_of_its_devices() -> None:
    with tempfile.TemporaryDirectory() as folder:
        async with start_device_manager(Path(folder)) as devices, KubeletHarness.start() as harness:
            await harness.start_kubelet(volume_manager=DeviceVolumeManager(devices))
            async with start_plugin(devices) as plugin:
                spec = {"nodeName": "node-1", "containers": [{"name": "c", "image": "x"}]}
                pod = await harness.client.create(PODS, {"metadata": {"name": "p"}, "spec": spec}, "default")
                await devices.allocate_for_container(pod["metadata"]["uid"], "c", {RESOURCE: 1})
                for health in ("Unhealthy", "Healthy"):
                    plugin.health["a"] = health
                    plugin.changed.set()
                    await wait_until(partial(reports_health, harness, health))


async def reports_health(harness: KubeletHarness, health: str) -> bool:
    status = (await harness.client.get(PODS, "p", "default")).get("status") or {}
    expected = [{"name": RESOURCE, "resources": [{"resourceID": "a", "health": health}]}]
    return (status.get("containerStatuses") or [{}])[0].get("allocatedResourcesStatus") == expected


@pytest.fixture
def answers(monkeypatch):
    """Whether the plugin answered each of the node's checks, which are frequent."""
    answers = []
    work = SimpleNamespace(
        report_failure=lambda _, subject: answers.append(False), report_success=lambda subject: answers.append(True)
    )
    monkeypatch.setattr(plugins, "PLUGIN_CALLS", work)
    monkeypatch.setattr(plugins, "CHECK_SECONDS", 0.05)
    monkeypatch.setattr(plugins, "REOPEN_SECONDS", 0.05)
    monkeypatch.setattr(connection, "CHECK_TIMEOUT_SECONDS", 0.5)
    return answers


@pytest.mark.parametrize("fault", ["drop_connections", "reset_connections"])
async def test_the_device_list_is_followed_again_after_its_connection_was_lost(answers, fault):
    with tempfile.TemporaryDirectory() as folder:
        async with (
            start_device_manager(Path(folder)) as devices,
            start_lossy_relay(devices.folder / "relay.sock", devices.folder / "gadget.sock") as relay,
        ):
            plugin = FakeDevicePlugin(devices.folder)
            await plugin.register(endpoint="relay.sock")
            await wait_until(lambda: devices.capacity_and_allocatable()[1] == {RESOURCE: "2"})
            getattr(relay, fault)()
            plugin.health["b"] = "Unhealthy"
            plugin.changed.set()
            await wait_until(lambda: devices.capacity_and_allocatable()[1] == {RESOURCE: "1"})
            await devices.close()
            await plugin.close()


async def test_a_plugin_that_died_is_reported_until_its_socket_is_removed(answers):
    with tempfile.TemporaryDirectory() as folder:
        async with start_device_manager(Path(folder)) as devices:
            async with start_plugin(devices):
                await wait_until(lambda: True in answers)
            await wait_until(lambda: not answers[-1])
            (devices.folder / "gadget.sock").unlink()
            await wait_until(lambda: answers[-1])
