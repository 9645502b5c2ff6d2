"""The API servers of one daemon's processes apply every rule that was committed before a request, by any server."""

import asyncio
from contextlib import asynccontextmanager, closing, suppress
from functools import partial
from types import SimpleNamespace

import pytest

from actors import Down, System
from actors.remote_errors import DISCONNECTED
from orchestrator.apimachinery import errors
from orchestrator.apiserver import mirror_feed
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.mirror_feed import StampSlot
from orchestrator.apiserver.server import ApiServer
from orchestrator.apiserver.storage import StoreClient
from orchestrator.apiserver.worker_server import WorkerApiServer
from orchestrator.client.protocol import ApiRequest, Identity, Verb
from orchestrator.embedding.injection.delayed_watcher import DelayedWatcher
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.mvcc import watch
from orchestrator.store.protocol import DEFAULT_WATCH_CREDIT, Batch, Change, Get, StoreStatus, Unwatch
from orchestrator.store.store import Store
from orchestrator.store.watch_stamps import CLOSED, WatchStamps
from tests.apiserver.admission.policies.builders import create_validating_policy, status_message
from tests.apiserver.admission.webhooks.webhook_server import create_webhook_configuration, webhook
from tests.apiserver.harness import ApiServerHarness, body_of, config_map, pod, request

LAG_SECONDS = 3.0


@asynccontextmanager
async def start_servers(config=None, tokens=None):
    """Two servers of one store. The mirror of each server gets its frames ``lag`` seconds late."""
    config, servers = config or ServerConfig(), SimpleNamespace(lag=0.0)

    def delay(create, *args, slot, **options):
        return lambda: DelayedWatcher(
            create(*args, config, stamp_slot=StampSlot(stamps, slot), **options), lambda: servers.lag, lambda: False
        )

    with closing(WatchStamps.create(2)) as stamps:
        async with System(seed=1) as system:
            store = await system.spawn(partial(Store, MemoryLog(), stamps=stamps), name="store")
            first = await system.spawn(delay(ApiServer, store, slot=0, tokens=tokens), name="first")
            worker = await system.spawn(delay(WorkerApiServer, first, store, slot=1), name="worker")
            servers.first, servers.worker = (ApiServerHarness(system, api, store=store) for api in (first, worker))
            servers.stamps = stamps
            await servers.first.create("serviceaccounts", {"metadata": {"name": "default"}})
            await servers.first.settle()
            servers.lag = LAG_SECONDS
            yield servers
            await system.stop_actor(worker)
            await system.stop_actor(first)


def limit_range(cpu="250m"):
    return {"metadata": {"name": "limits"}, "spec": {"limits": [{"type": "Container", "default": {"cpu": cpu}}]}}


def quota(pods):
    return {"metadata": {"name": "quota"}, "spec": {"hard": {"pods": str(pods)}}}


def get_cpu_limit(response):
    return body_of(response)["spec"]["containers"][0]["resources"].get("limits", {}).get("cpu")


async def check_limit_range(author, writer):
    await author.create("limitranges", limit_range())
    assert get_cpu_limit(await writer.create("pods", pod())) == "250m"
    await author.delete("limitranges", "limits")
    assert get_cpu_limit(await writer.create("pods", pod())) is None


async def check_quota(author, writer):
    await author.create("resourcequotas", quota(0))
    [response] = await writer.batch(request(Verb.CREATE, "pods", body=pod()))
    assert "exceeded quota" in status_message(response)


async def check_webhook(author, writer):
    hook = webhook("a.example.com", {"service": {"namespace": "default", "name": "absent"}})
    assert (await create_webhook_configuration(author, "Validating", "hooks", hook)).code == 201
    assert "failed calling webhook" in status_message(await writer.create("configmaps", config_map("a")))


async def check_policy_with_parameters(author, writer):
    await author.create("secrets", {"metadata": {"name": "rules", "labels": {"allowed": "a"}}})
    await create_validating_policy(
        author,
        "object.metadata.name == params.metadata.labels.allowed",
        paramKind={"apiVersion": "v1", "kind": "Secret"},
        binding={"paramRef": {"name": "rules", "namespace": "default", "parameterNotFoundAction": "Allow"}},
    )
    assert (await writer.create("configmaps", config_map("b"))).code == 422
    await author.patch("secrets", "rules", {"metadata": {"labels": {"allowed": "b"}}})
    assert (await writer.create("configmaps", config_map("b"))).code == 201


async def check_role(author, writer):
    rules = [{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["create"]}]
    await author.create("roles", {"metadata": {"name": "writer"}, "rules": rules})
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "writer"}
    binding = {"metadata": {"name": "ada"}, "roleRef": role, "subjects": [{"kind": "User", "name": "ada"}]}
    await author.create("rolebindings", binding)
    assert (await writer.as_("ada").create("configmaps", config_map("a"))).code == 201
    await author.delete("rolebindings", "ada")
    assert (await writer.as_("ada").create("configmaps", config_map("b"))).code == 403


async def define_widgets(author):
    name, names = "widgets.example.com", {"plural": "widgets", "kind": "Widget"}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    spec = {"group": "example.com", "scope": "Namespaced", "names": names, "versions": [version]}
    created = body_of(await author.create("customresourcedefinitions", {"metadata": {"name": name}, "spec": spec}))
    status = {"conditions": [{"type": "Established", "status": "True"}], "acceptedNames": created["spec"]["names"]}
    await author.patch("customresourcedefinitions", name, {"status": status}, subresource="status")


async def check_definition(author, writer):
    await define_widgets(author)
    widget = {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "a"}}
    assert (await writer.create("widgets", widget)).code == 201


@pytest.mark.parametrize("author", ["first", "worker"])
@pytest.mark.parametrize(
    "check",
    [check_limit_range, check_quota, check_webhook, check_policy_with_parameters, check_role, check_definition],
)
async def test_a_rule_applies_to_the_next_write_of_another_server_whose_mirror_lags(check, author):
    async with start_servers() as servers:
        await check(*((servers.first, servers.worker) if author == "first" else (servers.worker, servers.first)))


async def test_a_request_waits_only_for_changes_of_mirrored_kinds():
    async with start_servers() as servers:
        clock = servers.first.system.clock
        began = clock.monotonic()
        await servers.first.create("configmaps", config_map("a"))
        await servers.worker.create("pods", pod())
        assert clock.monotonic() == began

        await servers.first.create("limitranges", limit_range())
        await servers.worker.create("pods", pod())
        assert clock.monotonic() - began == pytest.approx(LAG_SECONDS)


async def test_a_request_does_not_wait_for_changes_that_follow_its_arrival():
    async with start_servers() as servers:
        await servers.first.create("limitranges", limit_range())
        waiting = asyncio.ensure_future(servers.worker.create("pods", pod()))
        await servers.first.settle()
        servers.lag = 1000.0
        await servers.first.delete("limitranges", "limits")
        assert (await waiting).code == 201


async def test_requests_that_wait_for_the_mirror_keep_their_order():
    async with start_servers() as servers:
        await servers.first.create("configmaps", config_map("a"))
        await servers.first.create("limitranges", limit_range())
        patches = [servers.worker.patch("configmaps", "a", {"data": {"last": str(number)}}) for number in range(20)]
        revisions = [response.revision for response in await asyncio.gather(*patches)]
        assert revisions == sorted(set(revisions))


async def test_a_request_times_out_unwritten_if_the_mirror_does_not_catch_up():
    async with start_servers() as servers:
        servers.lag = 50.0
        await servers.first.create("limitranges", limit_range())
        create = request(Verb.CREATE, "pods", body=pod())
        single, batch = await asyncio.gather(
            servers.worker.ask(create), servers.worker.client.transport.batch([create, create])
        )
        assert [response.code for response in (single, *batch)] == [504] * 3
        assert not (await servers.worker.list("pods")).items


async def test_requests_beyond_the_limit_are_refused_instead_of_waiting(monkeypatch):
    monkeypatch.setattr(mirror_feed, "MAX_WAITING", 3)
    async with start_servers() as servers:
        await servers.first.create("limitranges", limit_range())
        responses = await asyncio.gather(*(servers.worker.create("pods", pod()) for _ in range(5)))
        assert [response.code for response in responses] == [201, 201, 201, 429, 429]


async def test_a_mirror_catches_up_after_its_watch_has_ended_as_slow(monkeypatch):
    monkeypatch.setattr(watch, "MAX_BUFFERED_EVENTS", 2)
    async with start_servers() as servers:
        store = servers.first.store
        [value] = (await store.ask(Get(["core/serviceaccounts/default/default"]))).values
        for _ in range(DEFAULT_WATCH_CREDIT + 3):
            await store.ask(Batch([Change(value.key, value.parts)]))
        assert list(servers.stamps.revisions) == [CLOSED, CLOSED]
        await check_limit_range(servers.first, servers.worker)


async def test_servers_that_race_for_a_quota_admit_exactly_its_limit():
    async with start_servers() as servers:
        servers.lag = 0.01
        await servers.first.create("resourcequotas", quota(25))
        responses = await asyncio.gather(*(api.create("pods", pod()) for api in (servers.first, servers.worker) * 20))
        assert sorted(response.code for response in responses) == [201] * 25 + [403] * 15
        assert len((await servers.first.list("pods")).items) == 25
        assert (await servers.worker.get("resourcequotas", "quota"))["status"]["used"] == {"pods": "25"}


async def test_servers_that_race_for_service_addresses_assign_each_address_once():
    async with start_servers(ServerConfig(service_cidr="10.96.0.0/28")) as servers:
        service = {"metadata": {"generateName": "web-"}, "spec": {"ports": [{"port": 80}]}}
        await asyncio.gather(*(api.create("services", service) for api in (servers.first, servers.worker) * 10))
        addresses = [item.decode()["spec"]["clusterIP"] for item in (await servers.first.list("services")).items]
        assert sorted(addresses) == sorted(f"10.96.0.{number}" for number in range(1, 15))


async def test_the_server_of_a_worker_restarts_with_the_first_server_and_leaves_no_watch():
    async with start_servers() as servers:
        system = servers.first.system
        system.kill("first")
        await servers.first.settle(LAG_SECONDS)
        assert {node.path: node.statistics.restarts for node in system.tree().children}["worker"] == 1
        assert (await servers.first.store.ask(StoreStatus())).watches == 2
        await check_limit_range(servers.first, servers.worker)


def count_restarts(servers, path):
    return next(node.statistics.restarts for node in servers.first.system.tree().children if node.path == path)


async def test_the_server_of_a_worker_does_not_restart_while_its_process_ends(monkeypatch):
    async with start_servers() as servers:
        receive = WorkerApiServer.receive

        async def receive_as_disconnection(server, message):
            return await receive(server, Down(message.ref, DISCONNECTED) if isinstance(message, Down) else message)

        monkeypatch.setattr(WorkerApiServer, "receive", receive_as_disconnection)
        servers.first.system.kill("first")
        await servers.first.settle(LAG_SECONDS)
        assert count_restarts(servers, "worker") == 0


async def test_a_kind_of_parameters_may_be_defined_and_deleted_within_one_frame():
    async with start_servers() as servers:
        first, store, key = servers.first, servers.first.store, "apiextensions.k8s.io/customresourcedefinitions/"
        await define_widgets(first)
        [definition] = (await StoreClient(store).range(key)).values
        await store.ask(Batch([Change(definition.key, None)]))
        await create_validating_policy(first, "true", paramKind={"apiVersion": "example.com/v1", "kind": "Widget"})
        await first.settle(2 * LAG_SECONDS)
        [account] = (await store.ask(Get(["core/serviceaccounts/default/default"]))).values
        for _ in range(DEFAULT_WATCH_CREDIT):  # Without credit, the further changes wait for the same frame.
            await store.ask(Batch([Change(account.key, account.parts)]))
        for parts in (definition.parts, None):
            await store.ask(Batch([Change(definition.key, parts)]))
        await first.settle(4 * LAG_SECONDS)
        assert count_restarts(servers, "first") == count_restarts(servers, "worker") == 0


@pytest.mark.parametrize("operation", ["range", "watch"])
async def test_a_mirror_recovers_if_the_store_fails_during_the_first_remote_request(monkeypatch, operation):
    async def fail(*args, **options):
        monkeypatch.undo()
        raise errors.timeout("the store does not answer")

    async with start_servers(ServerConfig(seats=10)) as servers:
        servers.lag = 0.0
        monkeypatch.setattr(StoreClient, operation, fail)
        identity = Identity("ada", ("system:masters",), remote=True)
        with suppress(Down):
            assert (await servers.first.api.ask(ApiRequest(identity, request(Verb.LIST, "pods")))).code == 504
        await servers.first.settle(LAG_SECONDS)
        await check_limit_range(servers.worker, servers.first)


async def test_the_first_server_signs_the_tokens_that_the_components_of_a_worker_request():
    signer = SimpleNamespace(derive_secret=bytes, sign=lambda claims, *times: f"{claims.account}, signed by first")
    async with start_servers(tokens=signer) as servers:
        call = request(Verb.CREATE, "serviceaccounts", name="default", subresource="token", body={"spec": {}})
        [response] = await servers.worker.batch(call)
        assert body_of(response)["status"]["token"] == "default, signed by first"


async def test_a_late_end_of_a_watch_from_before_a_restart_of_the_store_ends_no_other_watch():
    async with start_servers() as servers:
        servers.lag, system = 0.0, servers.first.system
        old, _ = await servers.worker.watch("configmaps")
        for path in ("store", "first"):
            system.kill(path)
        await servers.first.settle()
        frames = [(await servers.first.watch("configmaps"))[1] for _ in range(old.watch)]
        for number in range(1, old.watch + 1):
            await servers.worker.api.tell(Unwatch(number))
        await servers.first.settle()
        await servers.worker.create("configmaps", config_map("a"))
        await servers.first.settle()
        assert [queue.qsize() for queue in frames] == [1] * len(frames)
