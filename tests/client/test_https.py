"""The HTTPS transport: paths, queries, bodies, responses and streams of the Kubernetes API."""

import asyncio
from functools import partial
from typing import Any

import orjson
import pytest
import yaml
from aiohttp import web

from actors import Actor, System
from orchestrator import Cluster
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client import requests
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport, _parse_watch_frame, build_query_string, build_request_body
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import CONFIGMAPS, DEPLOYMENTS, NODES, Kind
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.client.kubeconfig.reader import parse_kubeconfig
from orchestrator.client.protocol import Options, Request, Verb
from orchestrator.store.protocol import Changes, Refusal, WatchEnded
from tests.http.limits.clients import ManualTime, run_until
from tests.support.object_names import PUNCTUATED_NAMES, ROUTE_WORDS, build_role
from tests.support.polling import wait_until


def make_config_map(name: str, revision: int) -> Object:
    metadata = {"name": name, "namespace": "default", "uid": "u", "resourceVersion": str(revision)}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}


def test_paths_are_those_of_the_api() -> None:
    assert CONFIGMAPS.target("default", "a").path == "/api/v1/namespaces/default/configmaps/a"
    assert DEPLOYMENTS.target("x", "web", "scale").path == "/apis/apps/v1/namespaces/x/deployments/web/scale"
    assert NODES.target("ignored", "one").path == "/api/v1/nodes/one"


def test_only_options_that_are_set_are_in_the_query() -> None:
    assert build_query_string(Options()) == ""
    assert build_query_string(Options(label_selector="a=b", limit=5)) == "?labelSelector=a%3Db&limit=5"


def test_the_options_of_a_delete_are_its_body() -> None:
    request = requests.delete(CONFIGMAPS, "a", "default", uid="u-1", grace_seconds=0, propagation="Foreground")
    content = orjson.loads(build_request_body(request) or b"")
    assert content["preconditions"] == {"uid": "u-1"}
    assert (content["gracePeriodSeconds"], content["propagationPolicy"]) == (0, "Foreground")


class Subscriber(Actor):
    def __init__(self) -> None:
        self.messages: list[Any] = []

    async def receive(self, message: Any) -> None:
        self.messages.append(message)


@pytest.mark.parametrize("verb", [Verb.DELETE, Verb.DELETECOLLECTION])
def test_the_dry_run_of_a_delete_is_in_its_body(verb: Verb) -> None:
    request = Request(verb, CONFIGMAPS.target("default"), options=Options(dry_run=True))
    assert orjson.loads(build_request_body(request))["dryRun"] == ["All"]


async def serve(app: web.Application) -> tuple[web.AppRunner, str]:
    runner = web.AppRunner(app)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0)
    await site.start()
    host, port = runner.addresses[0][:2]
    return runner, f"http://{host}:{port}"


async def handle_list_or_watch(request: web.Request) -> web.StreamResponse:
    if request.query.get("watch") != "true":
        body = {"kind": "ConfigMapList", "apiVersion": "v1", "metadata": {"resourceVersion": "7"}}
        return web.json_response({**body, "items": [make_config_map("one", 5)]})
    response = web.StreamResponse()
    await response.prepare(request)
    lines = [
        {"type": "ADDED", "object": make_config_map("two", 8)},
        {"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": "9"}}},
    ]
    lines.append({"type": "ERROR", "object": {"kind": "Status", "code": 410, "message": "too old"}})
    for line in lines:
        await response.write(orjson.dumps(line) + b"\n")
    return response


async def handle_not_found(request: web.Request) -> web.Response:
    status = {"kind": "Status", "code": 404, "reason": "NotFound", "message": "no"}
    return web.json_response(status, status=404)


@pytest.mark.real_loop
async def test_lists_watches_and_errors_are_the_same_as_by_mailbox() -> None:
    app = web.Application()
    app.router.add_get("/api/v1/configmaps", handle_list_or_watch)
    app.router.add_get("/api/v1/namespaces/default/configmaps/none", handle_not_found)
    runner, url = await serve(app)
    transport = HttpTransport(ClusterAccess(url))
    client = Client(transport)
    async with System() as system:
        listing = await client.list(CONFIGMAPS)
        assert (listing.revision, listing.items[0].revision) == (7, 5)
        assert listing.objects()[0]["kind"] == "ConfigMap"
        with pytest.raises(StatusError):
            await client.get(CONFIGMAPS, "none", "default")
        subscriber = Subscriber()
        ref = await system.spawn(lambda: subscriber)
        await transport.watch(requests.watch(CONFIGMAPS, revision=7), ref, "tag")
        for _ in range(1000):
            await asyncio.sleep(0)
            if subscriber.messages and isinstance(subscriber.messages[-1], WatchEnded):
                break
            await asyncio.sleep(0.001)
        changes = [event for message in subscriber.messages if isinstance(message, Changes) for event in message.events]
        assert [event.value.key for event in changes] == ["core/configmaps/default/two"]
        assert subscriber.messages[-1].reason == Refusal.COMPACTED
    await transport.close()
    await runner.cleanup()


@pytest.mark.real_loop
async def test_requests_switch_to_the_next_server_and_stay_there() -> None:
    methods: list[str] = []

    async def handle_request(request: web.Request) -> web.Response:
        methods.append(request.method)
        return web.json_response({"kind": "ConfigMap", "metadata": {"name": "a", "uid": "1", "resourceVersion": "3"}})

    app = web.Application()
    app.router.add_get("/api/v1/namespaces/default/configmaps/a", handle_request)
    app.router.add_post("/api/v1/namespaces/default/configmaps", handle_request)
    runner, url = await serve(app)
    transport = HttpTransport(ClusterAccess("http://127.0.0.1:1", others=("http://127.0.0.1:2", url)))
    client = Client(transport)
    await client.create(CONFIGMAPS, {"metadata": {"name": "a"}}, "default")
    await client.get(CONFIGMAPS, "a", "default")
    assert methods == ["POST", "GET"]
    await transport.close()
    await runner.cleanup()


@pytest.mark.real_loop
async def test_a_write_without_a_reply_is_not_repeated() -> None:
    methods: list[str] = []

    async def drop_connection(request: web.Request) -> web.Response:
        methods.append(request.method)
        assert request.transport is not None
        request.transport.close()
        return web.Response()

    async def handle_request(request: web.Request) -> web.Response:
        methods.append(f"{request.method} again")
        return web.json_response({"kind": "ConfigMap", "metadata": {"name": "a", "uid": "1", "resourceVersion": "3"}})

    runners = []
    urls = []
    for handler in (drop_connection, handle_request):
        app = web.Application()
        app.router.add_route("*", "/{path:.*}", handler)
        runner, url = await serve(app)
        runners.append(runner)
        urls.append(url)
    transport = HttpTransport(ClusterAccess(urls[0], others=(urls[1],)))
    client = Client(transport)
    with pytest.raises(TransportError):
        await client.create(CONFIGMAPS, {"metadata": {"name": "a"}}, "default")
    assert methods == ["POST"]
    await client.get(CONFIGMAPS, "a", "default")
    assert methods == ["POST", "GET again"]
    await transport.close()
    for runner in runners:
        await runner.cleanup()


@pytest.mark.real_loop
@pytest.mark.parametrize("verb", ["get", "watch"])
async def test_a_request_that_the_only_server_never_answers_fails_and_ends_the_watches(verb: str) -> None:
    has_finished = asyncio.Event()

    async def fall_silent(request: web.Request) -> web.StreamResponse:
        response = web.StreamResponse()
        if request.path.endswith("/nodes"):
            await response.prepare(request)
        await has_finished.wait()
        return response

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", fall_silent)
    runner, url = await serve(app)
    transport, subscriber = HttpTransport(ClusterAccess(url), timeout_seconds=0.5), Subscriber()
    async with System() as system, asyncio.timeout(20):
        ref = await system.spawn(lambda: subscriber)
        await transport.watch(requests.watch(NODES), ref, "open")
        get, watch = (
            partial(Client(transport).get, NODES, "a"),
            partial(transport.watch, requests.watch(CONFIGMAPS), ref, ""),
        )
        with pytest.raises(TransportError, match="TimeoutError"):
            await (get if verb == "get" else watch)()
        [end] = await wait_until(lambda: subscriber.messages)
        assert (type(end), end.tag) == (WatchEnded, "open")
        await transport.close()
    has_finished.set()
    await runner.cleanup()


@pytest.mark.real_loop
async def test_an_unreachable_server_is_a_transport_error() -> None:
    client = Client(HttpTransport(ClusterAccess("http://127.0.0.1:1")))
    with pytest.raises(TransportError, match=r"expected a response.*cannot connect to 127.0.0.1:1: (?!.*ssl)"):
        await client.get(CONFIGMAPS, "a", "default")
    await client.transport.close()


@pytest.mark.slow
@pytest.mark.real_loop
async def test_a_name_addresses_only_the_object_of_that_name() -> None:
    roles = Kind("rbac.authorization.k8s.io", "v1", "roles", "Role", True)
    async with Cluster(0, serve=True) as cluster:
        transport = HttpTransport(parse_kubeconfig(yaml.safe_load(cluster.kubeconfig()), "kubeconfig"))
        client = Client(transport)
        try:
            for name in ("a", *PUNCTUATED_NAMES, *ROUTE_WORDS):
                await client.create(roles, build_role(name), "default")
                assert (await client.get(roles, name, "default"))["metadata"]["name"] == name
            with pytest.raises(StatusError):
                await client.get(CONFIGMAPS, "..", "default")
        finally:
            await transport.close()


@pytest.mark.parametrize(
    ("error", "reason"),
    [(errors.too_large_resource_version(9, 5), Refusal.COMPACTED), (errors.timeout("slow"), Refusal.STOPPED)],
)
def test_a_watch_that_is_refused_as_too_new_ends_like_an_expired_watch(error: StatusError, reason: Refusal) -> None:
    line = orjson.dumps({"type": "ERROR", "object": error.status})
    assert _parse_watch_frame([line], CONFIGMAPS.target(""), 1, "tag")[1] == (reason, error.message)


@pytest.mark.real_loop
async def test_new_credentials_end_the_open_watches() -> None:
    has_finished = asyncio.Event()

    async def keep_open(request: web.Request) -> web.StreamResponse:
        response = web.StreamResponse()
        await response.prepare(request)
        await has_finished.wait()
        return response

    app = web.Application()
    app.router.add_get("/api/v1/nodes", keep_open)
    runner, url = await serve(app)
    transport, subscriber = HttpTransport(ClusterAccess(url)), Subscriber()
    async with System() as system:
        try:
            await transport.watch(requests.watch(NODES), await system.spawn(lambda: subscriber), "open")
            await asyncio.sleep(0)  # The watch begins to wait for events.
            await transport.replace_credentials(b"", b"", b"")
            await wait_until(lambda: subscriber.messages, timeout_seconds=10)
            assert isinstance(subscriber.messages[0], WatchEnded)
        finally:
            has_finished.set()
            await transport.close()
            await runner.cleanup()


@pytest.mark.real_loop
async def test_an_informer_replaces_a_stalled_watch_within_a_minute() -> None:
    time, watches, has_finished = ManualTime(), [], asyncio.Event()

    async def stall_watches(request: web.Request) -> web.StreamResponse:
        if "watch" not in request.query:
            return web.json_response({"metadata": {"resourceVersion": "7"}})
        response = web.StreamResponse()
        await response.prepare(request)
        watches.append((request.query["resourceVersion"], int(request.query["timeoutSeconds"])))
        await has_finished.wait()
        return response

    app = web.Application()
    app.router.add_get("/{path:.*}", stall_watches)
    runner, url = await serve(app)
    transport = HttpTransport(ClusterAccess(url))
    async with System() as system:
        await Informers(Client(transport), lambda make, name: system.spawn(make, name=name)).cache(NODES)
        await run_until(lambda: watches)
        for _ in range(59):
            await time.advance(1)
        await run_until(lambda: len(watches) > 1)
        assert watches == [("7", 45)] * 2
    await transport.close()
    has_finished.set()
    await runner.cleanup()


@pytest.mark.real_loop
@pytest.mark.parametrize("name", ["", ".", "..", "a/..", "/"])
async def test_a_request_for_one_object_never_reaches_its_collection(name: str) -> None:
    transport = HttpTransport(ClusterAccess("http://127.0.0.1:1"))  # A request that is sent raises TransportError.
    responses = await transport.batch(
        [
            requests.get(CONFIGMAPS, name, "default"),
            requests.delete(CONFIGMAPS, name, "default"),
            requests.patch(CONFIGMAPS, name, "default", {}),
            requests.update(CONFIGMAPS, make_config_map(name, 1)),
            requests.delete(CONFIGMAPS, "a", name or ".."),
        ]
    )
    await transport.close()
    assert [response.code for response in responses] == [404] * 5
