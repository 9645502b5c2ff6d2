"""The computation of the network's tables, without a kernel or sockets, so that CI can count its lines."""

import tempfile
from collections.abc import Iterable
from functools import partial
from pathlib import Path

from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import build_cluster
from bench.growth.network_objects import (
    build_ingress,
    build_route,
    create_addressed_pods,
    create_policies,
    create_services,
    get_address,
    get_host_and_path,
)
from orchestrator.client.informers import Informers
from orchestrator.client.recorder import EventRecorder
from orchestrator.network.gateway_api.cluster_info import ClusterInfo, ReferenceGrants
from orchestrator.network.gateway_api.matching import ListenerTable, RequestAttributes, build_route_entries
from orchestrator.network.ingress.table import IngressTable
from orchestrator.network.ingress.table_update import TablePlanner
from orchestrator.network.proxy.actor import ServiceProxy
from orchestrator.network.proxy.addresses import ROUTED_RANGE, LoopbackAddresses
from orchestrator.network.proxy.dataplane import ListenFailure
from orchestrator.network.proxy.dnat_installer import NftablesDnatInstaller
from orchestrator.network.proxy.forwarding import KernelForwarding
from orchestrator.network.proxy.nftables.bridges import BridgeNetfilter
from orchestrator.network.proxy.nftables.kernel import NftablesTable
from orchestrator.network.proxy.node_ports import PortReservations
from orchestrator.network.proxy.plan import DataplanePlan
from orchestrator.network.proxy.policy.enforcer import NetworkPolicyEnforcer
from orchestrator.network.proxy.policy.filter import PodFilter
from orchestrator.network.proxy.topology import ProxyLocation
from orchestrator.network.proxy.userspace.dataplane import UserspaceDataplane
from podium import Cluster


class AbsentBridges(BridgeNetfilter):
    def enable_for_pods(self, pods: Iterable[str]) -> list[str]:
        return []


class AbsentSockets(UserspaceDataplane):
    async def apply(self, plan: DataplanePlan) -> list[ListenFailure]:
        return []


@register_axis("rule-computation", 100, traced=("network",))
async def compute_rules(size: int, measured: Measured) -> None:
    """The nftables commands for applications with a Service, a pod and a NetworkPolicy, added one at a time."""
    with tempfile.TemporaryDirectory() as folder:
        async with build_cluster(service_cidr=ROUTED_RANGE) as cluster:
            commands = await _start_rule_writers(cluster, Path(folder))
            with measured():
                for number in range(size):
                    commands.clear()
                    for create in (create_services, create_addressed_pods, create_policies):
                        await create(cluster.client, [number])
                    await cluster.advance(0.1)
                    assert f": {get_address(number)} . " in "".join(commands), "the endpoint has no rule"
                    assert f"{get_address(number)} : jump" in "".join(commands), "the pod is not isolated"


async def _start_rule_writers(cluster: Cluster, folder: Path) -> list[str]:
    """Start a proxy and a policy enforcer. Returns the list that receives their commands."""
    commands: list[str] = []

    async def record_commands(text: str) -> None:
        commands.append(text)

    informers = Informers(cluster.client, lambda factory, name: cluster.system.spawn(factory, name=f"rules-{name}"))
    installer = NftablesDnatInstaller(NftablesTable("services", folder, record_commands), AbsentBridges())
    proxy = ServiceProxy(
        informers,
        EventRecorder(None),
        ProxyLocation(),
        lambda random, clock: AbsentSockets(random, clock.monotonic),
        KernelForwarding(installer, set, PortReservations()),
        LoopbackAddresses(ROUTED_RANGE),
    )
    await cluster.system.spawn(lambda: proxy)
    pod_filter = PodFilter(NftablesTable("policies", folder, record_commands), AbsentBridges())
    await cluster.system.spawn(partial(NetworkPolicyEnforcer, informers, EventRecorder(None), pod_filter))
    await cluster.advance(1)
    return commands


@register_axis("route-computation", 500, traced=("network",))
async def compute_routes(size: int, measured: Measured) -> None:
    """The tables of Ingresses and HTTPRoutes that are added one at a time, and a lookup of each route."""
    planner, ingress_table, listener_table = TablePlanner(), IngressTable(), ListenerTable()
    info = ClusterInfo(ReferenceGrants(lambda _: ()), lambda *_: None, lambda *_: "", lambda _: {})
    with measured():
        for number in range(4 * size):  # CI needs this many routes to see a scan of the shared host.
            host, path = get_host_and_path(number)
            planner.plan_update({f"default/app-{number}": build_ingress(number)}).apply_to(ingress_table)
            listener_table.add_route(build_route_entries(build_route(number), [host], info))
            assert ingress_table.select_rules(host, path).find_match()
            assert listener_table.find(RequestAttributes(host, path, "GET", {}, {}))
