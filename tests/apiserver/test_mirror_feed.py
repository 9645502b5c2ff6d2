"""The mirror of an API server follows the writes of other servers."""

from functools import partial

from actors import System
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.keys import resource_prefix
from orchestrator.apiserver.server import ApiServer
from orchestrator.apiserver.storage import StoreClient
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Refusal, Unwatch, WatchEnded
from orchestrator.store.store import Store
from tests.apiserver.harness import ApiServerHarness, body_of, pod

LIMIT_RANGE = {"metadata": {"name": "limits"}, "spec": {"limits": [{"type": "Container", "default": {"cpu": "250m"}}]}}


async def test_a_watch_that_the_store_ends_is_replaced_and_misses_no_change(monkeypatch):
    prefix, watches, open_watch = resource_prefix("", "limitranges"), {}, StoreClient.watch

    async def record_watch(self, request):
        opened = await open_watch(self, request)
        watches[request.tag] = opened.watch
        return opened

    monkeypatch.setattr(StoreClient, "watch", record_watch)
    async with System() as system:
        store = await system.spawn(partial(Store, MemoryLog()))
        servers = [await system.spawn(partial(ApiServer, store, ServerConfig())) for _ in range(2)]
        author, follower = (ApiServerHarness(system, server) for server in servers)
        await author.create("serviceaccounts", {"metadata": {"name": "default"}})
        await store.tell(Unwatch(watches[prefix]))
        await author.create("limitranges", LIMIT_RANGE)
        await follower.api.tell(WatchEnded(watches[prefix], prefix, Refusal.SLOW, "too many events waited"))
        await follower.settle()
        [container] = body_of(await follower.create("pods", pod()))["spec"]["containers"]
        assert container["resources"]["limits"] == {"cpu": "250m"}
