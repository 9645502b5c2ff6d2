"""What each Service needs from this machine: its service ports, addresses and health checks. Pure."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from orchestrator.apimachinery.encoded import Object
from orchestrator.network.changes import Relation
from orchestrator.network.proxy.addresses import (
    is_outside_range,
)
from orchestrator.network.proxy.health import HealthCheck, ListenAddress, build_health_checks
from orchestrator.network.proxy.service_ports import (
    HEADLESS,
    Frontend,
    ServicePort,
    build_service_ports,
    list_own_balancer_addresses,
    supports_dnat,
)
from orchestrator.network.proxy.topology import ProxyLocation


class ServiceTable:
    """The mappings have the keys ``namespace/name``. Each change returns the ClusterIPs that it may affect."""

    def __init__(self, location: ProxyLocation, cidr: str, *, has_dnat: bool) -> None:
        self._location = location
        self._cidr = cidr
        self._has_dnat = has_dnat
        self._dual_stack = "," in cidr
        self.cluster_ips = Relation[str, str]()
        """The ClusterIPs of each Service that this machine makes local."""
        self.balancer_ports: dict[str, dict[str, list[ServicePort]]] = {}
        """For each Service, the service ports at each address that Podium's load balancer has given to it."""
        self.desired_ports: dict[str, dict[Frontend, ServicePort]] = {}
        """The service ports that each Service needs."""
        self.health_checks: dict[str, dict[ListenAddress, HealthCheck]] = {}
        """The ``healthCheckNodePort`` checks that each Service needs."""

    def forget_service(self, key: str) -> set[str]:
        for state in (self.health_checks, self.balancer_ports, self.desired_ports):
            state.pop(key, None)
        return set(self.cluster_ips.set_values(key, ()))

    def put_service(self, key: str, service: Object, slices: Sequence[Object], zones: Mapping[str, str]) -> set[str]:
        """Compute what a Service needs. After an exception, the Service keeps what it had."""
        health_checks = build_health_checks(service, slices, self._location)
        all_ports = build_service_ports(service, slices, self._location, zones)
        # A service port without endpoints gets neither a rule nor a listener, so the kernel refuses connections.
        served_ports = {
            frontend: self._mark_for_dnat(service_port)
            for frontend, service_port in all_ports.items()
            if self._is_served(service_port)
        }
        cluster_ips = self._list_local_cluster_ips(service, is_served=bool(served_ports))
        # Without endpoints, a load balancer keeps its address to refuse clients, unless the address follows the pods.
        answered_ports = served_ports if service["spec"].get("externalTrafficPolicy") == "Local" else all_ports
        balancer_ports = {
            address: ports
            for address in (list_own_balancer_addresses(service) if answered_ports else ())
            if (ports := [port for frontend, port in answered_ports.items() if frontend.address == address])
        }
        changed_addresses = self.forget_service(key)
        changed_addresses.update(self.cluster_ips.set_values(key, cluster_ips))
        if health_checks:
            self.health_checks[key] = health_checks
        if served_ports:
            self.desired_ports[key] = served_ports
        if balancer_ports:
            self.balancer_ports[key] = balancer_ports
        return changed_addresses

    def _list_local_cluster_ips(self, service: Object, *, is_served: bool) -> list[str]:
        """The ClusterIPs to make local. Unserved ones in the cluster's range count too, to refuse clients."""
        return [
            address
            for address in service["spec"].get("clusterIPs") or ()
            if address != HEADLESS
            and (self._dual_stack or ":" not in address)
            and (is_served or not is_outside_range(address, self._cidr))
        ]

    def _is_served(self, service_port: ServicePort) -> bool:
        """Whether to serve a service port: it needs endpoints, and an IPv6 address also needs a dual-stack machine."""
        has_endpoints = service_port.endpoints or (service_port.external and service_port.external.inside_endpoints)
        return bool(has_endpoints) and (self._dual_stack or ":" not in service_port.frontend.address)

    def _mark_for_dnat(self, service_port: ServicePort) -> ServicePort:
        use_dnat = self._has_dnat and supports_dnat(service_port)
        return replace(service_port, uses_dnat=True) if use_dnat else service_port
