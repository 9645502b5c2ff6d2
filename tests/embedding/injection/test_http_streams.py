"""Each fault hits every kind of request that its description covers."""

import asyncio
from contextlib import AsyncExitStack, suppress

import aiohttp
import pytest

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.embedding.daemon import DaemonServer
from orchestrator.embedding.verbs import get_runtime
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.runtime.simulated_responses import FinishedSession

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]
PODS = "/api/v1/namespaces/default/pods"
STREAMS = {
    "log": ("GET", f"{PODS}/task/log?follow=1"),
    "log over WebSocket": ("binary.k8s.io", f"{PODS}/task/log?follow=1"),
    "exec": ("v4.channel.k8s.io", f"{PODS}/task/exec?command=cat&stdout=1"),
    "attach": ("v4.channel.k8s.io", f"{PODS}/task/attach?stdout=1"),
    "portforward": ("v4.channel.k8s.io", f"{PODS}/task/portforward?ports=80"),
    "node proxy": ("GET", "/api/v1/nodes/node-1/proxy/containerLogs/default/task/main?follow=1"),
}
"""The HTTP method or the WebSocket protocol, and the path."""
WATCHES = {"watch": ("GET", f"{PODS}?watch=1"), "watch over WebSocket": ("", f"{PODS}?watch=1")}
REQUESTS = {
    **STREAMS,
    **WATCHES,
    "get": ("GET", f"{PODS}/task"),
    "list": ("GET", PODS),
    "create": ("POST", PODS),
    "delete": ("DELETE", f"{PODS}/absent"),
    "discovery": ("GET", "/apis"),
    "health": ("GET", "/healthz"),
    "pod proxy": ("GET", f"{PODS}/task/proxy/"),
    "aggregated": ("GET", "/apis/example.com/v1/things"),
}
MANIFESTS = """
apiVersion: v1
kind: Pod
metadata: {name: task}
spec: {nodeName: node-1, containers: [{name: main, image: task}]}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.example.com}
spec:
  {group: example.com, version: v1, groupPriorityMinimum: 1, versionPriority: 1, service: {namespace: default, name: a}}
"""


class EndlessSession(FinishedSession):
    async def wait(self):
        await asyncio.Event().wait()


@pytest.fixture
async def served(monkeypatch, request):
    async def open_session(*args, **options):
        return EndlessSession(0, "")

    monkeypatch.setattr(SimulatedRuntime, "open_exec", open_session)
    monkeypatch.setattr(SimulatedRuntime, "attach", open_session)
    behaviour = Behaviour(log_lines=("first",), timed_lines=((600, "second"),), http={"/": (200, "")})
    cluster = Cluster(nodes=2, serve=True, clock="virtual", behaviours=[Rule(behaviour)])
    if hasattr(request, "param"):
        get_runtime(cluster).http_server_type = request.param
    async with cluster:
        await cluster.apply(MANIFESTS)
        await cluster.wait("pod/task", "phase=Running")
        yield cluster


def send_request(http, kind):
    method, path = REQUESTS[kind]
    if method.isupper():
        return http.request(method, path, json={} if method == "POST" else None)
    return http.ws_connect(path, protocols=[method] if method else [])


async def read_status(http, kind):
    """The HTTP status, or None if the connection breaks."""
    try:
        async with send_request(http, kind) as response:
            return getattr(response, "status", 101)
    except aiohttp.WSServerHandshakeError as error:
        return error.status
    except aiohttp.ClientError:
        return None


async def is_broken_at_its_end(stream):
    if isinstance(stream, aiohttp.ClientWebSocketResponse):
        while (message := await stream.receive()).type in (aiohttp.WSMsgType.BINARY, aiohttp.WSMsgType.TEXT):
            pass
        return message.type is not aiohttp.WSMsgType.CLOSE
    with suppress(aiohttp.ClientError):
        await stream.read()
        return False
    return True


@pytest.mark.parametrize(
    ("fault", "argument", "status"),
    [("refuse", 418, 418), ("time_out", 0, 504), ("drop", 1, None), ("outage", 600, None)],
)
async def test_a_request_fault_hits_every_kind_of_request(served, http, fault, argument, status):
    await getattr(served.faults, fault)(argument, "mine")
    expected = dict.fromkeys(REQUESTS, status)
    if status == 504:  # A watch gets this error as an event.
        expected |= {"watch": 200, "watch over WebSocket": 101}
    assert {kind: await read_status(http, kind) for kind in REQUESTS} == expected
    assert served.faults.counts["request timed out"] == (len(REQUESTS) if status == 504 else 0)


async def test_every_kind_of_request_uses_up_a_delay(served, http):
    for kind in REQUESTS:
        await served.faults.delay(0.001, "mine", times=1)
        await read_status(http, kind)
        assert get_runtime(served).links.is_healthy, kind


@pytest.mark.parametrize(
    ("fault", "arguments", "broken"),
    [
        ("outage", [600, "mine"], [*STREAMS, *WATCHES]),
        ("outage", [600, "other"], []),
        ("partition", ["node-1"], STREAMS),
        ("partition", ["node-2"], []),
        ("power_off", ["node-1"], STREAMS),
        ("cut_watches", [], WATCHES),
        ("cut_watches", ["pods/exec"], ["exec"]),
        ("cut_watches", ["pods/*"], STREAMS.keys() - {"node proxy"}),
        ("fail_pod", ["cut-streams"], STREAMS.keys() - {"node proxy"}),
    ],
)
async def test_a_fault_breaks_exactly_the_streams_that_it_covers(served, http, fault, arguments, broken):
    async with AsyncExitStack() as stack:
        streams = {kind: await stack.enter_async_context(send_request(http, kind)) for kind in STREAMS | WATCHES}
        await getattr(served.faults, fault)(*arguments)
        for kind in broken:
            assert await is_broken_at_its_end(streams[kind]), kind
        assert sum(stream.is_flowing for stream in get_runtime(served).links.http_streams) == len(streams) - len(broken)


async def test_no_stream_reaches_a_partitioned_node_until_the_heal(served, http):
    await served.faults.partition("node-1")
    assert {await read_status(http, kind) for kind in STREAMS} == {500}
    await served.faults.heal()
    assert {await read_status(http, kind) for kind in STREAMS} == {200, 101}


async def test_a_log_can_end_without_an_error_while_its_container_runs(served, http):
    await served.faults.fail_pod("end-logs", after=5)
    await served.advance(10)  # The fault waits for a stream.
    async with send_request(http, "log") as log:
        await served.advance(1)
        assert await log.read() == b"first\n"


async def test_a_stalled_log_stays_open_and_silent_until_an_outage(served, http):
    async with send_request(http, "log") as stalled:
        assert await stalled.content.readline() == b"first\n"
        await served.faults.fail_pod("stall-streams")
        await served.advance(602)
        async with http.get(f"{PODS}/task/log") as fresh:
            assert await fresh.read() == b"first\nsecond\n"
        assert (stalled.content.read_nowait(), stalled.content.at_eof()) == (b"", False)
        await served.faults.outage(1)
        assert await is_broken_at_its_end(stalled)


@pytest.mark.parametrize("served", [DaemonServer], indirect=True)
async def test_the_first_fault_of_a_daemon_breaks_the_streams_that_are_already_open(served, http):
    async with AsyncExitStack() as stack:
        streams = {kind: await stack.enter_async_context(send_request(http, kind)) for kind in STREAMS | WATCHES}
        assert len(get_runtime(served).links.http_streams) == len(streams)
        await served.faults.outage(600, "mine")
        for kind, stream in streams.items():
            assert await is_broken_at_its_end(stream), kind
