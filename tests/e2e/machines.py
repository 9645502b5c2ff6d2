"""Machines of a test: network namespaces with an address each, whose cables end at a router in another namespace."""

import os
import shutil
import subprocess
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass

from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import COMMAND, run_command

NEAR, FAR = "10.77.0", "10.79.0"
"""Two networks. The router has the first address of each."""


@dataclass(frozen=True)
class Machine:
    name: str
    address: str
    router: str
    docker_host: str = ""

    @property
    def ipv6_address(self) -> str:
        """The address that ``add_ipv6_addresses`` gives to the machine."""
        return _convert_to_ipv6(self.address)

    def run(self, *command: str, timeout: float = 120, environment: dict[str, str] | None = None) -> str:
        """Run a program on this machine. Raises ``CommandFailed``."""
        variables = {**os.environ, **({"DOCKER_HOST": self.docker_host} if self.docker_host else {})}
        return run_command(["ip", "netns", "exec", self.name, *command], variables | (environment or {}), timeout)

    @contextmanager
    def start(self, *command: str) -> Iterator[None]:
        """Run a program on this machine in the background."""
        with subprocess.Popen(["ip", "netns", "exec", self.name, *command]) as process:
            try:
                yield
            finally:
                process.kill()

    def podium(self, *arguments: str, kubeconfig: str = "", timeout: float = 120) -> str:
        return self.run(*COMMAND, *arguments, timeout=timeout, environment={"KUBECONFIG": kubeconfig})

    def unplug(self) -> None:
        _run_ip("-n", self.router, "link", "set", self._router_port, "down")

    def plug_in(self) -> None:
        _run_ip("-n", self.router, "link", "set", self._router_port, "up")

    @property
    def _router_port(self) -> str:
        return f"port{self.address.replace('.', '')}"[:15]


def require_namespaces() -> None:
    if os.geteuid() != 0 or shutil.which("ip") is None:
        skip_unavailable("machines of their own need root and the program ip")


@contextmanager
def create_machines(near: int, far: int = 0) -> Iterator[Sequence[Machine]]:
    """The ``near`` ones share a network, the ``far`` ones have another. They reach each other and nothing else."""
    require_namespaces()
    prefix = f"pdt{os.getpid()}"
    router = f"{prefix}-router"
    positions = [*((NEAR, number) for number in range(near)), *((FAR, number) for number in range(far))]
    machines = [
        Machine(f"{prefix}-{n}", f"{subnet}.{number + 2}", router) for n, (subnet, number) in enumerate(positions)
    ]
    try:
        _run_ip("netns", "add", router)
        _run_ip("netns", "exec", router, "sysctl", "-qw", "net.ipv4.ip_forward=1")
        for network, name in ((NEAR, "near"), (FAR, "far")):
            _run_ip("-n", router, "link", "add", name, "up", "type", "bridge")
            _run_ip("-n", router, "addr", "add", f"{network}.1/24", "dev", name)
        for machine, (network, _) in zip(machines, positions, strict=True):
            _add_machine(machine, network, "near" if network == NEAR else "far")
        yield machines
    finally:
        for name in (*(machine.name for machine in machines), router):
            subprocess.run(["ip", "netns", "del", name], capture_output=True, timeout=10)


def add_ipv6_addresses(machines: Iterable[Machine]) -> None:
    """Let the machines also reach each other by IPv6."""
    for machine in machines:
        network = machine.address.rpartition(".")[0]
        gateway, switch = _convert_to_ipv6(f"{network}.1"), "near" if network == NEAR else "far"
        _run_ip("netns", "exec", machine.router, "sysctl", "-qw", "net.ipv6.conf.all.forwarding=1")
        _run_ip("-n", machine.router, "addr", "replace", f"{gateway}/64", "dev", switch, "nodad")
        _run_ip("-n", machine.name, "addr", "add", f"{machine.ipv6_address}/64", "dev", "eth0", "nodad")
        _run_ip("-n", machine.name, "route", "add", "::/0", "via", gateway)


def _convert_to_ipv6(address: str) -> str:
    _, network, _, host = address.split(".")
    return f"fd00:{network}::{host}"


def _add_machine(machine: Machine, network: str, switch: str) -> None:
    inside, port = ("-n", machine.name), machine._router_port
    _run_ip("netns", "add", machine.name)
    _run_ip("link", "add", "eth0", "netns", machine.name, "type", "veth", "peer", "name", port, "netns", machine.router)
    _run_ip("-n", machine.router, "link", "set", port, "master", switch, "up")
    _run_ip(*inside, "link", "set", "lo", "up")
    _run_ip(*inside, "link", "set", "eth0", "up")
    _run_ip(*inside, "addr", "add", f"{machine.address}/24", "dev", "eth0")
    _run_ip(*inside, "route", "add", "default", "via", f"{network}.1")


def _run_ip(*arguments: str) -> None:
    subprocess.run(["ip", *arguments], check=True, capture_output=True, timeout=10)
