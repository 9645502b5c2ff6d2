"""The program of a routed sandbox, in a network namespace of its own. QEMU runs that of the other architecture."""

import errno
import platform
import shutil
import subprocess
from ipaddress import IPv4Network
from pathlib import Path

import pytest

from orchestrator.cluster.host.privileges import may_change_network
from orchestrator.kubelet.runtime.docker.network.sandbox_program import build_prologue, encode_messages
from orchestrator.kubelet.runtime.docker.pause import build_pause_executable
from orchestrator.machine_network.pod_routes import (
    RouterAddresses,
    Safeguard,
    build_removal_messages,
    build_route_messages,
)

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not may_change_network(), reason="namespaces need root")]

ADDRESSES = RouterAddresses(IPv4Network("10.9.0.0/24"), IPv4Network("10.9.1.0/24"), range(30000, 32768))
CONNECT = """ip link add eth0 up type veth peer name eth1; ip link set eth1 up
ip address add 10.9.1.5/23 dev eth0; ip route add default via 10.9.1.1; exec "$@" """


@pytest.fixture(params=["amd64", "arm64"])
def command(request, tmp_path):
    machine = {"amd64": "x86_64", "arm64": "aarch64"}[request.param]
    emulator = [] if machine == platform.machine() else [f"qemu-{machine}"]
    if not all(map(shutil.which, emulator)):
        pytest.skip("no emulator (Debian: qemu-user)")
    (program := tmp_path / "pause").write_bytes(build_pause_executable(request.param, build_prologue(request.param)))
    program.chmod(0o755)
    messages = build_route_messages(ADDRESSES, [80])
    if emulator:  # QEMU passes on no rules, so only the route is sent, whose first byte is its length.
        messages = {0: messages[0][: messages[0][0]]}
    return ["env", "-i", "PATH=/usr/bin", *encode_messages(messages), *emulator, program]


def test_the_program_adds_the_routes_and_gives_up_its_capabilities(command):
    with subprocess.Popen(["unshare", "--net", "sh", "-ec", CONNECT, "sh", *command], stdout=subprocess.PIPE) as pause:
        try:
            assert pause.stdout.readline() == b"ok\n"
            assert "CapPrm:\t0000000000000000" in Path(f"/proc/{pause.pid}/status").read_text()
            show_routes = f"nsenter -t {pause.pid} -n ip route show table all"
            assert b"default via 10.9.0.1" in subprocess.check_output(show_routes, shell=True)
            if command[-2].startswith("qemu"):
                return
            for packet, is_routed in {
                "10.9.1.6": True,
                "10.9.1.6 sport 80": True,
                "10.9.1.1 dport 29999": False,
                "10.9.1.1 dport 30000": True,
                "192.0.2.1": True,
                "192.0.2.1 sport 80": False,
            }.items():
                route = subprocess.check_output(f"nsenter -t {pause.pid} -n ip route get {packet}", shell=True)
                assert (b"via 10.9.0.1" in route) == is_routed, packet
        finally:
            pause.kill()


def test_the_program_ends_with_the_error_of_the_kernel(command):
    assert subprocess.run(["unshare", "--net", *command], timeout=30).returncode == errno.ENETUNREACH


@pytest.mark.parametrize("safeguard", Safeguard)
def test_the_guard_and_a_safeguard_can_be_added_and_removed_twice(safeguard, tmp_path):
    architecture = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
    (program := tmp_path / "pause").write_bytes(build_pause_executable(architecture, build_prologue(architecture)))
    program.chmod(0o755)
    steps = [build_route_messages(ADDRESSES, [], safeguard)] * 2 + [build_removal_messages(ADDRESSES, safeguard)] * 2
    command = ["unshare", "--net", "sh", "-ec", CONNECT, "sh", "sh", "-c", "echo; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as pod:
        pod.stdout.readline()
        enter, states = ["nsenter", "-t", str(pod.pid), "-n"], []
        for messages in steps:
            environment = ["env", "-i", *encode_messages(messages)]
            with subprocess.Popen([*enter, *environment, program], stdout=subprocess.PIPE) as pause:
                result = pause.stdout.readline()
                pause.kill()
            assert result == b"ok\n"
            state = subprocess.check_output([*enter, "sh", "-c", "ip route; nft list tables"], text=True)
            states.append([text in state for text in ("10.9.1.0/24 via 10.9.0.1", "netdev podium", "inet podium")])
    added = [safeguard is Safeguard.MAIN_ROUTES, safeguard is Safeguard.EGRESS_HOOK, True]
    assert states == [added, added, [False] * 3, [False] * 3]
