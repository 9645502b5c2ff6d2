"""A daemon's proxy, policy enforcer, routers and DNS. Each change takes effect before the next change is made."""

import asyncio
from contextlib import closing
from functools import partial

import dns.query
from dns.message import make_query

from bench.growth.axis import Measured, register_axis
from bench.growth.network_daemon import NetworkDaemon, poll, start_network_daemon, wait_for_element
from bench.growth.network_objects import (
    GATEWAY_KINDS,
    NAMESPACE,
    build_gateway,
    build_gateway_definition,
    build_ingress,
    build_route,
    build_slice,
    create_addressed_pods,
    create_objects,
    create_policies,
    create_services,
    get_address,
    move_endpoint,
)
from orchestrator.bench.burner.processes import wait_until_idle
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, ENDPOINTSLICES, EVENTS, INGRESSES, Kind
from orchestrator.cluster.network.nftables_rules import POLICY_RULES, SERVICE_RULES
from orchestrator.network.gateway_api.servers import service_name
from orchestrator.network.kernel_changes import KernelChanges

CHANGES, REQUESTS = 40, 3000
SLICE_SIZE = 100
INGRESS_ADDRESS = "127.0.0.1"
ROUTES = GATEWAY_KINDS["HTTPRoute"]

register_daemon_axis = partial(register_axis, size=100, real_time=True, needs_root=True)


@register_daemon_axis("service-rules")
async def add_services(size: int, measured: Measured) -> None:
    """One more Service among many, until a connection reaches its endpoint."""
    async with start_network_daemon() as daemon:
        await _serve_services(daemon, range(size))
        await wait_until_idle(daemon.pid)
        with measured(units=CHANGES, pid=daemon.pid):
            for number in range(size, size + CHANGES):
                await _serve_services(daemon, range(number, number + 1))


@register_daemon_axis("endpoint-rules")
async def move_endpoints(size: int, measured: Measured) -> None:
    """A changed endpoint of one Service among many, until a connection reaches the endpoint."""
    async with start_network_daemon() as daemon:
        await _serve_services(daemon, range(size))
        cluster_ip = await daemon.get_cluster_ip("app-0")
        await wait_until_idle(daemon.pid)
        with measured(units=CHANGES, pid=daemon.pid):
            for number in range(size, size + CHANGES):
                await move_endpoint(daemon.client, 0, number)
                await daemon.wait_for_endpoint(cluster_ip, number)


@register_daemon_axis(
    "large-service-rules",
    size=25,
    nonlinear_reason="the rules number all endpoints of a Service, and are rewritten together",
)
async def add_endpoints(size: int, measured: Measured) -> None:
    """One more endpoint of a large Service, until the kernel has its rule."""
    async with start_network_daemon() as daemon:
        await _serve_large_service(daemon, size)
        numbers = range(size, size + 10)
        await wait_until_idle(daemon.pid)
        with measured(units=len(numbers), pid=daemon.pid):
            for number in numbers:
                await create_objects(daemon.client, ENDPOINTSLICES, [build_slice(0, [number])])
                await _wait_for_endpoint_count(number + 1)


@register_daemon_axis(
    "policy-rules", nonlinear_reason="nftables takes longer for each transaction as chains and sets grow"
)
async def add_policies(size: int, measured: Measured) -> None:
    """One more NetworkPolicy and its pod among many, until the kernel isolates the pod."""
    async with start_network_daemon() as daemon:
        await create_addressed_pods(daemon.client, range(size))
        await create_policies(daemon.client, range(size))
        await _wait_for_isolation(size - 1)
        await wait_until_idle(daemon.pid)
        with closing(KernelChanges()) as kernel, measured(units=CHANGES, pid=daemon.pid):
            kernel.poll()
            for number in range(size, size + CHANGES):
                for create in (create_addressed_pods, create_policies):
                    await create(daemon.client, [number])
                    # A listing of the table would take longer than the change.
                    await poll(lambda: asyncio.to_thread(kernel.poll))
        await _wait_for_isolation(size + CHANGES - 1)
        assert not (await daemon.client.list(EVENTS, fields="reason=NotEnforced")).objects()


@register_daemon_axis("ingresses")
async def add_ingresses(size: int, measured: Measured) -> None:
    """One more Ingress among many, until a request reaches its backend."""
    async with start_network_daemon() as daemon:
        await _serve_services(daemon, range(1))
        await _serve_routes(daemon, INGRESSES, INGRESS_ADDRESS, range(size))
        await wait_until_idle(daemon.pid)
        with measured(units=CHANGES, pid=daemon.pid):
            for number in range(size, size + CHANGES):
                await _serve_routes(daemon, INGRESSES, INGRESS_ADDRESS, range(number, number + 1))


@register_daemon_axis("ingress-requests")
async def request_ingresses(size: int, measured: Measured) -> None:
    """A request among many Ingresses, to a Service with a quarter as many endpoints."""
    async with start_network_daemon() as daemon:
        await _serve_large_service(daemon, size // 4)
        await _serve_routes(daemon, INGRESSES, INGRESS_ADDRESS, range(size))
        for _ in range(size // 4):  # Opens a connection to each endpoint.
            assert await daemon.request_route(INGRESS_ADDRESS, 0)
        await wait_until_idle(daemon.pid)
        with measured(units=REQUESTS, pid=daemon.pid):
            for number in range(REQUESTS):
                assert await daemon.request_route(INGRESS_ADDRESS, number % size)


@register_daemon_axis("gateway-routes")
async def add_routes(size: int, measured: Measured) -> None:
    """One more HTTPRoute among many of one Gateway, until a request reaches its backend."""
    async with start_network_daemon() as daemon:
        address = await _serve_gateway(daemon, size)
        await wait_until_idle(daemon.pid)
        with measured(units=CHANGES, pid=daemon.pid):
            for number in range(size, size + CHANGES):
                await _serve_routes(daemon, ROUTES, address, range(number, number + 1))


@register_daemon_axis("gateway-requests")
async def request_routes(size: int, measured: Measured) -> None:
    """A request among many HTTPRoutes of one Gateway."""
    async with start_network_daemon() as daemon:
        address = await _serve_gateway(daemon, size)
        await wait_until_idle(daemon.pid)
        with measured(units=REQUESTS, pid=daemon.pid):
            for number in range(REQUESTS):
                assert await daemon.request_route(address, number % size)


@register_daemon_axis("dns-queries")
async def resolve_names(size: int, measured: Measured) -> None:
    """A query for one pod of a large Service, among many Services."""
    async with start_network_daemon() as daemon:
        await _serve_large_service(daemon, size)
        await _serve_services(daemon, range(size, 2 * size))
        server = await daemon.get_cluster_ip("kube-dns", "kube-system")
        await wait_until_idle(daemon.pid)
        with measured(units=REQUESTS, pid=daemon.pid):
            for number in range(REQUESTS):
                query = make_query(f"pod-{number % size}.app-0.{NAMESPACE}.svc.cluster.local", "A")
                response = await asyncio.to_thread(dns.query.udp, query, server, timeout=30)
                assert str(response.answer[0][0]) == get_address(number % size)


async def _serve_services(daemon: NetworkDaemon, numbers: range) -> None:
    await create_services(daemon.client, numbers)
    await daemon.wait_for_endpoint(await daemon.get_cluster_ip(f"app-{numbers[-1]}"), numbers[-1])


async def _serve_large_service(daemon: NetworkDaemon, endpoints: int) -> None:
    await _serve_services(daemon, range(1))
    groups = (range(start, endpoints)[:SLICE_SIZE] for start in range(1, endpoints, SLICE_SIZE))
    await create_objects(daemon.client, ENDPOINTSLICES, (build_slice(0, group) for group in groups))
    await _wait_for_endpoint_count(endpoints)


async def _wait_for_endpoint_count(count: int) -> None:
    await wait_for_element(SERVICE_RULES, "fronts", f"goto choose/{count}")


async def _wait_for_isolation(number: int) -> None:
    await wait_for_element(POLICY_RULES, "ingress4", f"{get_address(number)} : jump")


async def _serve_routes(daemon: NetworkDaemon, kind: Kind, address: str, numbers: range) -> None:
    """Create Ingresses or HTTPRoutes, and wait for the status and the backend of the last."""

    async def has_status() -> bool:
        return any((await daemon.client.get(kind, f"app-{numbers[-1]}", NAMESPACE)).get("status", {}).values())

    await create_objects(daemon.client, kind, map(build_ingress if kind is INGRESSES else build_route, numbers))
    await poll(has_status)
    await poll(partial(daemon.request_route, address, numbers[-1]))


async def _serve_gateway(daemon: NetworkDaemon, routes: int) -> str:
    """Returns the Gateway's address."""
    await _serve_services(daemon, range(1))
    await create_objects(
        daemon.client, CUSTOMRESOURCEDEFINITIONS, map(build_gateway_definition, GATEWAY_KINDS.values())
    )
    await poll(partial(daemon.client.apply, GATEWAY_KINDS["Gateway"], build_gateway()))
    address = await poll(partial(daemon.get_cluster_ip, service_name("front")))
    await _serve_routes(daemon, ROUTES, address, range(routes))
    return address
