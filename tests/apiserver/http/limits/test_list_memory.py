import asyncio
import json

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.http.limits.list_memory import (
    MAX_BUILDS,
    MAX_LIST_BYTES,
    MAX_USER_LIST_BYTES,
    SMALL_LIST_BYTES,
    ListClaim,
    ListMemory,
)
from orchestrator.client.protocol import Identity
from tests.apiserver.harness import config_map
from tests.apiserver.http.secured_server import CONFIG_MAPS, start_secured_server
from tests.http.limits.clients import run_until, settle


async def hold(memory, user, *values):
    """Hold a list whose values are pairs of a name and a size."""
    claim = ListClaim(Identity(user))
    await memory.hold(claim, list(values), lambda value: value[1], 0)
    return claim


async def is_admitted(memory, user, *groups):
    claim = ListClaim(Identity(user, groups))
    try:
        await memory.wait_for_build(claim)
    except StatusError:
        return False
    memory.release(claim)
    return True


async def test_equal_parts_count_once_until_their_last_list_ends():
    memory, common = ListMemory(), ("common", SMALL_LIST_BYTES)
    first, second = await hold(memory, "ann", ("a", 1), common), await hold(memory, "bob", ("b", 2), common)
    assert memory.held_bytes == SMALL_LIST_BYTES + 3
    memory.release(first)
    assert memory.held_bytes == SMALL_LIST_BYTES + 2
    memory.release(second)
    assert memory.held_bytes == 0


@pytest.mark.parametrize("missing", [0, 1])
async def test_the_lists_of_all_users_share_a_budget(missing):
    memory = ListMemory()
    for user in ("ann", "bob"):
        await hold(memory, user, (user, MAX_LIST_BYTES // 2 - missing))
    assert await is_admitted(memory, "eve") == bool(missing)
    assert await is_admitted(memory, "admin", "system:masters")


@pytest.mark.parametrize("missing", [0, 1])
async def test_the_largest_list_of_a_user_keeps_no_list_waiting(missing):
    memory = ListMemory()
    for size in (2 * MAX_USER_LIST_BYTES, MAX_USER_LIST_BYTES - missing):
        await hold(memory, "ann", ("a", size))
    assert await is_admitted(memory, "ann") == bool(missing)
    assert await is_admitted(memory, "bob")


async def test_a_single_list_beyond_the_budget_keeps_nobody_waiting():
    memory = ListMemory()
    await hold(memory, "ann", ("a", 2 * MAX_LIST_BYTES))
    assert (await is_admitted(memory, "ann"), await is_admitted(memory, "bob")) == (True, True)


async def test_a_burst_is_built_in_turns_of_the_users():
    memory, order, building = ListMemory(), [], []

    async def build(user):
        await memory.wait_for_build(claim := ListClaim(Identity(user)))
        order.append(user)
        building.append(claim)
        assert len(building) <= MAX_BUILDS
        await asyncio.sleep(1)
        building.remove(claim)
        memory.release(claim)

    await asyncio.gather(*map(build, ["ann"] * 10 + ["bob"]))
    assert order.index("bob") == MAX_BUILDS + 1


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.usefixtures("each_transport")
@pytest.mark.nightly_except("plain")
@pytest.mark.parametrize("query", ["", "limit=500", "watch=true"])
async def test_only_large_lists_wait_for_memory(query):
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        for number in range(4):
            await server.api.create("configmaps", config_map(f"large-{number}", text="x" * 600_000))
        await server.api.create("configmaps", {"metadata": {"name": "small", "labels": {"small": "yes"}}})
        memory = server.api.http_server._state.list_memory
        claims = [await hold(memory, user, (user, MAX_LIST_BYTES)) for user in ("bob", "eve")]
        large = await server.send_head(token, "GET", f"{CONFIG_MAPS}?{query}")
        for path in (f"{CONFIG_MAPS}?labelSelector=small&", "/api/v1/serviceaccounts?"):
            assert await (await server.send_head(token, "GET", path + query)).read_status() == 200
        _, selected = await server.call(token, f"{CONFIG_MAPS}?labelSelector=small")
        assert [item["metadata"]["name"] for item in selected["items"]] == ["small"]
        assert large.read() == b""
        for claim in claims:
            memory.release(claim)
        await run_until(lambda: b'"name":"small"' in large.read() and not memory.held_bytes)


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.usefixtures("each_transport")
@pytest.mark.nightly_except("plain")
@pytest.mark.parametrize("query", ["", "?watch=true"])
async def test_readers_of_a_list_share_it_although_the_revision_advances(query):
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        for number in range(20):
            await server.api.create("configmaps", config_map(f"large-{number}", text=json.dumps([number] * 200_000)))
        memory, sizes = server.api.http_server._state.list_memory, []
        for number in range(2):
            await server.create_user(f"user-{number}")
            await (await server.send_head(token, "GET", CONFIG_MAPS + query)).wait_for_response()
            await settle()
            sizes.append(memory.held_bytes)
        assert 0 < sizes[1] - sizes[0] < sizes[0] / 4


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.usefixtures("each_transport")
@pytest.mark.nightly_except("plain")
async def test_a_head_request_for_a_large_document_gets_no_body():
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        connection = await server.send_head(token, "HEAD", "/openapi/v3/api/v1", "Connection: close")
        await run_until(lambda: connection.is_closed)
        head, _, body = connection.read().partition(b"\r\n\r\n")
    assert (head.split()[1], len(body)) == (b"200", 0)
