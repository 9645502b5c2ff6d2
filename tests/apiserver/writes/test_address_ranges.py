"""Two API servers with one store never assign the same address or port, even at the same time."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

from actors import Mailbox, System, child
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.server import ApiServer
from orchestrator.apiserver.writes.commit import SERVICE_RANGES_KEY
from orchestrator.client.protocol import Response
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Get
from orchestrator.store.store import Store
from tests.apiserver.harness import ApiServerHarness, body_of

CONFIG = ServerConfig(service_cidr="10.96.0.0/26", node_port_first=30000, node_port_last=30059)
"""Small ranges, in which two independent servers would soon choose the same address."""
SERVERS = 2


@asynccontextmanager
async def start_servers() -> AsyncIterator[list[ApiServerHarness]]:
    async with System(seed=1) as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store", mailbox=Mailbox(8192), later=8192))
        servers = [
            await system.spawn(partial(ApiServer, store, CONFIG), name=f"api-{number}") for number in range(SERVERS)
        ]
        yield [ApiServerHarness(system, server) for server in servers]
        for server in servers:
            await system.stop_actor(server)


def service(name: str, **spec: Any) -> dict[str, Any]:
    return {"metadata": {"name": name}, "spec": {"ports": [{"port": 80}], "type": "NodePort", **spec}}


async def read_ranges_guard(harness: ApiServerHarness) -> Any:
    return (await harness.system.ref("store").ask(Get([SERVICE_RANGES_KEY]))).values[0]


async def create_concurrently(
    first: ApiServerHarness, second: ApiServerHarness, **spec: Any
) -> tuple[Response, Response]:
    return await asyncio.gather(
        first.create("services", service("a", **spec)), second.create("services", service("b", **spec))
    )


async def test_services_made_at_once_at_two_servers_have_addresses_and_ports_of_their_own() -> None:
    async with start_servers() as harnesses:
        responses = await asyncio.gather(
            *[harnesses[number % SERVERS].create("services", service(f"s-{number}")) for number in range(40)]
        )
        specs = [body_of(response)["spec"] for response in responses]
        assert [response.code for response in responses] == [201] * 40
        assert len({spec["clusterIP"] for spec in specs}) == 40
        assert len({spec["ports"][0]["nodePort"] for spec in specs}) == 40
        assert len({response.revision for response in responses}) == 40, "a watch can be resumed after each of them"


async def test_an_address_requested_at_two_servers_at_once_is_given_to_one() -> None:
    async with start_servers() as (first, second):
        responses = await create_concurrently(first, second, clusterIP="10.96.0.20")
        assert sorted(response.code for response in responses) == [201, 422]
        refused = next(body_of(response) for response in responses if response.code == 422)
        assert "provided IP is already allocated" in refused["message"]


async def test_a_node_port_requested_at_two_servers_at_once_is_given_to_one() -> None:
    async with start_servers() as (first, second):
        responses = await create_concurrently(first, second, ports=[{"port": 80, "nodePort": 30007}])
        assert sorted(response.code for response in responses) == [201, 422]


async def test_a_name_that_is_taken_is_refused_and_what_came_with_it_is_made() -> None:
    async with start_servers() as (first, _):
        await first.create("services", service("a"))
        again, beside = await create_concurrently(first, first)
        assert (again.code, body_of(again)["reason"]) == (409, "AlreadyExists")
        assert beside.code == 201


async def test_an_update_that_takes_a_port_is_guarded_too() -> None:
    async with start_servers() as (first, second):
        for harness, name in ((first, "a"), (second, "b")):
            await harness.create("services", service(name, type="ClusterIP"))

        async def open_port(harness: ApiServerHarness, name: str) -> int:
            stored = await harness.get("services", name)
            stored["spec"]["type"], stored["spec"]["ports"] = "NodePort", [{"port": 80, "nodePort": 30007}]
            return (await harness.update("services", stored)).code

        assert sorted(await asyncio.gather(open_port(first, "a"), open_port(second, "b"))) == [200, 422]


async def test_what_takes_nothing_leaves_the_guard_alone() -> None:
    async with start_servers() as (first, _):
        await first.create("services", service("a"))
        before = await read_ranges_guard(first)
        await first.create("services", service("headless", clusterIP="None", type="ClusterIP"))
        await first.patch("services", "a", {"metadata": {"labels": {"x": "y"}}})
        await first.delete("services", "a")
        assert await read_ranges_guard(first) == before


async def test_an_address_that_another_server_took_back_is_given_again() -> None:
    async with start_servers() as (first, second):
        for _ in range(3):
            for harness in (first, second):
                assert (await harness.create("services", service("a", clusterIP="10.96.0.20"))).code == 201
                assert (await harness.delete("services", "a")).code == 200
                await first.system.clock.sleep(0.1)
