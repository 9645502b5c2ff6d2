"""Finds out whether this user can give pods networks of their own, by connecting a process in place of a pod."""

import os
import shutil
import socket
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import cache
from ipaddress import IPv4Network
from pathlib import Path

from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.network.switch.network import Switchboard, end_switch
from orchestrator.cluster.network.switch.processes import MACHINE_ADDRESS, START_SECONDS, start_switch
from orchestrator.cluster.network.switch.state import Segment
from orchestrator.kubelet.runtime.process.isolation.kernel_support import detect_kernel_support
from orchestrator.kubelet.runtime.process.namespace_sockets import create_socket_in_network

TUN_DEVICE = "/dev/net/tun"
TRIAL_SERVICES, TRIAL_SEGMENT, TRIAL_POD = IPv4Network("10.160.0.0/19"), Segment("", "10.160.32.0/21"), "10.160.32.2"
OPEN_TO_STRANGERS = Degradation(
    "this version of pasta would open the UDP ports of pods to other machines",
    "install a newer pasta, or load the kernel modules nft_chain_nat, nft_nat and nft_ct",
)


@cache
def find_obstacle() -> Degradation | None:
    """Why pods cannot have a switch, and the remedy; None if they can. Blocking."""
    if os.geteuid() == 0:
        return Degradation("root lacks CAP_NET_ADMIN", "grant that capability, or run Podium as an ordinary user")
    if shutil.which("pasta") is None:
        return Degradation("pasta is not installed", "install the package passt")
    if not os.access(TUN_DEVICE, os.R_OK | os.W_OK):
        return Degradation(f"pasta cannot open {TUN_DEVICE}", "load the kernel module tun, and let this user open it")
    if not detect_kernel_support().namespaces:
        return Degradation("user namespaces are not permitted", "permit user namespaces")
    try:
        with _start_pod() as pid:
            _connect_to_machine(pid)
            return OPEN_TO_STRANGERS if _admits_strangers(pid) else None
    except OSError as error:
        return Degradation(f"a test of pasta has failed ({error})", "let pasta and bridges work in user namespaces")


@contextmanager
def _start_pod() -> Iterator[int]:
    with ExitStack() as cleanup:
        folder, pod_folder = (Path(cleanup.enter_context(tempfile.TemporaryDirectory())) for _ in range(2))
        pod = start_switch(pod_folder)
        cleanup.callback(pod.end)
        cleanup.callback(end_switch, folder)
        Switchboard(folder, TRIAL_SERVICES, TRIAL_SEGMENT).connect(TRIAL_POD, pod.pid)
        yield pod.pid


def _connect_to_machine(pid: int) -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        create_socket_in_network(pid, socket.AF_INET, socket.SOCK_STREAM) as client,
    ):
        client.settimeout(START_SECONDS)
        client.connect((MACHINE_ADDRESS, server.getsockname()[1]))


def _admits_strangers(pid: int) -> bool:
    """Whether a pod that has sent a datagram gets that of another sender, which comes before the reply."""
    with (
        socket.socket(type=socket.SOCK_DGRAM) as server,
        socket.socket(type=socket.SOCK_DGRAM) as stranger,
        create_socket_in_network(pid, socket.AF_INET, socket.SOCK_DGRAM) as client,
    ):
        server.bind(("127.0.0.1", 0))
        server.settimeout(START_SECONDS)
        client.settimeout(START_SECONDS)
        client.sendto(b"request", (MACHINE_ADDRESS, server.getsockname()[1]))
        _, sender = server.recvfrom(16)
        stranger.sendto(b"stranger", sender)
        server.sendto(b"reply", sender)
        return client.recv(16) != b"reply"
