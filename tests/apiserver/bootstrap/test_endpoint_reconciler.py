from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

from actors import Ref, Restart, System, child
from actors.testing import SimulatedClock
from orchestrator.apiserver.bootstrap.endpoint_reconciler import (
    MASTER_LEASES,
    RECONCILE_SECONDS,
    TTL_SECONDS,
    plan_endpoint_changes,
)
from orchestrator.apiserver.bootstrap.endpoints import ServerAddress, build_api_endpoints
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.server import ApiServer
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Batch, Change, LeaseGrant
from orchestrator.store.store import Store
from tests.apiserver.harness import ApiServerHarness, body_of

FIRST, SECOND, OTHER_PORT = (
    ServerAddress(6443, "10.0.0.1"),
    ServerAddress(6443, "10.0.0.2"),
    ServerAddress(6444, "10.0.0.1"),
)


class Servers:
    """API servers over one store."""

    def __init__(self, system: System, clock: SimulatedClock, store: Ref[Any]) -> None:
        self.system = system
        self.clock = clock
        self.store = store
        self.harnesses: dict[ServerAddress, ApiServerHarness] = {}

    async def start(self, server: ServerAddress, *, several: bool = True) -> None:
        config = ServerConfig(advertise_address=server.address, advertise_port=server.port, several=several)
        spec = child(partial(ApiServer, self.store, config), name=_actor_name(server), restart=Restart.TEMPORARY)
        ref = await self.system.spawn(spec)
        self.harnesses[server] = ApiServerHarness(self.system, ref)
        await self.clock.advance(RECONCILE_SECONDS)

    async def stop(self, server: ServerAddress) -> None:
        await self.system.stop_actor(self.system.ref(_actor_name(server)))

    async def kill(self, server: ServerAddress) -> None:
        self.system.kill(_actor_name(server))
        while any(node.path == _actor_name(server) for node in self.system.tree().children):
            await self.clock.advance(0.0)

    async def slices(self, seen_by: ServerAddress) -> dict[str, tuple[list[str], int]]:
        listed = await self.harnesses[seen_by].list("endpointslices")
        slices = {}
        for item in listed.items or ():
            endpoint_slice = item.decode()
            addresses = [endpoint["addresses"][0] for endpoint in endpoint_slice["endpoints"]]
            slices[endpoint_slice["metadata"]["name"]] = (addresses, endpoint_slice["ports"][0]["port"])
        return slices


def _actor_name(server: ServerAddress) -> str:
    return f"{server.port}-{server.address}"


@asynccontextmanager
async def start_servers() -> AsyncIterator[Servers]:
    clock = SimulatedClock()
    async with System(seed=1, clock=clock) as system:
        yield Servers(system, clock, await system.spawn(Store, MemoryLog(), name="store"))


async def test_each_server_stands_in_the_endpoints() -> None:
    async with start_servers() as servers:
        await servers.start(FIRST)
        await servers.start(SECOND)
        assert await servers.slices(FIRST) == {"kubernetes": (["10.0.0.1", "10.0.0.2"], 6443)}
        endpoints = await servers.harnesses[FIRST].get("endpoints", "kubernetes")
        assert endpoints["subsets"][0]["addresses"] == [{"ip": "10.0.0.1"}, {"ip": "10.0.0.2"}]


async def test_a_port_of_its_own_is_a_slice_of_its_own() -> None:
    async with start_servers() as servers:
        await servers.start(FIRST)
        await servers.start(OTHER_PORT)
        slices = await servers.slices(FIRST)
        assert slices == {"kubernetes": (["10.0.0.1"], 6443), "kubernetes-6444-ipv4": (["10.0.0.1"], 6444)}


async def test_who_died_is_left_out_when_its_lease_is_over() -> None:
    async with start_servers() as servers:
        lease = (await servers.store.ask(LeaseGrant(TTL_SECONDS))).lease
        await servers.store.ask(Batch([Change(f"{MASTER_LEASES}6443/10.0.0.9", (b"",), lease=lease)]))
        await servers.start(FIRST)
        assert await servers.slices(FIRST) == {"kubernetes": (["10.0.0.1", "10.0.0.9"], 6443)}
        await servers.clock.advance(TTL_SECONDS)
        assert await servers.slices(FIRST) == {"kubernetes": (["10.0.0.1"], 6443)}


async def test_who_stops_says_so() -> None:
    async with start_servers() as servers:
        await servers.start(FIRST)
        await servers.start(SECOND)
        await servers.stop(SECOND)
        assert await servers.slices(FIRST) == {"kubernetes": (["10.0.0.1"], 6443)}


async def test_the_last_one_that_stops_stays() -> None:
    async with start_servers() as servers:
        await servers.start(FIRST)
        await servers.stop(FIRST)
        await servers.start(SECOND, several=False)
        await servers.stop(SECOND)
        await servers.start(OTHER_PORT)
        assert await servers.slices(OTHER_PORT) == {"kubernetes": (["10.0.0.1"], 6444)}


async def test_who_comes_back_at_once_is_never_left_out() -> None:
    async with start_servers() as servers:
        await servers.start(FIRST)
        await servers.start(SECOND)
        await servers.kill(SECOND)
        await servers.start(SECOND)
        for _ in range(4):
            await servers.clock.advance(RECONCILE_SECONDS / 2)
            assert await servers.slices(FIRST) == {"kubernetes": (["10.0.0.1", "10.0.0.2"], 6443)}


async def test_servers_that_are_well_write_nothing() -> None:
    async with start_servers() as servers:
        await servers.start(FIRST)
        await servers.start(SECOND)
        before = (await servers.harnesses[FIRST].list("endpointslices")).revision
        await servers.clock.advance(10 * RECONCILE_SECONDS)
        assert (await servers.harnesses[FIRST].list("endpointslices")).revision == before


async def test_the_only_server_corrects_what_another_address_left() -> None:
    async with start_servers() as servers:
        await servers.start(FIRST, several=False)
        await servers.stop(FIRST)
        await servers.start(OTHER_PORT, several=False)
        assert await servers.slices(OTHER_PORT) == {"kubernetes": (["10.0.0.1"], 6444)}
        endpoints = await servers.harnesses[OTHER_PORT].get("endpoints", "kubernetes")
        assert endpoints["subsets"][0]["ports"][0]["port"] == 6444


async def test_a_slice_of_another_service_stays() -> None:
    async with start_servers() as servers:
        await servers.start(FIRST)
        other = {
            "metadata": {"name": "kubernetes-dashboard-x7k2p", "labels": {"kubernetes.io/service-name": "dashboard"}},
            "addressType": "IPv4",
            "endpoints": [{"addresses": ["10.1.0.1"]}],
            "ports": [{"port": 80}],
        }
        assert body_of(await servers.harnesses[FIRST].create("endpointslices", other))["kind"] == "EndpointSlice"
        await servers.start(OTHER_PORT)
        assert "kubernetes-dashboard-x7k2p" in await servers.slices(FIRST)


def test_what_stands_as_it_should_is_left_alone() -> None:
    wanted = build_api_endpoints([FIRST, OTHER_PORT])
    assert [change.expect for change in plan_endpoint_changes(wanted, {}, "now", lambda: "uid")] == [0, 0, 0]
