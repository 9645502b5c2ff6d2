"""The interface of pod networks, and the implementation that works everywhere: a loopback address for each pod.

The runtime takes an address, starts the pod's shim with the command of the network, and then attaches the shim. The
implementation in ``bridge`` gives each pod a network namespace and needs root. That in ``cluster.network.switch`` does
so with pasta.
"""

import ipaddress
from pathlib import Path
from typing import Protocol

from orchestrator.kubelet.runtime.process.addresses import AddressAllocator
from orchestrator.kubelet.runtime.runtime import SandboxConfig


class PodNetwork(Protocol):
    """The network of the process runtime's pods. All nodes of the process share one."""

    addresses: AddressAllocator
    shared: bool
    """Whether pods share the ports of the machine."""

    def ipv6_of(self, ip: str) -> str:
        """The IPv6 address of the pod with the IPv4 address ``ip``; "" in single-stack clusters."""
        ...

    def wrap_command(self, config: SandboxConfig, folder: Path, command: list[str]) -> list[str]:
        """Wrap ``command`` so that it runs in the network of a new pod. ``folder`` holds the pod's files."""
        ...

    async def attach(self, sandbox_id: str, ip: str, pid: int) -> None:
        """Connect the network of process ``pid`` and assign its address. Raises ``OSError``."""
        ...

    async def detach(self, ip: str) -> None:
        """Free what the pod with this address has used. Its shim has ended."""
        ...

    async def release(self, *, keep: bool) -> None:
        """Release the network and, unless ``keep``, remove it."""
        ...


class LoopbackNetwork:
    """Pods share the machine's network. The shim keeps their servers on ``POD_IP``, so pods can use the same port."""

    shared = True

    def __init__(self, start: int = 0, network: ipaddress.IPv4Network | None = None) -> None:
        self.addresses = AddressAllocator(network, start) if network else AddressAllocator(start=start)

    def ipv6_of(self, ip: str) -> str:
        return ""

    def wrap_command(self, config: SandboxConfig, folder: Path, command: list[str]) -> list[str]:
        return command

    async def attach(self, sandbox_id: str, ip: str, pid: int) -> None:
        return None

    async def detach(self, ip: str) -> None:
        return None

    async def release(self, *, keep: bool) -> None:
        return None
