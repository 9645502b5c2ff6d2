"""The gateway with a store in memory: behaviour that cannot be compared with etcd."""

import asyncio
import json
from base64 import b64decode
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from actors import Mailbox, Ref, System, child
from orchestrator.store.etcd_api.server import EtcdGateway, GetGatewayUrl
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Batch, Change, Compact, Get, SetQuota
from orchestrator.store.snapshot_file import verify_snapshot_file
from orchestrator.store.store import Store
from tests.store.etcd_api.wire import b64
from tests.support.degradations import read_causes

pytestmark = pytest.mark.real_loop


class GatewayHarness:
    def __init__(self, system: System, store: Ref[Any], url: str, session: aiohttp.ClientSession) -> None:
        self.system = system
        self.store = store
        self.url = url
        self.session = session

    async def post(self, path: str, body: Any) -> tuple[int, Any]:
        async with self.session.post(f"{self.url}/v3/{path}", data=json.dumps(body)) as reply:
            return reply.status, json.loads(await reply.text())


@pytest.fixture
async def door() -> AsyncIterator[GatewayHarness]:
    async with System() as system, aiohttp.ClientSession() as session:
        store = await system.spawn(child(Store, MemoryLog(), name="store", mailbox=Mailbox(8192), later=8192))
        gateway: Ref[Any] = await system.spawn(child(lambda: EtcdGateway(store), name="gateway"))
        yield GatewayHarness(system, store, await gateway.ask(GetGatewayUrl()), session)


async def test_puts_of_many_clients_each_have_their_own_revision(door: GatewayHarness) -> None:
    puts = [door.post("kv/put", {"key": b64(f"k/{number}"), "value": b64("v")}) for number in range(100)]
    revisions = sorted(int(reply["header"]["revision"]) for _, reply in await asyncio.gather(*puts))
    assert revisions == list(range(2, 102))


async def test_a_transaction_ends_among_puts_that_never_stop(door: GatewayHarness) -> None:
    async def put(number: int) -> None:
        for step in range(20):
            await door.post("kv/put", {"key": b64(f"k/{number}"), "value": b64(str(step))})

    async def count() -> None:
        for step in range(1, 11):
            body = {"key": b64("k/"), "range_end": b64("k0")}
            status, reply = await door.post(
                "kv/txn",
                {"success": [{"request_range": body}, {"request_put": {"key": b64("n"), "value": b64(str(step))}}]},
            )
            assert status == 200, reply

    await asyncio.gather(count(), *[put(number) for number in range(8)])
    (value,) = (await door.store.ask(Get(["n"]))).values
    assert value is not None
    assert value.version == 10


async def test_a_full_store_says_so_and_lets_go_of_keys(door: GatewayHarness) -> None:
    await door.post("kv/put", {"key": b64("k"), "value": b64("v")})
    await door.store.ask(SetQuota(1))
    status, reply = await door.post("kv/put", {"key": b64("k"), "value": b64("v")})
    assert (status, reply["error"]) == (429, "etcdserver: mvcc: database space exceeded")
    assert "NOSPACE" in (await door.post("maintenance/status", {}))[1]["errors"][0]
    assert (await door.post("maintenance/alarm", {"action": "GET"}))[1]["alarms"][0]["alarm"] == "NOSPACE"
    async with door.session.get(f"{door.url}/health") as health:
        assert health.status == 503
    assert (await door.post("kv/deleterange", {"key": b64("k")}))[1]["deleted"] == "1"
    assert (await door.post("podium/quota", {"quota_bytes": 0}))[0] == 200
    assert (await door.post("kv/put", {"key": b64("k"), "value": b64("v")}))[0] == 200


async def test_a_snapshot_comes_in_chunks(door: GatewayHarness, tmp_path: Path) -> None:
    await door.post("kv/put", {"key": b64("k"), "value": b64("v" * 600_000)})
    async with door.session.post(f"{door.url}/v3/maintenance/snapshot", data="{}") as reply:
        lines = [json.loads(line)["result"] for line in (await reply.read()).splitlines()]
    assert len(lines) > 1
    (tmp_path / "snapshot").write_bytes(b"".join(b64decode(line["blob"]) for line in lines))
    assert verify_snapshot_file(tmp_path / "snapshot") >= 2
    assert "remaining_bytes" not in lines[-1]


async def test_a_client_that_hangs_up_ends_its_watch(door: GatewayHarness) -> None:
    body = json.dumps({"create_request": {"key": b64("w")}})
    async with door.session.post(f"{door.url}/v3/watch", data=body) as reply:
        assert b'"created":true' in await reply.content.readline()
    for _ in range(200):
        if (await door.post("maintenance/status", {}))[0] == 200 and await _count_watches(door) == 0:
            return
        await asyncio.sleep(0.01)
    raise AssertionError("the watch is still there")


async def _count_watches(gateway: GatewayHarness) -> int:
    from orchestrator.store.protocol import StoreStatus

    watches: int = (await gateway.store.ask(StoreStatus())).watches
    return watches


async def test_a_watch_sees_what_others_write(door: GatewayHarness) -> None:
    body = json.dumps({"create_request": {"key": b64("w/"), "range_end": b64("w0")}})
    async with door.session.post(f"{door.url}/v3/watch", data=body) as reply:
        await reply.content.readline()
        for number in range(3):
            await door.post("kv/put", {"key": b64(f"w/{number}"), "value": b64("x")})
        await door.post("kv/put", {"key": b64("other"), "value": b64("x")})
        batches = [json.loads(await reply.content.readline())["result"]["events"] for _ in range(3)]
    assert [b64decode(event["kv"]["key"]).decode() for events in batches for event in events] == ["w/0", "w/1", "w/2"]


@pytest.mark.parametrize(
    ("path", "status"), [("/v3/nothing", 404), ("/v3/watch", 501), ("/v3/kv/range", 400), ("/v2/keys", 404)]
)
async def test_what_is_not_there_is_said_in_json(door: GatewayHarness, path: str, status: int) -> None:
    async with door.session.post(door.url + path, data="{}") as reply:
        assert reply.status == status
        assert "code" in json.loads(await reply.text())


async def test_a_socket_file_is_its_owners_alone(tmp_path: Path) -> None:
    path = tmp_path / "gateway.sock"
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store"))
        await system.spawn(child(lambda: EtcdGateway(store, path=str(path)), name="gateway"))
        assert path.stat().st_mode & 0o777 == 0o600
    assert not path.exists()


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({"prev_kv": True}, [("3", None), ("4", "3"), ("6", None)]),
        ({"filters": ["NODELETE"]}, [("3", None), ("6", None)]),
        ({"filters": ["NOPUT"]}, [("4", None)]),
        ({"start_revision": 6}, [("6", None)]),
    ],
)
async def test_a_watch_gets_only_the_events_that_it_asks_for(door: GatewayHarness, options, expected) -> None:
    """``expected`` has the revision of each event and of its previous value."""
    request = {"create_request": {"key": b64("b"), "range_end": b64("d"), **options}}
    async with door.session.post(f"{door.url}/v3/watch", json=request) as reply, asyncio.timeout(5):
        await reply.content.readline()
        changes = [
            Change("a", (b"",)),
            Change("b", (b"",)),
            Change("b", None),
            Change("d", (b"",)),
            Change("c", (b"",)),
        ]
        await door.store.ask(Batch(changes))
        await door.system.stop_actor(door.store)
        frame, end = [json.loads(line)["result"] async for line in reply.content]
    assert [(e["kv"]["mod_revision"], e.get("prev_kv", {}).get("mod_revision")) for e in frame["events"]] == expected
    assert all(("version" in event["kv"]) == (event.get("type") != "DELETE") for event in frame["events"])
    assert end["canceled"]


async def test_a_watch_that_cannot_begin_gets_the_reason(door: GatewayHarness) -> None:
    await door.store.ask(Batch([Change("a", (b"",))] * 3))
    await door.store.ask(Compact(3))
    request = {"create_request": {"key": b64("a"), "start_revision": 2}}
    async with door.session.post(f"{door.url}/v3/watch", json=request) as reply, asyncio.timeout(5):
        assert [json.loads(line)["result"].get("compact_revision") async for line in reply.content] == [None, "4"]
    await door.system.stop_actor(door.store)
    assert (await door.post("watch", request))[1]["error"]["http_code"] == 503


@pytest.mark.parametrize(
    ("path", "body", "reason"),
    [
        ("kv/put", {"key": b64("k" * 1025)}, "a key of 1025 characters"),
        ("kv/range", {"key": b64("k"), "sort_order": 3}, "sort_order: expected one of"),
        ("kv/deleterange", {"key": b64("k"), "range_end": b64("l")}, "too many operations"),
    ],
)
async def test_a_request_beyond_a_limit_is_refused(door: GatewayHarness, path, body, reason) -> None:
    await door.store.ask(Batch([Change(f"k{number}", (b"",)) for number in range(129)]))
    status, reply = await door.post(path, body)
    assert (status, reason in reply["error"]) == (400, True)


async def test_a_transaction_does_not_read_its_later_writes(door: GatewayHarness) -> None:
    key = {"key": b64("k")}
    _, reply = await door.post("kv/txn", {"success": [{"request_range": key}, {"request_put": key}]})
    assert "kvs" not in reply["responses"][0]["response_range"]


@pytest.mark.parametrize(("path", "status"), [("/version", 200), ("/v3/kv/put", 501)])
async def test_a_get_request_only_reads(door: GatewayHarness, path, status) -> None:
    async with door.session.get(door.url + path, json={"key": b64("k")}) as reply:
        assert reply.status == status


async def test_a_store_without_a_group_is_its_only_member(door: GatewayHarness) -> None:
    [member] = (await door.post("cluster/member/list", {}))[1]["members"]
    assert (member["name"], member["clientURLs"]) == ("local", [door.url])


async def test_a_watch_without_a_revision_omits_the_past(door: GatewayHarness) -> None:
    await door.post("kv/put", {"key": b64("k")})
    async with door.session.post(f"{door.url}/v3/watch", json={"create_request": {"key": b64("k")}}) as reply:
        await reply.content.readline()
        await door.post("kv/put", {"key": b64("k")})
        assert json.loads(await reply.content.readline())["result"]["events"][0]["kv"]["version"] == "2"


async def test_a_stopped_gateway_accepts_no_connection(door: GatewayHarness) -> None:
    await door.system.stop_actor(door.system.ref("gateway"))
    with pytest.raises(aiohttp.ClientConnectorError):
        await door.session.get(f"{door.url}/version")


async def test_a_socket_path_that_is_too_long_is_a_degradation(door: GatewayHarness, tmp_path: Path) -> None:
    await door.system.spawn(lambda: EtcdGateway(door.store, path=str(tmp_path / ("x" * 108))))
    assert list(read_causes(door.system)) == ["store-socket"]
