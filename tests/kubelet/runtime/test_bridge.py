"""Network namespaces of pods, on the real kernel. Needs root and capabilities that a container may lack."""

import asyncio
import ipaddress
import os
import subprocess
import sys
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.bridge import BridgeNetwork
from orchestrator.kubelet.runtime.process.images import ImagePrograms
from orchestrator.kubelet.runtime.process.runtime import ProcessRuntime
from orchestrator.kubelet.runtime.runtime import ContainerConfig, LogOptions, Mount, RunState, SandboxConfig
from tests.kubelet.runtime_conformance import (
    COMMON_GUARANTEES,
    REAL_PROGRAM_GUARANTEES,
    UID,
    Guarantee,
    RuntimeKit,
    create_sandbox,
    read_log,
    run_container,
    wait_for_state,
)

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.real_loop,
    pytest.mark.skipif(os.geteuid() != 0, reason="only root may make network namespaces"),
]
FOREVER = ("sh", "-c", "trap 'exit 0' TERM; echo up; while :; do sleep 0.05; done")
OTHER = "00000000-0000-4000-8000-000000000002"


@pytest.fixture
async def network(tmp_path: Path) -> AsyncIterator[BridgeNetwork]:
    network = BridgeNetwork(str(tmp_path))
    await network.prepare()
    yield network
    await network.release(keep=False)


@pytest.fixture
async def kit(network: BridgeNetwork, tmp_path: Path) -> AsyncIterator[RuntimeKit]:
    runtime = ProcessRuntime(tmp_path / "pods", ImagePrograms(), network)
    yield RuntimeKit(runtime, "podium/sh", shell=True, run_forever=FOREVER)
    for pod in await runtime.pods():
        await runtime.remove_pod(pod.uid)
    await runtime.close()


def list_links(*selected: str) -> str:
    """The interfaces of this machine, such as those with the master ``pd1``."""
    command = ["ip", "-brief", "link", "show", *selected]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


@pytest.mark.parametrize(
    "promise", COMMON_GUARANTEES + REAL_PROGRAM_GUARANTEES, ids=lambda guarantee: guarantee.__name__
)
async def test_it_passes_the_conformance_suite(promise: Guarantee, kit: RuntimeKit) -> None:
    await promise(kit)


async def test_a_container_of_another_user_has_its_files(kit: RuntimeKit, tmp_path: Path) -> None:
    """Although only root may enter the directory above them."""
    (tmp_path / "volume").mkdir()
    (tmp_path / "volume" / "given").write_text("hello")
    (tmp_path / "volume").chmod(0o777)
    await create_sandbox(kit)
    container = ContainerConfig(
        "c",
        0,
        "podium/sh",
        await kit.runtime.ensure_image("podium/sh", "IfNotPresent"),
        command=("sh", "-c", "id -u; cat data/given; echo mine > data/made; echo bye > dev/termination-log"),
        mounts=(Mount(str(tmp_path / "volume"), "/data"),),
        user=1234,
        uses_podium_root=True,
    )
    container_id = await kit.runtime.create_container(UID, container)
    await kit.runtime.start_container(container_id)
    ended = await wait_for_state(kit, container_id, RunState.EXITED)
    assert (await read_log(kit, container_id, LogOptions()), ended.exit_code) == (b"1234\nhello", 0)
    assert ended.message == "bye\n"
    assert (tmp_path / "volume" / "made").stat().st_uid == 1234


async def test_a_link_in_a_volume_leads_no_mount_elsewhere(kit: RuntimeKit, tmp_path: Path) -> None:
    (tmp_path / "volume").mkdir()
    (tmp_path / "volume" / "link").symlink_to(tmp_path / "secret")
    (tmp_path / "given").touch()
    await create_sandbox(kit)
    mounts = (Mount(str(tmp_path / "volume"), "/data"), Mount(str(tmp_path / "given"), "/data/link"))
    container = ContainerConfig(
        "c", 0, "podium/sh", "", command=("sh", "-c", "id"), mounts=mounts, user=1234, uses_podium_root=True
    )
    with pytest.raises(RuntimeFailure, match="a symbolic link is in the way of /data/link"):
        await kit.runtime.create_container(UID, container)
    assert not (tmp_path / "secret").exists()


async def start_web_pod(kit: RuntimeKit, uid: str) -> str:
    """Run the demo's server in a pod, bound to every address of the pod's network. Returns the pod's address."""
    config = SandboxConfig(uid, "default", f"pod-{uid[-1]}", 0, hostname=f"host-{uid[-1]}", dns_servers=("10.96.0.10",))
    sandbox = await kit.runtime.create_sandbox(config)
    image_id = await kit.runtime.ensure_image("podium/web", "IfNotPresent")
    container = ContainerConfig("web", 0, "podium/web", image_id, env=(("POD_IP", "0.0.0.0"),))
    await kit.runtime.start_container(await kit.runtime.create_container(uid, container))
    return sandbox.ip


async def fetch_page(ip: str) -> bytes:
    async with asyncio.timeout(10):
        while True:
            try:
                reader, writer = await asyncio.open_connection(ip, 8080)
            except ConnectionRefusedError:
                await asyncio.sleep(0.01)
                continue
            writer.write(b"GET / HTTP/1.1\r\nHost: web\r\nConnection: close\r\n\r\n")
            response = await reader.read()
            writer.close()
            return response


async def test_two_pods_listen_on_the_same_port(kit: RuntimeKit, network: BridgeNetwork) -> None:
    await kit.runtime.start(lambda uid: None)
    first, second = await start_web_pod(kit, UID), await start_web_pod(kit, OTHER)
    assert first != second
    assert {ipaddress.IPv4Address(ip) in network.addresses.network for ip in (first, second)} == {True}
    assert [b"200 OK" in await fetch_page(ip) for ip in (first, second)] == [True, True]


async def test_a_pod_reaches_another_and_has_its_own_host_name_and_resolver(kit: RuntimeKit) -> None:
    await kit.runtime.start(lambda uid: None)
    ip = await start_web_pod(kit, OTHER)
    await fetch_page(ip)
    names = {"hostname": "host-1", "domain": "db.default.svc", "host_aliases": (("192.0.2.1", ("other",)),)}
    config = SandboxConfig(UID, "default", "pod-1", 0, dns_servers=("10.96.0.10",), **names)  # type: ignore[arg-type]
    pod_sandbox = await kit.runtime.create_sandbox(config)
    program = f"import urllib.request as u; print(u.urlopen('http://{ip}:8080/healthz').read())"
    script = f'cat /proc/sys/kernel/hostname /etc/resolv.conf; tail -n 4 /etc/hosts; python3 -c "{program}"'
    container_id = await run_container(kit, "sh", "-c", script)
    await wait_for_state(kit, container_id, RunState.EXITED)
    output = await read_log(kit, container_id, LogOptions())
    hosts = f"{pod_sandbox.ip}\thost-1.db.default.svc\thost-1\n\n# Entries added by HostAliases.\n192.0.2.1\tother\n"
    assert output.decode() == f"host-1\nnameserver 10.96.0.10\n{hosts}b'ok\\n'\n"


async def test_the_interfaces_of_a_pod_are_removed_with_it(kit: RuntimeKit, network: BridgeNetwork) -> None:
    await kit.runtime.start(lambda uid: None)
    assert list_links("master", network.name) == ""
    await start_web_pod(kit, UID)
    assert len(list_links("master", network.name).splitlines()) == 1
    await kit.runtime.remove_pod(UID)
    async with asyncio.timeout(5):
        while True:
            if list_links("master", network.name) == "":
                return
            await asyncio.sleep(0.02)


async def test_pods_are_connected_again_after_the_bridge_was_deleted(kit: RuntimeKit, network: BridgeNetwork) -> None:
    await kit.runtime.start(lambda uid: None)
    ip = await start_web_pod(kit, UID)
    await asyncio.to_thread(subprocess.run, ["ip", "link", "delete", network.name], check=True)
    await network.restore()
    assert b"200 OK" in await fetch_page(ip)


async def test_a_restart_finds_the_existing_bridge_and_its_network(network: BridgeNetwork, tmp_path: Path) -> None:
    restarted = BridgeNetwork(str(tmp_path))
    await restarted.prepare()
    assert restarted.addresses.network == network.addresses.network
    await restarted.release(keep=True)
    assert network.name in list_links()


async def test_two_owners_have_separate_networks(network: BridgeNetwork) -> None:
    other = BridgeNetwork("elsewhere")
    await other.prepare()
    try:
        assert not other.addresses.network.overlaps(network.addresses.network)
    finally:
        await other.release(keep=False)
    assert other.name not in list_links()


@pytest.mark.parametrize(("uplink_mtu", "pod_mtu"), [(1300, 1300), (9000, 1500), (1000, 1280)])
def test_the_mtu_of_pods_follows_the_default_route(uplink_mtu: int, pod_mtu: int) -> None:
    setup = (
        f"ip link add up0 mtu {uplink_mtu} type veth peer name up1 && ip link set up0 up && ip link set up1 up"
        " && ip route add default dev up0"
    )
    program = f"import pyroute2, {BridgeNetwork.__module__} as bridge; print(bridge.find_pod_mtu(pyroute2.IPRoute()))"
    command = ["unshare", "--net", "sh", "-c", f'{setup} && exec "$@"', "sh", sys.executable, "-c", program]
    assert int(subprocess.run(command, capture_output=True, check=True).stdout) == pod_mtu
