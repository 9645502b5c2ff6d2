"""Starts stores on etcd, and calls that etcd directly."""

from base64 import b64encode
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from actors import Mailbox, Ref, System, child
from orchestrator.daemon.start_failures import explain_start_failure
from orchestrator.store.etcd_api.server import EtcdGateway, GetGatewayUrl
from orchestrator.store.etcd_backend.client import EtcdRefused
from orchestrator.store.etcd_backend.settings import EtcdSettings
from orchestrator.store.etcd_backend.store import EtcdStore
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Batch, Change, ChangeOutcome, Range
from orchestrator.store.store import Store
from tests.store.conformance import RunningStore
from tests.store.grpc_bridge import GATEWAY_URLS, run_bridge


@asynccontextmanager
async def start_etcd_store(url: str, system: System) -> AsyncIterator[RunningStore]:
    def spec() -> Any:
        return child(lambda: EtcdStore([url]), name="over-etcd", mailbox=Mailbox(8192), later=8192)

    running = RunningStore(system, await system.spawn(spec()), restart=lambda: restart())

    async def restart() -> None:
        await system.stop_actor(running.store)
        running.store = await system.spawn(spec())

    yield running


@asynccontextmanager
async def store_over_gateway() -> AsyncIterator[RunningStore]:
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store", mailbox=Mailbox(8192), later=8192))
        gateway: Ref[Any] = await system.spawn(child(lambda: EtcdGateway(store), name="gateway"))
        async with run_bridge(await gateway.ask(GetGatewayUrl())) as url, start_etcd_store(url, system) as running:
            running.url = url
            try:
                yield running
            finally:
                await system.stop()  # The stores end before their bridge.


@asynccontextmanager
async def start_store(*urls: str, **options: Any) -> AsyncIterator[Ref[Any]]:
    async with System() as system:
        yield await system.spawn(child(lambda: EtcdStore(list(urls), **options), name="store"))


async def read_start_failure(url: str, settings: EtcdSettings) -> str:
    with pytest.raises(Exception, match="etcd") as failure:
        async with start_store(url, settings=settings):
            pass
    return explain_start_failure(failure.value, Path("/data"))


def encode_key(key: str) -> str:
    return b64encode(key.encode()).decode()


async def call_etcd(url: str, path: str, body: dict[str, Any], settings: EtcdSettings | None = None) -> Any:
    """Call the JSON gateway, without Podium's client. Only the user of ``settings`` counts."""
    headers = {}
    if settings is not None:
        login = {"name": settings.user, "password": settings.read_password()}
        headers["Authorization"] = (await call_etcd(url, "auth/authenticate", login))["token"]
    async with aiohttp.request("POST", f"{GATEWAY_URLS.get(url, url)}/v3/{path}", json=body, headers=headers) as reply:
        document = await reply.json(content_type=None)
    if not reply.ok:
        raise EtcdRefused(document["message"])
    return document


async def put(store: Ref[Any], key: str, value: bytes = b"value") -> ChangeOutcome:
    return (await store.ask(Batch([Change(key, (value,))]), 60)).results[0].outcome


async def list_keys(store: Ref[Any]) -> list[str]:
    return [value.key for value in (await store.ask(Range(""), 60)).values]


async def enable_authentication(url: str) -> None:
    """Create root, and the user podium with the permissions that the documentation lists."""
    own_keys = {"permType": "WRITE", "key": encode_key("podium"), "range_end": encode_key("podiun")}
    for name in ("root", "podium"):
        await call_etcd(url, "auth/user/add", {"name": name, "password": "first"})
        await call_etcd(url, "auth/role/add", {"name": name})
        await call_etcd(url, "auth/user/grant", {"user": name, "role": name})
    for permission in ({"permType": "READ", "key": "AA==", "range_end": "AA=="}, own_keys):
        await call_etcd(url, "auth/role/grant", {"name": "podium", "perm": permission})
    await call_etcd(url, "auth/enable", {})
