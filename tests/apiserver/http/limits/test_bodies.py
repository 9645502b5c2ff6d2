import gzip
import json

import pytest

from orchestrator.apiserver.frontend_messages import FetchServerInfo
from orchestrator.apiserver.http.encoding.bodies import MAX_BODY_BYTES
from orchestrator.apiserver.http.limits.bodies import (
    BODY_SECONDS,
    DECISION_SECONDS,
    MAX_LARGE_BODIES,
    MAX_USER_LARGE_BODIES,
    MAX_WAITING_BODIES,
    SMALL_BODY_BYTES,
)
from orchestrator.apiserver.http.limits.turns import WAIT_SECONDS
from orchestrator.client.protocol import Verb
from tests.apiserver.harness import config_map, request
from tests.apiserver.http.secured_server import CONFIG_MAPS, start_secured_server
from tests.http.limits.clients import settle

pytestmark = [pytest.mark.real_loop, pytest.mark.usefixtures("each_transport")]
CONTINUE = b"HTTP/1.1 100 Continue\r\n\r\n"
JSON = {"Content-Type": "application/json"}


async def begin_upload(server, token, size=SMALL_BODY_BYTES + 1, method="POST", path=CONFIG_MAPS):
    """Send a head that asks for ``100 Continue``, which shows when the server begins to read the body."""
    content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
    headers = (f"Content-Length: {size}", "Expect: 100-continue", f"Content-Type: {content_type}")
    return await server.send_head(token, method, path, *headers)


async def count_taken_seats(server):
    await settle()
    levels = (await server.api.api.ask(FetchServerInfo("flows"))).body
    return sum(value for level in levels.values() for name, _, value in level if name == "current_executing_requests")


@pytest.mark.parametrize("size", [10, MAX_BODY_BYTES])
async def test_a_caller_without_permission_is_refused_before_the_body_is_read(size):
    async with start_secured_server() as server:
        callers = [("", 403), ("invalid", 401), (await server.create_user("ann"), 403)]
        for method, path in (("POST", ""), ("PUT", "/a"), ("PATCH", "/a"), ("DELETE", "/a"), ("DELETE", "")):
            for token, status in callers:
                assert (
                    await (await begin_upload(server, token, size, method, CONFIG_MAPS + path)).read_status() == status
                )


async def test_a_cached_permission_grants_no_access_and_expires():
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        assert (await server.call(token, CONFIG_MAPS, "POST", json=config_map("a")))[0] == 201
        await server.api.ask(request(Verb.DELETE, "clusterrolebindings", "ann", namespace=""))
        await settle()
        assert (await server.call(token, CONFIG_MAPS, "POST", json=config_map("b")))[0] == 403
        assert await (await begin_upload(server, token)).read_status() == 403
        await server.time.advance(DECISION_SECONDS + 1)
        assert await (await begin_upload(server, token, 10)).read_status() == 403


@pytest.mark.parametrize(("size", "seats"), [(SMALL_BODY_BYTES, 0), (SMALL_BODY_BYTES + 1, 1)])
async def test_a_large_body_holds_a_concurrency_slot_while_it_arrives(size, seats):
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        finishing, leaving = await begin_upload(server, token, size), await begin_upload(server, token, size)
        assert (await finishing.read_status(), await leaving.read_status()) == (100, 100)
        assert await count_taken_seats(server) == 2 * seats
        finishing.received.clear()
        await finishing.send(json.dumps(config_map("a")).encode().ljust(size))
        assert await finishing.read_status() == 201
        leaving.close()
        assert await count_taken_seats(server) == 0


async def test_a_trickling_body_ends_with_408():
    async with start_secured_server() as server:
        client = await begin_upload(server, await server.create_user("ann", "cluster-admin"))
        assert await client.read_status() == 100
        client.received.clear()
        await server.time.advance(BODY_SECONDS - 1)
        assert (await client.send(b"{")).read() == b""
        await server.time.advance(2)
        assert await client.read_status() == 408
        assert await count_taken_seats(server) == 0


@pytest.mark.slow
async def test_a_user_sends_few_large_bodies_at_once_and_delays_nobody_else():
    async with start_secured_server() as server:
        ann, bob = await server.create_user("ann", "cluster-admin"), await server.create_user("bob", "cluster-admin")
        uploads = [await begin_upload(server, ann) for _ in range(MAX_USER_LARGE_BODIES + MAX_WAITING_BODIES)]
        assert [upload.read() for upload in uploads] == [CONTINUE] * MAX_USER_LARGE_BODIES + [b""] * MAX_WAITING_BODIES
        assert await (await begin_upload(server, ann)).read_status() == 429
        assert await (await begin_upload(server, bob)).read_status() == 100
        assert (await server.call(ann, CONFIG_MAPS, "POST", json=config_map("small")))[0] == 201
        uploads[0].close()
        assert await uploads[MAX_USER_LARGE_BODIES].read_status() == 100
        await server.time.advance(WAIT_SECONDS - 1)
        assert uploads[-1].read() == b""
        await server.time.advance(2)
        assert await uploads[-1].read_status() == 429


async def test_all_users_together_send_a_limited_number_of_large_bodies():
    async with start_secured_server() as server:
        tokens = [await server.create_user(f"user-{number}", "cluster-admin") for number in range(5)]
        uploads = [await begin_upload(server, tokens[number % 5]) for number in range(MAX_LARGE_BODIES + 1)]
        assert [upload.read() for upload in uploads] == [CONTINUE] * MAX_LARGE_BODIES + [b""]
        masters = ("Impersonate-User: root", "Impersonate-Group: system:masters")
        headers = (f"Content-Length: {MAX_BODY_BYTES}", "Expect: 100-continue", *masters)
        assert await (await server.send_head(tokens[0], "POST", CONFIG_MAPS, *headers)).read_status() == 100


BODY = json.dumps(config_map("a")).encode()


@pytest.mark.parametrize(
    ("encoding", "make_body", "status"),
    [
        ("gzip", lambda: gzip.compress(BODY.ljust(MAX_BODY_BYTES)), 201),
        ("gzip", lambda: gzip.compress(BODY.ljust(MAX_BODY_BYTES + 1)), 413),
        ("gzip", lambda: gzip.compress(BODY)[:-4], 400),
        ("gzip", lambda: BODY, 400),
        ("br", lambda: BODY, 415),
    ],
)
async def test_a_compressed_body_is_limited_by_its_decompressed_size(encoding, make_body, status):
    async with start_secured_server() as server:
        token, headers = await server.create_user("ann", "cluster-admin"), JSON | {"Content-Encoding": encoding}
        assert (await server.call(token, CONFIG_MAPS, "POST", headers, data=make_body()))[0] == status


async def test_a_chunked_body_is_limited_too():
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        client = await server.send_head(token, "POST", CONFIG_MAPS, "Transfer-Encoding: chunked")
        await client.send(b"%x\r\n" % (MAX_BODY_BYTES + 1) + bytes(MAX_BODY_BYTES + 1))
        assert await client.read_status() == 413
