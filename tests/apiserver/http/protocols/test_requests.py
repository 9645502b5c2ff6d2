"""Requests have the same outcome over HTTP/1.1 and HTTP/2."""

import json

import pytest

from orchestrator.apiserver.http.limits.bodies import BODY_SECONDS, MAX_USER_LARGE_BODIES, MAX_WAITING_BODIES
from orchestrator.http.limits.table import MAX_HEAD_BYTES, STREAM_WINDOW
from tests.apiserver.harness import config_map
from tests.apiserver.http.protocols.harness import PROTOCOLS, encode_config_map, start_scene
from tests.apiserver.http.secured_server import CONFIG_MAPS

pytestmark = [pytest.mark.real_loop, pytest.mark.slow, pytest.mark.parametrize("protocol", PROTOCOLS)]


@pytest.mark.parametrize(
    ("role", "size", "status"), [("cluster-admin", 900_000, 201), (None, 900_000, 403), ("cluster-admin", 4 << 20, 413)]
)
async def test_an_upload_gets_its_status(protocol, role, size, status):
    async with start_scene(protocol) as scene:
        client = await scene.add_user("ann", role)
        assert await scene.finish(client.open(CONFIG_MAPS, "POST", encode_config_map("a", size))) == [status]


async def test_an_upload_without_valid_credentials_gets_401(protocol):
    async with start_scene(protocol) as scene:
        upload = scene.add_client("wrong").open(CONFIG_MAPS, "POST", encode_config_map("a", 900_000))
        assert await scene.finish(upload) == [401]


async def test_a_body_that_trickles_gets_408(protocol):
    async with start_scene(protocol) as scene:
        client = await scene.add_user("ann")
        upload = client.open(CONFIG_MAPS, "POST", encode_config_map("a", 1000), upload_limit=1)
        await scene.run(BODY_SECONDS / 2)
        upload.upload_limit = 2
        assert await scene.finish(upload) == [408]


async def test_a_burst_of_large_writes_ends_in_201_or_429(protocol):
    body, path = encode_config_map("a", STREAM_WINDOW + 1000), f"{CONFIG_MAPS}?dryRun=All"
    async with start_scene(protocol) as scene:
        client = await scene.add_user("ann")
        first = [client.open(path, "POST", body, upload_limit=1) for _ in range(MAX_USER_LARGE_BODIES)]
        await scene.run(0.5)
        others = [client.open(path, "POST", body) for _ in range(MAX_WAITING_BODIES + 20)]
        await scene.run(0.5)
        for call in first:
            call.upload_limit = len(body)
        assert set(await scene.finish(*first)) == {201}
        assert set(await scene.finish(*others)) == {201, 429}
        assert all(b"retry-after" in call.response_headers for call in others if call.status == 429)


@pytest.mark.parametrize("size", [80_000, MAX_HEAD_BYTES - 5000])
async def test_the_first_request_may_have_a_long_head(protocol, size):
    async with start_scene(protocol) as scene:
        client = scene.add_client(await scene.server.create_user("ann", "cluster-admin"))
        watch = client.open(f"{CONFIG_MAPS}?watch=1")
        long = client.open(f"{CONFIG_MAPS}?ignored={'a' * size}")
        assert await scene.finish(long) == [200]
        await scene.server.api.create("configmaps", config_map("later"))
        await scene.run_until(lambda: b"later" in watch.received)


@pytest.mark.parametrize(
    ("query", "types"),
    [
        ("allowWatchBookmarks=true", ["ADDED", "BOOKMARK"]),
        ("allowWatchBookmarks=true&resourceVersion=0", ["ADDED", "BOOKMARK"]),
        ("", ["ADDED"]),
        ("allowWatchBookmarks=true&sendInitialEvents=false&resourceVersionMatch=NotOlderThan", []),
        ("allowWatchBookmarks=true&resourceVersion={revision}", []),
    ],
)
async def test_a_bookmark_ends_the_existing_objects_of_a_watch(protocol, query, types):
    async with start_scene(protocol) as scene:
        client = await scene.add_user("ann")
        await scene.server.api.create("configmaps", config_map("a"))
        query = query.format(revision=(await scene.server.api.list("configmaps")).revision)
        watch = client.open(f"{CONFIG_MAPS}?watch=1&timeoutSeconds=1&{query}")
        assert await scene.finish(watch) == [200]
        assert [json.loads(line)["type"] for line in watch.received.splitlines()] == types
        assert (b"k8s.io/initial-events-end" in watch.received) == ("BOOKMARK" in types)
