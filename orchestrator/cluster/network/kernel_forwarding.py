"""Creates the parts that have the kernel forward the traffic of Services."""

from collections.abc import Sequence
from contextlib import suppress

from orchestrator.kubelet.runtime.docker.network.pod_network import DOCKER_BRIDGE
from orchestrator.machine_network.netlink import read_interface_addresses
from orchestrator.machine_network.usage import has_interface
from orchestrator.network.proxy.entry_rules import PodOrigin
from orchestrator.network.proxy.forwarding import DnatInstaller, KernelForwarding
from orchestrator.network.proxy.node_ports import PortReservations

OWN_BRIDGES = 'iifname "pd*"'
ENGINE_BRIDGES = (f'iifname "{DOCKER_BRIDGE}"', 'iifname "podman*"', 'iifname "cni-podman*"')
CONTAINER_INTERFACES = tuple(f'meta iifkind "{kind}"' for kind in ("bridge", "veth", "netkit", "openvswitch"))
"""Stands in for the names where a CNI plugin or the settings of the engine choose them."""


def describe_pod_origin(runtime: str, pod_ranges: Sequence[str]) -> PodOrigin:
    """``pod_ranges`` is empty unless the pods are on a bridge that Podium has created."""
    if pod_ranges:
        return PodOrigin(pod_ranges, (OWN_BRIDGES,))
    has_known_bridge = runtime == "docker" and has_interface(DOCKER_BRIDGE)
    return PodOrigin((), ENGINE_BRIDGES if has_known_bridge else CONTAINER_INTERFACES)


def create_kernel_forwarding(installer: DnatInstaller, node_addresses: Sequence[str]) -> KernelForwarding:
    def read_machine_addresses() -> set[str]:
        addresses = set(node_addresses)
        with suppress(OSError):  # Without netlink, the machine has no routes for Services either.
            addresses |= read_interface_addresses()
        return addresses

    return KernelForwarding(installer, read_machine_addresses, PortReservations())
