"""Decides whether this machine answers in its network for the address of one of Podium's load balancers. Pure.

Usually the machines with the setting ``loadBalancerAddresses`` answer. With ``externalTrafficPolicy: Local`` the
machines with endpoints answer instead, because only they can pass the client's address on to the pod. If none of them
is in the network of the address, the usual machines answer and masquerade.
"""

from collections.abc import Callable, Sequence
from enum import Enum, auto

from orchestrator.network.proxy.service_ports import ServicePort


class BalancerRole(Enum):
    SILENT = auto()
    ANSWERS = auto()
    HIDES_CLIENTS = auto()
    """The machine answers, but cannot preserve the addresses of clients as the Service asks."""
    AWAITS_ROUTES = auto()
    """As ``HIDES_CLIENTS``, but an endpoint has no route of its own, and may yet turn out to be on a neighbour."""


def choose_balancer_role(
    service_ports: Sequence[ServicePort], find_interface: Callable[[str], str], *, is_in_pool: bool
) -> BalancerRole:
    """The role of this machine for the address that all ``service_ports`` share.

    ``find_interface`` returns the interface that leads to an address, or "" if only the default route does.
    """
    policies = [service_port.external for service_port in service_ports if service_port.external is not None]
    pod_addresses = {endpoint.address for policy in policies for endpoint in policy.inside_endpoints if endpoint.pod}
    if not any(policy.inside_endpoints for policy in policies):
        return BalancerRole.ANSWERS if is_in_pool else BalancerRole.SILENT
    interface = find_interface(service_ports[0].frontend.address)
    if not all(policy.masquerade for policy in policies):
        return BalancerRole.ANSWERS if is_in_pool or interface else BalancerRole.SILENT
    pod_interfaces = set(map(find_interface, pod_addresses))
    if not is_in_pool or (interface and interface in pod_interfaces):
        return BalancerRole.SILENT
    return BalancerRole.AWAITS_ROUTES if interface and "" in pod_interfaces else BalancerRole.HIDES_CLIENTS
