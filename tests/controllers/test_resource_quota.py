"""A quota is not exceeded, however late the store commits or the controller's caches follow."""

import asyncio

import pytest

from actors import Actor, Ask, System, child
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.server import ApiServer
from orchestrator.client.kinds import PODS
from orchestrator.client.protocol import Options, Verb
from orchestrator.controllers.accounts.resource_quota import ResourceQuotaController
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Batch, Txn
from orchestrator.store.store import Store
from tests.apiserver.harness import ApiServerHarness, pod, request, start_api_server
from tests.controllers.control_plane import ControlPlaneHarness
from tests.controllers.harness import delay_informer


class SlowPodStore(Actor):
    """Forwards requests to a store, but those that write the pod ``slow`` only after ten seconds."""

    def __init__(self, store):
        self._store = store

    async def receive(self, message):
        if not isinstance(message, Ask):
            return await self._store.tell(message)
        return self.context.later(self._forward_request(message))

    async def _forward_request(self, message):
        changes = message.changes if isinstance(message, Batch) else message.success if isinstance(message, Txn) else ()
        if any(change.key.endswith("/slow") for change in changes):
            await self.context.clock.sleep(10)
        return await self._store.ask(message)


async def start_quota_controller(api, pod_lag_seconds=0.0):
    def delay_pods(informer):
        return delay_informer(informer, pod_lag_seconds if informer._cache.kind == PODS else 0.0)

    await api.create("serviceaccounts", {"metadata": {"name": "default"}})
    informers = api.create_informers(delay_pods)
    client = api.create_controller_client(ResourceQuotaController)
    await api.system.spawn(child(lambda: ResourceQuotaController(client, informers)), name="quota")


async def create_quota(api, name="q", **hard):
    await api.create("resourcequotas", {"metadata": {"name": name}, "spec": {"hard": hard}})
    await asyncio.sleep(5)


async def get_usage(api, name="q"):
    return (await api.get("resourcequotas", name))["status"]["used"]


async def test_a_slow_commit_does_not_free_its_quota() -> None:
    async with System(seed=1) as system:
        store = await system.spawn(Store, MemoryLog(), name="store")
        slow_store = await system.spawn(SlowPodStore, store, name="slow-store")
        api = ControlPlaneHarness(system, await system.spawn(ApiServer, slow_store, ServerConfig(), name="api"))
        await start_quota_controller(api)
        await create_quota(api, pods="1")
        slow_creation = asyncio.create_task(api.create("pods", pod("slow")))
        await asyncio.sleep(5)
        responses = [await api.create("pods", pod("fast")), await slow_creation]
        assert sorted(response.code for response in responses) == [201, 403]


async def test_a_late_cache_does_not_free_a_quota() -> None:
    async with ControlPlaneHarness.start() as api:
        await start_quota_controller(api, pod_lag_seconds=20)
        await create_quota(api, pods="1")
        await asyncio.sleep(60)
        await api.create("pods", pod("first"))
        for _ in range(30):
            await asyncio.sleep(1)
            assert (await api.create("pods", pod("second"))).code == 403
        await api.delete("pods", "first")
        await asyncio.sleep(120)
        assert await get_usage(api) == {"pods": "0"}


async def test_a_write_that_fails_is_not_charged() -> None:
    async with start_api_server() as api:
        await create_quota(api, pods="3")
        await create_quota(api, "count", **{"count/pods": "9"})
        await api.create("pods", pod("a"))
        await asyncio.sleep(1)
        responses = await api.batch(*(request(Verb.CREATE, "pods", body=pod(name)) for name in "abcd"))
        assert [response.code for response in responses] == [409, 201, 201, 403]
        assert (await get_usage(api), await get_usage(api, "count")) == ({"pods": "3"}, {"count/pods": "3"})


async def test_a_dry_run_is_checked_but_not_charged() -> None:
    async with start_api_server() as api:
        await create_quota(api, pods="1")
        codes = [(await api.create("pods", pod(), options=Options(dry_run=dry))).code for dry in (True, False, True)]
        assert codes == [201, 201, 403]


@pytest.mark.parametrize(("resource", "body"), [("pods", pod()), ("services", {"spec": {"ports": [{"port": 80}]}})])
async def test_two_servers_fill_a_quota_exactly(resource, body) -> None:
    async with start_api_server() as api:
        second_server = await api.system.spawn(ApiServer, api.store, ServerConfig(), name="second")
        await create_quota(api, **{f"count/{resource}": "40"})
        creation = request(Verb.CREATE, resource, body=body | {"metadata": {"generateName": "web-"}})
        servers = (api, ApiServerHarness(api.system, second_server))
        batches = await asyncio.gather(*(server.batch(*[creation] * 30) for server in servers))
        assert sorted(response.code for batch in batches for response in batch) == [201] * 40 + [403] * 20


async def test_an_object_that_was_not_charged_is_counted_at_once() -> None:
    config = ServerConfig(admission=tuple(name for name in ServerConfig().admission if name != "ResourceQuota"))
    async with ControlPlaneHarness.start(config) as api:
        await start_quota_controller(api)
        await create_quota(api, pods="1")
        await api.create("pods", pod())
        await asyncio.sleep(1)
        assert await get_usage(api) == {"pods": "1"}
