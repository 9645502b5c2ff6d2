"""The gateway and a real etcd are sent the same requests and must answer identically, field by field."""

import asyncio
import gzip
import json
import os
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from tests.store.etcd_api.requests import ALL, REQUESTS, WATCHED, WATCHES

RECORDING = Path(__file__).with_name("etcd_responses.json.gz")
"""The responses of etcd to ``REQUESTS``. To record them again, run this file with ``RECORD_ETCD=1``."""
SERVER_SPECIFIC_FIELDS = ("cluster_id", "member_id", "raft_term")
"""Fields whose values differ between any two servers."""
ERROR_TEXT_FIELDS = ("message", "error")
"""Fields with error texts, some of which are those of Go's JSON decoder."""


async def post_request(session: aiohttp.ClientSession, url: str, path: str, body: Any) -> tuple[int, Any]:
    async with session.post(f"{url}/v3/{path}", data=json.dumps(body)) as response:
        return response.status, without_server_fields(json.loads(await response.text()))


def without_server_fields(value: Any) -> Any:
    if isinstance(value, list):
        return [without_server_fields(item) for item in value]
    if isinstance(value, dict):
        return {name: without_server_fields(item) for name, item in value.items() if name not in SERVER_SPECIFIC_FIELDS}
    return value


async def collect_responses(url: str) -> list[Any]:
    responses = []
    async with aiohttp.ClientSession() as session:
        for path, body in REQUESTS:
            status, response = await post_request(session, url, path, body)
            if "grantedTTL" in response:  # The remaining time depends on the speed of the machine.
                response["TTL"] = 200 < int(response["TTL"]) <= 300
            is_decoder_error = "error" in response and not response["error"].startswith("etcdserver:")
            responses.append([status, sorted(response) if is_decoder_error else response])
    return responses


def check_responses(responses: list[Any]) -> None:
    recorded = json.loads(gzip.decompress(RECORDING.read_bytes()))
    for request, expected, actual in zip(REQUESTS, recorded, responses, strict=True):
        assert actual == expected, request


@pytest.mark.e2e
async def test_etcd_gives_the_recorded_responses(etcd_url: str) -> None:
    responses = await collect_responses(etcd_url)
    if os.environ.get("RECORD_ETCD"):
        RECORDING.write_bytes(gzip.compress(json.dumps(responses).encode(), mtime=0))
    check_responses(responses)


@pytest.mark.real_loop
async def test_the_gateway_gives_the_recorded_responses(gateway_url: str) -> None:
    check_responses(await collect_responses(gateway_url))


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


@pytest.mark.e2e
async def test_watches_see_the_same(etcd_url: str, gateway_url: str) -> None:
    by_server = []
    async with aiohttp.ClientSession() as session:
        for url in (etcd_url, gateway_url):
            for path, body in WATCHED:
                assert (await post_request(session, url, path, body))[0] == 200
            streams = await asyncio.gather(*[collect_events(session, url, create, "8") for create in WATCHES])
            await post_request(session, url, "kv/compaction", {"revision": 6})
            by_server.append([*streams, await collect_events(session, url, {**ALL, "start_revision": 3}, "8")])
    for number, (expected, actual) in enumerate(zip(*by_server, strict=True)):
        assert expected == actual, f"watch {number}"
