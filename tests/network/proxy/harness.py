"""A service proxy with an API server and a simulated dataplane."""

from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from ipaddress import IPv4Network

from actors import child
from orchestrator.client.kinds import ENDPOINTSLICES, SERVICES
from orchestrator.network.proxy.actor import ServiceProxy
from orchestrator.network.proxy.addresses import LoopbackAddresses, ServiceAddresses
from orchestrator.network.proxy.entry_rules import DnatPlan
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.forwarding import KernelForwarding
from orchestrator.network.proxy.node_ports import PortReservations
from orchestrator.network.proxy.service_ports import Frontend
from orchestrator.network.proxy.topology import ProxyLocation
from tests.network.proxy.simulated_dataplane import SimulatedDataplane
from tests.support.harness import FakeApiHarness

FRONTEND = Frontend("TCP", "127.96.0.9", 80)


class ProxyHarness(FakeApiHarness):
    dataplane: SimulatedDataplane

    async def service(self) -> None:
        spec = {"clusterIP": FRONTEND.address, "ports": [{"name": "http", "port": FRONTEND.port}]}
        await self.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec}, "default")

    async def endpoints(self, name: str, *addresses: str, **fields: object) -> None:
        obj = {
            "metadata": {"name": name, "labels": {"kubernetes.io/service-name": "web"}},
            "ports": [{"name": "http", "port": 8080}],
            "endpoints": [{"addresses": [address], "conditions": {"ready": True}, **fields} for address in addresses],
        }
        await self.client.create(ENDPOINTSLICES, obj, "default")

    async def create_local_balancer(self, address: str) -> None:
        """Create a LoadBalancer Service with the policy ``Local``, whose only pod is on another machine."""
        spec = {"type": "LoadBalancer", "externalTrafficPolicy": "Local", "clusterIP": FRONTEND.address}
        spec["ports"] = [{"name": "http", "port": 80}]
        status = {"loadBalancer": {"ingress": [{"ip": address}]}}
        await self.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec, "status": status}, "default")
        await self.endpoints("web-1", "10.0.0.1", nodeName="far", targetRef={"kind": "Pod", "name": "web"})

    def backend_addresses(self) -> tuple[str, ...]:
        return tuple(endpoint.address for endpoint in self.dataplane.service_ports[FRONTEND].endpoints)


class FakeDnatInstaller:
    """Records the frontends that are translated, and fails while ``problem`` is set."""

    def __init__(self) -> None:
        self.frontends: list[Frontend] = []
        self.problem = ""
        self.refused_address = ""

    async def check_rules(self, plan: DnatPlan, pods: Mapping[str, Collection[str]]) -> None:
        if self.problem:
            raise RulesError(self.problem)
        if any(endpoint.address == self.refused_address for port in plan.service_ports for endpoint in port.endpoints):
            raise RulesError("refused")

    async def install_rules(self, plan: DnatPlan, pods: Mapping[str, Collection[str]]) -> None:
        await self.check_rules(plan, pods)
        if scope := plan.scope:
            kept = [port for port in self.plan.service_ports if port.frontend not in scope.frontends]
            addresses = set(self.plan.virtual_addresses).difference(scope.addresses) | plan.virtual_addresses
            plan = replace(plan, service_ports=[*kept, *plan.service_ports], virtual_addresses=addresses)
        self.plan = plan
        self.pods = pods
        self.frontends = [service_port.frontend for service_port in plan.service_ports]


class RecordingAddresses(LoopbackAddresses):
    def __init__(self) -> None:
        super().__init__()
        self.changes: list[set[str]] = []

    async def set_addresses(self, addresses: Collection[str]) -> None:
        self.changes.append(set(addresses))


@asynccontextmanager
async def start_proxy(
    dataplane: SimulatedDataplane,
    installer: FakeDnatInstaller | None = None,
    addresses: ServiceAddresses | None = None,
    pool: Sequence[IPv4Network] = (),
    **location_fields,
) -> AsyncIterator[ProxyHarness]:
    async with ProxyHarness.start() as harness:
        harness.dataplane = dataplane
        recorder = await harness.start_recorder("kube-proxy")
        location = ProxyLocation(**location_fields)
        forwarding = installer and KernelForwarding(installer, lambda: location.node_addresses, PortReservations())
        factory = partial(ServiceProxy, harness.create_informers(), recorder, location, lambda random, clock: dataplane)
        await harness.system.spawn(child(factory, forwarding, addresses, pool), name="proxy")
        yield harness


async def create_service(harness, name, number, slice_fields=None, **spec):
    spec = {"clusterIP": f"10.96.0.{number}", "ports": [{"port": 80}], **spec}
    await harness.client.create(SERVICES, {"metadata": {"name": name}, "spec": spec}, "default")
    endpoint_slice = {
        "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}},
        "ports": [{"port": 8080}],
        "endpoints": [{"addresses": [f"10.0.0.{number}"]}],
    }
    await harness.client.create(ENDPOINTSLICES, endpoint_slice | (slice_fields or {}), "default")
    await harness.settle()
