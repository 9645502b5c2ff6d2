"""What is encoded ahead, and that no response shows it. A kind counts as large from ten objects."""

import asyncio
import itertools
from contextlib import asynccontextmanager
from types import SimpleNamespace

import aiohttp
import pytest

from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.http.encoding import object_cache
from orchestrator.apiserver.http.encoding.forms import Form
from orchestrator.apiserver.http.encoding.negotiation import JSON, PROTOBUF
from orchestrator.apiserver.http.warming import follower, idleness, warmer
from orchestrator.client.protocol import Request, Target, Verb
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.host.ports import find_free_port
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.embedding.https_setup import prepare_pki
from orchestrator.store.mvcc import watch
from tests.api.custom.definitions import crontab, definition
from tests.apiserver.harness import ApiServerHarness, config_map, encode, install_crd, pod, start_api_server
from tests.support.polling import wait_until

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]

LARGE = 10
PODS, MAPS = "/api/v1/pods", "/api/v1/namespaces/default/configmaps"
CRONTABS = "/apis/stable.example.com/v1/namespaces/default/crontabs"
METADATA = ";as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"
STREAM = "?watch=1&sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan"
LABEL = {"metadata": {"labels": {"changed": "yes"}}}


@pytest.fixture
def spy(monkeypatch):
    """Records the objects that are encoded, whole or as metadata, and the followers' requests. Clearing ``idle`` makes
    the process busy."""
    spy = SimpleNamespace(encoded=[], metadata=[], requests=[], idle=asyncio.Event())
    spy.idle.set()
    encode_objects, send_request = Form.encode_objects, follower.KindFollower._send_request

    def record_encoding(form, items):
        texts = encode_objects(form, items)
        (spy.metadata if form.is_partial else spy.encoded).extend(item.decode_metadata()["name"] for item in items)
        return texts

    async def record_request(self, verb, *args):
        response = await send_request(self, verb, *args)
        spy.requests.append((verb, self._target.resource))
        return response

    monkeypatch.setattr(Form, "encode_objects", record_encoding)
    monkeypatch.setattr(follower.KindFollower, "_send_request", record_request)
    monkeypatch.setattr(idleness.IdlePacer, "_wait_until_idle", lambda self: spy.idle.wait())
    for module in (follower, warmer):
        monkeypatch.setattr(module, "MIN_OBJECTS", LARGE)
    for name, value in {"GATHER_SECONDS": 0.01, "RETRY_SECONDS": 0.01, "MAX_PAGE_OBJECTS": 4}.items():
        monkeypatch.setattr(follower, name, value)
    return spy


@asynccontextmanager
async def serve(api, name="http-server", *, encodes_ahead=True):
    async with (
        api.serve_http(ServerConfig(authorize=False), name, encodes_ahead=encodes_ahead) as port,
        aiohttp.ClientSession(f"http://127.0.0.1:{port}") as session,
    ):
        yield session, api.http_server._cache


@pytest.fixture
async def api(spy):
    async with start_api_server(ServerConfig(authorize=False)) as started:
        yield started


async def create_pods(api, numbers):
    for number in numbers:
        assert (await api.create("pods", pod(f"p{number}", hostname=f"h{number}"))).code == 201


async def read(session, path, accept=PROTOBUF):
    async with session.get(path, headers={"Accept": accept}) as response:
        assert response.status == 200
        body = b""
        while chunk := await response.content.readany():
            if b"initial-events-end" in (body := body + chunk):
                return body.partition(b"initial-events-end")[0]
        return body


async def wait_until_current(api, cache, resource="pods", *, other_forms=0):
    """Wait until the kept encodings are those of the stored objects. Pods have the two forms of informers."""
    forms = (2 if resource == "pods" else 1) + other_forms
    target = Target("stable.example.com" if resource == "crontabs" else "", "v1", resource)
    items = (await api.ask(Request(Verb.LIST, target))).items

    def count_current_forms():
        return sum(
            len(kept._entries) == len(items) and all(item in kept for item in form.select_parts(items))
            for form, kept in cache._kept.items()
        )

    await wait_until(lambda: count_current_forms() == forms)


async def wait_for_watches(spy, count, resource="pods"):
    await wait_until(lambda: spy.requests.count((Verb.WATCH, resource)) >= count)


async def test_the_first_list_of_pods_encodes_nothing_and_a_change_costs_one_object(api, spy):
    await create_pods(api, range(2 * LARGE))
    async with serve(api) as (session, cache):
        await wait_for_watches(spy, 1)
        assert len(spy.encoded) == len(spy.metadata) == 2 * LARGE
        spy.encoded.clear()
        spy.metadata.clear()
        requests = len(spy.requests)
        await read(session, PODS)
        await read(session, PODS + STREAM)
        await read(session, PODS, PROTOBUF + METADATA)
        await read(session, PODS + STREAM, PROTOBUF + METADATA.replace("List", ""))
        assert spy.encoded == spy.metadata == []
        for round_number in range(80):  # More frames than the first credit of the watch.
            await api.patch("pods", "p3", {"metadata": {"labels": {"round": str(round_number)}}})
            await wait_until_current(api, cache)
        await read(session, PODS)
        assert spy.encoded == spy.metadata == ["p3"] * 80
        await api.delete("pods", "p4")
        await wait_until_current(api, cache)
        assert len(spy.requests) == requests


async def test_a_busy_process_encodes_nothing_ahead_and_its_lists_and_watches_share_a_change(api, spy):
    await create_pods(api, range(2 * LARGE))
    async with serve(api) as (session, cache):
        await wait_for_watches(spy, 1)
        spy.idle.clear()
        spy.encoded.clear()
        revision = (await api.patch("pods", "p1", LABEL)).revision
        await api.patch("pods", "p2", LABEL)
        await asyncio.sleep(10 * follower.GATHER_SECONDS)
        assert spy.encoded == []
        await read(session, f"{PODS}?watch=1&resourceVersion={revision}&timeoutSeconds=1")
        await read(session, PODS)
        assert spy.encoded == ["p2", "p1"]
        spy.idle.set()
        await api.patch("pods", "p5", LABEL)
        await wait_until_current(api, cache)
        assert spy.encoded == ["p2", "p1", "p5"]


@pytest.mark.parametrize("accept", [JSON, PROTOBUF, JSON + METADATA, PROTOBUF + METADATA, "application/yaml"])
async def test_responses_have_the_bytes_of_a_server_that_encodes_nothing_ahead(api, spy, accept):
    await create_pods(api, range(2 * LARGE))
    watch_accept = accept.replace("List", "").replace("application/yaml", JSON)
    async with serve(api, "cold", encodes_ahead=False) as (cold, _), serve(api) as (warm, cache):
        await read(warm, PODS, accept)
        revision = (await api.patch("pods", "p1", {"metadata": {"annotations": {"text": "<é&>"}}})).revision
        await api.patch("pods", "p2", LABEL)
        await api.delete("pods", "p3")
        await create_pods(api, [100])
        await wait_until_current(api, cache, other_forms=PROTOBUF not in accept)
        changes = f"?watch=1&resourceVersion={revision}&timeoutSeconds=1"
        past = f"?resourceVersion={revision - 1}&resourceVersionMatch=Exact"
        for query in ("", "?limit=7", "?labelSelector=changed", past, STREAM, changes):
            media = watch_accept if "watch" in query else accept
            warm_body, cold_body = await asyncio.gather(*(read(side, PODS + query, media) for side in (warm, cold)))
            assert b"p2" in warm_body or "limit" in query
            assert warm_body == cold_body, query
        await wait_until_current(api, cache, other_forms=PROTOBUF not in accept)


async def test_a_small_cluster_encodes_nothing_until_it_grows_and_frees_the_memory_when_it_shrinks(api, spy):
    async with serve(api) as (session, cache):
        await wait_for_watches(spy, 1)
        await read(session, MAPS, JSON)
        await create_pods(api, range(LARGE - 1))
        await asyncio.sleep(10 * follower.GATHER_SECONDS)
        assert (spy.encoded, spy.requests) == ([], [(Verb.LIST, "pods"), (Verb.WATCH, "pods")])
        await create_pods(api, [LARGE])
        await wait_until_current(api, cache)
        await wait_for_watches(spy, 2)
        await api.ask(Request(Verb.DELETECOLLECTION, Target("", "v1", "pods", "default")))
        await wait_until(lambda: not cache._kept)


async def test_a_kind_that_was_listed_while_small_is_encoded_once_clients_have_filled_it(api, spy):
    async with serve(api) as (session, cache):
        await read(session, MAPS + STREAM, JSON)
        for number in range(LARGE):
            (await session.post(MAPS, json=config_map(f"m{number}"))).release()
        await wait_until_current(api, cache, "configmaps")


async def test_leases_are_not_followed(api, spy):
    target = Target("coordination.k8s.io", "v1", "leases", "default")
    for number in range(LARGE):
        await api.ask(Request(Verb.CREATE, target, encode({"metadata": {"name": f"l{number}"}})))
    await create_pods(api, range(LARGE))
    async with serve(api) as (session, _):
        assert b"l9" in await read(session, target.path, JSON)
        await wait_for_watches(spy, 1)
        assert {resource for _, resource in spy.requests} == {"pods"}


async def test_the_encodings_stay_within_their_limit(api, spy, monkeypatch):
    monkeypatch.setattr(object_cache, "MAX_KEPT_BYTES", 6000)
    await create_pods(api, range(3 * LARGE))
    async with serve(api, "cold", encodes_ahead=False) as (cold, _), serve(api) as (session, cache):
        await wait_for_watches(spy, 1)
        assert 0 < len(spy.encoded) < LARGE
        for watch_count, accept in enumerate((JSON, JSON + METADATA), 2):
            await read(session, PODS, accept)
            await wait_for_watches(spy, watch_count)
            await api.patch("pods", "p9", {"metadata": {"labels": {"count": str(watch_count)}}})
            assert await read(session, PODS, accept) == await read(cold, PODS, accept)
        assert 6000 <= cache.count_kept_bytes() < 7000


async def test_changes_that_the_watch_has_missed_are_found_by_a_new_list(api, spy, monkeypatch):
    monkeypatch.setattr(watch, "MAX_BUFFERED_EVENTS", 2)
    await create_pods(api, range(2 * LARGE))
    async with serve(api) as (_, cache):
        await wait_for_watches(spy, 1)
        spy.idle.clear()
        spy.encoded.clear()
        for round_number in range(80):
            await api.patch("pods", "p1", {"metadata": {"labels": {"round": str(round_number)}}})
        await api.delete("pods", "p2")
        await api.compact()
        spy.idle.set()
        await wait_until_current(api, cache)
        await wait_for_watches(spy, 2)
        assert set(spy.encoded) == {"p1"}


async def test_a_list_whose_revision_is_compacted_begins_again(api, spy, monkeypatch):
    async def compact_once(self):
        monkeypatch.setattr(idleness.IdlePacer, "give_way", lambda self: asyncio.sleep(0))
        await api.delete("pods", "p0")
        await api.compact()

    await create_pods(api, range(2 * LARGE))
    monkeypatch.setattr(idleness.IdlePacer, "give_way", compact_once)
    async with serve(api) as (_, cache):
        await wait_for_watches(spy, 1)
        await wait_until_current(api, cache)
        assert len(spy.encoded) == 2 * LARGE


async def test_an_object_that_cannot_be_encoded_is_left_out(api, spy, monkeypatch):
    def fail_for_one_pod(form, items):
        assert items[0].decode_metadata()["name"] != "p1"
        return encode_objects(form, items)

    encode_objects = Form.encode_objects
    monkeypatch.setattr(Form, "encode_objects", fail_for_one_pod)
    await create_pods(api, range(LARGE))
    async with serve(api):
        await wait_for_watches(spy, 1)
        assert len(spy.encoded) == LARGE - 1


async def test_custom_objects_follow_their_definition(api, spy):
    custom = definition(schema={"type": "object", "properties": {"spec": {"type": "object", "properties": {}}}})
    spec, name = custom["spec"], custom["metadata"]["name"]
    spec["versions"][0].update(subresources={}, selectableFields=[], additionalPrinterColumns=[])
    await install_crd(api, custom)
    async with serve(api) as (session, cache):
        for number in range(LARGE):
            async with session.post(CRONTABS, json=crontab() | {"metadata": {"name": f"c{number}"}}) as response:
                assert response.status == 201
        await read(session, CRONTABS, JSON)
        await wait_for_watches(spy, 1, "crontabs")
        fields = spec["versions"][0]["schema"]["openAPIV3Schema"]["properties"]
        fields["size"] = {"type": "integer", "default": 3}
        assert (await api.patch("customresourcedefinitions", name, {"spec": spec})).code == 200
        assert (await read(session, f"{CRONTABS}?limit=2", JSON)).count(b'"size":3') == 2
        await wait_until_current(api, cache, "crontabs")
        spy.encoded.clear()
        assert (await read(session, CRONTABS, JSON)).count(b'"size":3') == LARGE
        assert spy.encoded == []
        webhook = {"conversionReviewVersions": ["v1"], "clientConfig": {"url": "https://127.0.0.1:1"}}
        conversion = {"spec": {"conversion": {"strategy": "Webhook", "webhook": webhook}}}
        assert (await api.patch("customresourcedefinitions", name, conversion)).code == 200
        await wait_until(lambda: not cache._kept)


class WarmingRuntime(ClusterRuntime):
    def make_http_server(self, *args, **options):
        self.server = super().make_http_server(*args, **options | {"encodes_ahead": True})
        return self.server


@pytest.mark.parametrize("path", ["server/store", "server/apiserver", "http-server"])
async def test_changes_are_followed_after_an_actor_was_killed(spy, path):
    config = ClusterConfig(nodes=0, runtime="simulated", listen=("127.0.0.1", find_free_port()))
    async with WarmingRuntime(config, pki=prepare_pki(config)) as cluster:
        api = ApiServerHarness(cluster.system, cluster.system.ref("server/apiserver"))
        await api.create("serviceaccounts", {"metadata": {"name": "default"}})
        for number in range(LARGE):
            await api.create("pods", pod(f"p{number}", schedulerName="none"))
        await wait_until_current(api, cluster.server._cache)
        await wait_until(lambda: spy.requests[-1][0] is Verb.WATCH)
        spy.requests.clear()
        assert cluster.system.kill(path)
        await wait_for_watches(spy, 1)
        assert (await api.patch("pods", "p1", LABEL)).code == 200
        await wait_until_current(api, cluster.server._cache)


async def test_a_watch_that_is_replaced_during_a_burst_leaves_no_dead_letters(api, spy):
    letters = []
    api.system.dead_letters.subscribe(letters.append)
    async with serve(api):
        await wait_for_watches(spy, 1)
        numbers = itertools.count()

        async def create_until_replaced():
            while spy.requests.count((Verb.WATCH, "pods")) < 2:
                await create_pods(api, [next(numbers)])

        await asyncio.gather(*(create_until_replaced() for _ in range(3)))
        assert letters == []
