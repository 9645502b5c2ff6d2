"""Requests through the ``proxy`` subresources to a server of the test's own."""

import asyncio
import datetime
import socket
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.frontend_messages import FindBackend
from orchestrator.apiserver.writes.write import Operation, Write
from orchestrator.client.protocol import Identity
from orchestrator.pki.certificates import make_ca, make_serving_cert
from tests.apiserver.harness import ApiServerHarness
from tests.apiserver.streaming.harness import (
    LARGE,
    LOOPBACK,
    PODS,
    add_node,
    add_pod,
    start_pod_proxy,
)
from tests.pki.serving import build_server_tls_context

pytestmark = pytest.mark.real_loop
SERVICES = "/api/v1/namespaces/default/services"


async def add_service(api: ApiServerHarness, name: str, port: int, target: str = "") -> None:
    """A Service and its EndpointSlice, whose only endpoint refers to the pod ``target``."""
    ports = [{"name": "web", "port": 80}]
    assert (await api.create("services", {"metadata": {"name": name}, "spec": {"ports": ports}})).code == 201
    endpoint: dict[str, Any] = {"addresses": ["127.0.0.1"]}
    if target:
        endpoint["targetRef"] = {"kind": "Pod", "namespace": "default", "name": target}
    slice_ = {
        "metadata": {"name": f"{name}-1", "labels": {"kubernetes.io/service-name": name}},
        "addressType": "IPv4",
        "endpoints": [endpoint],
        "ports": [{"name": "web", "port": port}],
    }
    response = await api.create("endpointslices", slice_)
    assert response.code == 201, response


@pytest.mark.parametrize("method", ["GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"])
async def test_every_method_reaches_the_pod(method: str) -> None:
    async with start_pod_proxy() as harness:
        assert await harness.text(f"{PODS}/web/proxy/a%20b/?x=1&x=%26", method) == (200, f"{method} /a%20b/?x=1&x=%26")


async def test_body_status_and_headers_travel_both_ways() -> None:
    async with start_pod_proxy() as harness:
        headers = {"Authorization": "Basic eDp5", "X-Own": "1", "Expect": "100-continue"}
        async with harness.session.put(
            f"{PODS}/web:{harness.port}/proxy/echo", data=b"\x00body", headers=headers
        ) as response:
            assert (response.status, response.headers["X-Method"]) == (201, "PUT")
            assert await response.read() == b"\x00body"
        sent = harness.backend.seen[0].headers
        assert (sent["X-Own"], sent["X-Forwarded-For"]) == ("1", LOOPBACK)
        assert sent["X-Forwarded-Uri"] == f"{PODS}/web%3A{harness.port}/proxy/echo"
        assert "Authorization" not in sent


async def test_head_has_the_headers_alone() -> None:
    async with start_pod_proxy() as harness, harness.session.head(f"{PODS}/web/proxy/abc") as response:
        assert (response.status, response.headers["Content-Length"]) == (200, str(len("HEAD /abc")))


async def test_links_and_redirects_lead_through_the_proxy() -> None:
    async with start_pod_proxy() as harness:
        assert await harness.text(f"{PODS}/web/proxy/page") == (200, f'<a href="{PODS}/web/proxy/echo">')
        async with harness.session.get(f"{PODS}/web/proxy/moved", allow_redirects=False) as response:
            assert (response.status, response.headers["Location"]) == (302, f"{PODS}/web/proxy/echo")
        async with harness.session.get(f"{PODS}/web/proxy?a=b", allow_redirects=False) as response:
            assert (response.status, response.headers["Location"]) == (301, f"{PODS}/web/proxy/?a=b")


async def test_a_large_page_is_passed_on_unchanged() -> None:
    async with start_pod_proxy() as harness, harness.session.get(f"{PODS}/web/proxy/large") as response:
        assert await response.read() == LARGE


async def test_bodies_stream_both_ways_at_once() -> None:
    async with start_pod_proxy() as harness:
        outgoing: asyncio.Queue[bytes] = asyncio.Queue()

        async def chunks() -> AsyncIterator[bytes]:
            while chunk := await outgoing.get():
                yield chunk

        outgoing.put_nowait(b"one")
        async with harness.session.post(f"{PODS}/web/proxy/stream?ends=1", data=chunks()) as response:
            assert await response.content.readany() == b"ONE"
            outgoing.put_nowait(b"two")
            assert await response.content.readany() == b"TWO"
            outgoing.put_nowait(b"")
            assert await response.content.read() == b""


async def test_a_client_that_leaves_ends_the_request_behind() -> None:
    async with start_pod_proxy() as harness:
        async with harness.session.post(f"{PODS}/web/proxy/stream", data=b"x") as response:
            assert await response.content.readany() == b"X"
            response.close()
        await asyncio.wait_for(harness.backend.gone.wait(), 5)


async def test_a_response_that_breaks_off_is_not_completed() -> None:
    async with start_pod_proxy() as harness, harness.session.get(f"{PODS}/web/proxy/broken") as response:
        with pytest.raises(aiohttp.ClientPayloadError):
            await response.read()


async def test_a_websocket_reaches_the_pod() -> None:
    async with start_pod_proxy() as harness:
        async with harness.session.ws_connect(f"{PODS}/web/proxy/socket", protocols=("chat",)) as websocket:
            assert websocket.protocol == "chat"
            assert await websocket.receive_str() == "hello"
            await websocket.send_bytes(b"x" * 300_000)
            assert await websocket.receive_bytes() == b"x" * 300_000
        await asyncio.wait_for(harness.backend.gone.wait(), 5)


async def test_any_protocol_may_follow_an_upgrade() -> None:
    async with start_pod_proxy() as harness:
        base = harness.session._base_url
        assert base is not None
        reader, writer = await asyncio.open_connection(LOOPBACK, base.port)
        head = f"GET {PODS}/web/proxy/raw HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: own/1\r\n\r\n"
        writer.write(head.encode())
        response_head = await reader.readuntil(b"\r\n\r\n")
        assert response_head.startswith(b"HTTP/1.1 101 Switching Protocols\r\n")
        assert b"Upgrade: own/1\r\n" in response_head
        assert await reader.readline() == b"hi\n"
        writer.write(b"line\n")
        assert await reader.read() == b"LINE\n"
        writer.close()


async def test_an_upgrade_that_the_pod_ignores_fails() -> None:
    async with start_pod_proxy() as harness:
        headers = {"Connection": "Upgrade", "Upgrade": "own/1"}
        async with harness.session.get(f"{PODS}/web/proxy/echo", headers=headers) as response:
            message = (await response.json())["message"]
            assert (response.status, message) == (500, "invalid upgrade response: status code 201")


async def test_a_pod_may_speak_tls(tmp_path: Path) -> None:
    now = datetime.datetime.now(datetime.UTC)
    authority = make_ca(now)
    tls = build_server_tls_context(make_serving_cert(authority, now, ["pod"]), authority, tmp_path)
    async with start_pod_proxy(tls=tls) as harness:
        assert await harness.text(f"{PODS}/https:web:/proxy/a") == (200, "GET /a")
        async with harness.session.ws_connect(f"{PODS}/https:web:/proxy/socket") as websocket:
            assert await websocket.receive_str() == "hello"


async def test_admission_sees_a_connection() -> None:
    seen: list[Any] = []

    def note(write: Write) -> None:
        if write.action.operation == Operation.CONNECT:
            seen.append((write.call.resource.plural, write.call.subresource, write.new))

    async with start_pod_proxy(Plugin("Test", note)) as harness:
        await harness.text(f"{PODS}/web/proxy/a/")
        assert seen == [("pods", "proxy", {"apiVersion": "v1", "kind": "PodProxyOptions", "path": "/a/"})]


async def test_a_service_leads_to_its_pods() -> None:
    async with start_pod_proxy() as harness:
        await add_service(harness.api, "s", harness.port, "web")
        for name in ("s:web", "s:80", "http:s:web"):
            assert await harness.text(f"{SERVICES}/{name}/proxy/") == (200, "GET /")
        assert await harness.refusal(f"{SERVICES}/s:81/proxy/") == (503, 'no service port 81 found for service "s"')
        assert await harness.refusal(f"{SERVICES}/s/proxy/") == (503, 'no endpoints available for service "s"')
        assert await harness.refusal(f"{SERVICES}/missing:80/proxy/") == (404, 'services "missing" not found')


async def test_an_address_without_a_pod_is_never_contacted() -> None:
    async with start_pod_proxy() as harness:
        await add_service(harness.api, "bare", harness.port)
        await add_pod(harness.api, "elsewhere", harness.port, address="127.0.0.2")
        await add_service(harness.api, "false", harness.port, "elsewhere")
        for name in ("bare", "false", "missing"):
            message = f'no endpoints available for service "{name}"'
            assert await harness.refusal(f"{SERVICES}/{name}:web/proxy/") == (503, message)
        assert not harness.backend.seen


async def test_loopback_belongs_to_pods_of_this_machine() -> None:
    async with start_pod_proxy() as harness:
        await add_node(harness.api, "far", "192.0.2.1")
        await add_pod(harness.api, "stranger", harness.port, "far")
        await add_node(harness.api, "imagined", LOOPBACK, "simulated://1.0")
        await add_pod(harness.api, "dream", harness.port, "imagined")
        assert await harness.refusal(f"{PODS}/stranger/proxy/") == (400, "address not allowed")
        assert (await harness.refusal(f"{PODS}/dream/proxy/"))[0] == 503
        assert not harness.backend.seen


async def test_a_pod_that_cannot_be_reached_is_reported() -> None:
    async with start_pod_proxy() as harness:
        await add_pod(harness.api, "new", harness.port, address="")
        assert await harness.refusal(f"{PODS}/missing/proxy/") == (404, 'pods "missing" not found')
        assert await harness.refusal(f"{PODS}/new/proxy/") == (400, "address not allowed")
        name = f"ftp:web:{harness.port}"
        assert await harness.refusal(f"{PODS}/{name}/proxy/") == (400, f'invalid pod request "{name}"')
        with socket.socket() as silent:  # bound, so that nobody else gets the port, but not listening
            silent.bind((LOOPBACK, 0))
            port = silent.getsockname()[1]
            message = f"error trying to reach service: dial tcp {LOOPBACK}:{port}: connect: connection refused"
            assert await harness.refusal(f"{PODS}/web:{port}/proxy/") == (503, message)


async def test_a_kubelet_serves_its_documents() -> None:
    async with start_pod_proxy() as harness:
        node = "/api/v1/nodes/here:10250/proxy"
        assert await harness.text(f"{node}/healthz") == (200, "ok")
        async with harness.session.get(f"{node}/pods") as response:
            assert [item["metadata"]["name"] for item in (await response.json())["items"]] == ["web"]
        async with harness.session.post(f"{node}/checkpoint/default/web/app") as response:
            assert response.status == 404
            assert "nodes cannot checkpoint containers" in response.headers["Warning"]
        async with harness.session.get(f"{node}/stats/summary") as response:
            summary = await response.json()
            assert (summary["node"]["nodeName"], summary["pods"][0]["podRef"]["name"]) == ("here", "web")
        assert "kubelet_running_pods 1.0\n" in (await harness.text(f"{node}/metrics"))[1]
        assert await harness.text(f"{node}/containerLogs/default/web/c") == (200, "line 1\nline 2\n")
        assert await harness.text(f"{node}/containerLogs/default/web/d") == (
            404,
            'container "d" not found in pod "web"\n',
        )
        assert await harness.text(f"{node}/containerLogs/default/x/c") == (404, 'pod "x" does not exist\n')
        assert (await harness.text(f"{node}/other"))[0] == 404
        assert await harness.refusal(f"/api/v1/nodes/here:{harness.port}/proxy/") == (400, "address not allowed")
        assert await harness.refusal("/api/v1/nodes/there/proxy/") == (404, 'nodes "there" not found')


async def test_the_method_decides_about_permission() -> None:
    async with start_pod_proxy(authorize=True) as harness:
        rules = [{"apiGroups": [""], "resources": ["pods/proxy"], "verbs": ["get"]}]
        subject = {"kind": "User", "name": "reader", "apiGroup": "rbac.authorization.k8s.io"}
        reference = {"kind": "Role", "name": "r", "apiGroup": "rbac.authorization.k8s.io"}
        await harness.api.create("roles", {"metadata": {"name": "r"}, "rules": rules})
        await harness.api.create(
            "rolebindings", {"metadata": {"name": "r"}, "roleRef": reference, "subjects": [subject]}
        )
        reader = Identity("reader", ("system:authenticated",))
        allowed = await harness.api.api.ask(FindBackend(reader, "get", "pods", "default", "web", "/"))
        assert (allowed.status, allowed.host, allowed.port) == (None, LOOPBACK, harness.port)
        refused = await harness.api.api.ask(FindBackend(reader, "create", "pods", "default", "web", "/"))
        assert refused.status["message"] == (
            'pods "web" is forbidden: User "reader" cannot create resource "pods/proxy" in API group "" '
            'in the namespace "default"'
        )
        assert (await harness.refusal(f"{PODS}/web/proxy/"))[0] == 403
        assert not harness.backend.seen
