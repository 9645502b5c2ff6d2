"""Two API servers with one store never assign the same address or port, even at the same time."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

from actors import Mailbox, System, child
from orchestrator.apimachinery import errors
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.server import ApiServer
from orchestrator.apiserver.storage import StoreClient
from orchestrator.apiserver.writes.allocation_guard import SERVICE_RANGES_KEY
from orchestrator.client.protocol import Response
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Batch, Change, Get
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


async def test_the_services_of_one_server_do_not_wait_for_each_other(monkeypatch) -> None:
    commit, started, most_in_flight = StoreClient.commit_atomically, set(), 0

    async def count_commits(storage, changes, *args):
        nonlocal most_in_flight
        started.add(changes[0].key)
        most_in_flight = max(most_in_flight, len(started))
        results = await commit(storage, changes, *args)
        started.remove(changes[0].key)
        return results

    async with start_servers() as (first, _):
        await first.create("services", service("a"))
        monkeypatch.setattr(StoreClient, "commit_atomically", count_commits)
        responses = await asyncio.gather(*[first.create("services", service(f"s-{number}")) for number in range(10)])
        assert len({response.revision for response in responses if response.code == 201}) == most_in_flight == 10


async def test_two_busy_servers_that_take_turns_never_share_an_address() -> None:
    async with start_servers() as harnesses:
        for number in range(20, 40):
            await harnesses[number % SERVERS].create(
                "services", service(f"own-{number}", clusterIP=f"10.96.0.{number + 20}")
            )
            wanted = service(f"s-{number}", clusterIP=f"10.96.0.{number}")
            other = service(f"t-{number}", clusterIP=f"10.96.0.{number}")
            responses = await asyncio.gather(
                harnesses[0].create("services", wanted), harnesses[1].create("services", other)
            )
            assert sorted(response.code for response in responses) == [201, 422]


async def store_unwatched_service(harness: ApiServerHarness, monkeypatch, address: str, *changes: Change) -> None:
    """Store a Service with ``address`` that the mirrors learn of only by reading all Services."""
    store = harness.system.ref("store")
    [template] = (await store.ask(Get(["core/services/default/a"]))).values
    parts = tuple(part.replace(b"10.96.0.20", address.encode()) for part in template.parts)
    monkeypatch.setattr(ObjectMirror, "apply_watch_events", lambda *args: None)
    await store.ask(Batch([Change("core/services/default/hidden", parts), *changes]))


async def test_the_allocation_of_an_earlier_release_takes_the_token_away(monkeypatch) -> None:
    async with start_servers() as (first, _):
        await first.create("services", service("a", clusterIP="10.96.0.20", type="ClusterIP"))
        await store_unwatched_service(first, monkeypatch, "10.96.0.21", Change(SERVICE_RANGES_KEY, (b"",)))
        assert (await first.create("services", service("b", clusterIP="10.96.0.21"))).code == 422


async def test_a_commit_with_an_unknown_outcome_makes_the_server_read_all_services(monkeypatch) -> None:
    async def lose_reply(*args):
        raise errors.timeout("the reply was lost")

    async with start_servers() as (first, _):
        await first.create("services", service("a", clusterIP="10.96.0.20", type="ClusterIP"))
        with monkeypatch.context() as patches:
            patches.setattr(StoreClient, "commit_atomically", lose_reply)
            assert (await first.create("services", service("hidden", clusterIP="10.96.0.21"))).code == 504
        await store_unwatched_service(first, monkeypatch, "10.96.0.21")
        assert (await first.create("services", service("b", clusterIP="10.96.0.21"))).code == 422


async def test_a_server_without_a_token_notices_the_allocation_of_another_server(monkeypatch) -> None:
    async with start_servers() as (first, second):
        await first.create("services", service("a"))
        assert (
            await second.create("services", service("a"))
        ).code == 409  # It reads all Services, but stores no token.
        monkeypatch.setattr(ObjectMirror, "apply_watch_events", lambda *args: None)
        for server, name, code in ((first, "b", 201), (second, "c", 422)):
            assert (await server.create("services", service(name, clusterIP="10.96.0.5"))).code == code


async def test_an_address_that_was_reserved_before_the_services_were_read_is_checked_again(monkeypatch) -> None:
    async def delay_late_service(write):
        await asyncio.sleep(1 if write.name == "late" else 0)

    async with ApiServerHarness.start(plugins=[Plugin("slow", delay_late_service, is_external=True)]) as api:
        await api.create("services", service("a", clusterIP="10.96.0.20", type="ClusterIP"))
        await store_unwatched_service(api, monkeypatch, "10.96.0.21", Change(SERVICE_RANGES_KEY, (b"",)))
        bodies = service("late", clusterIP="10.96.0.21"), service("b")
        responses = await asyncio.gather(*[api.create("services", body) for body in bodies])
        assert [response.code for response in responses] == [422, 201]
