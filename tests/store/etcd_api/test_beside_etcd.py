"""The gateway and a real etcd are sent the same requests and must answer identically, field by field."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from actors import Mailbox, System, child
from orchestrator.store.etcd_api.server import EtcdGateway, GetGatewayUrl
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.store import Store
from tests.store import etcd
from tests.store.etcd_api.requests import ALL, REQUESTS, WATCHED, WATCHES

pytestmark = pytest.mark.e2e
SERVER_SPECIFIC_FIELDS = ("cluster_id", "member_id", "raft_term")
"""Fields whose values differ between any two servers."""
ERROR_TEXT_FIELDS = ("message", "error")
"""Fields with error texts, some of which are those of Go's JSON decoder."""


@pytest.fixture
async def urls(tmp_path: Path) -> AsyncIterator[tuple[str, str]]:
    with etcd.run_etcd(tmp_path / "etcd") as etcd_url:
        async with System() as system:
            store = await system.spawn(child(Store, MemoryLog(), name="store", mailbox=Mailbox(8192)))
            gateway = await system.spawn(child(lambda: EtcdGateway(store), name="gateway"))
            yield etcd_url, await gateway.ask(GetGatewayUrl())


async def post_request(session: aiohttp.ClientSession, url: str, path: str, body: Any) -> tuple[int, Any]:
    async with session.post(f"{url}/v3/{path}", data=json.dumps(body)) as response:
        return response.status, without_server_fields(json.loads(await response.text()))


def without_server_fields(value: Any) -> Any:
    if isinstance(value, list):
        return [without_server_fields(item) for item in value]
    if isinstance(value, dict):
        return {name: without_server_fields(item) for name, item in value.items() if name not in SERVER_SPECIFIC_FIELDS}
    return value


async def test_requests_get_the_same_responses(urls: tuple[str, str]) -> None:
    different = []
    async with aiohttp.ClientSession() as session:
        for path, body in REQUESTS:
            expected, actual = [await post_request(session, url, path, body) for url in urls]
            if "error" in expected[1] and "etcdserver" not in expected[1]["error"]:
                expected, actual = [(code, sorted(response_body)) for code, response_body in (expected, actual)]
            if expected != actual:
                different.append(f"{path} {json.dumps(body)}\n  etcd {expected}\n  ours {actual}")
    assert not different, f"{len(different)} of {len(REQUESTS)}\n" + "\n".join(different)


async def collect_events(session: aiohttp.ClientSession, url: str, create: Any, last: str) -> list[Any]:
    """The events of a watch until revision ``last`` or its end. It does not matter how they are distributed over
    messages."""
    messages: list[Any] = []
    timeout = aiohttp.ClientTimeout(total=3)
    try:
        async with session.post(
            f"{url}/v3/watch", data=json.dumps({"create_request": create}), timeout=timeout
        ) as response:
            async for line in response.content:
                result = without_server_fields(json.loads(line)["result"])
                messages += result.pop("events", [])
                result.pop("header")
                if result:
                    messages.append(result)
                if any(event.get("kv", {}).get("mod_revision") == last for event in messages):
                    break
    except TimeoutError:
        pass
    return messages


async def test_watches_see_the_same(urls: tuple[str, str]) -> None:
    by_server = []
    async with aiohttp.ClientSession() as session:
        for url in urls:
            for path, body in WATCHED:
                assert (await post_request(session, url, path, body))[0] == 200
            streams = await asyncio.gather(*[collect_events(session, url, create, "8") for create in WATCHES])
            await post_request(session, url, "kv/compaction", {"revision": 6})
            by_server.append([*streams, await collect_events(session, url, {**ALL, "start_revision": 3}, "8")])
    for number, (expected, actual) in enumerate(zip(*by_server, strict=True)):
        assert expected == actual, f"watch {number}"
