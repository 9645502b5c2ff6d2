"""The HTTPS port of a kubelet: who may use it, and what it serves."""

from pathlib import Path
from typing import Any

import pytest

from actors import Refused
from tests.apiserver.kubelet import StreamKubelet
from tests.apiserver.kubelets.harness import KubeletPortHarness, start_kubelet_port

pytestmark = pytest.mark.real_loop


async def test_nobody_is_answered_without_valid_credentials(tmp_path: Path) -> None:
    async with start_kubelet_port(tmp_path) as harness:
        for path in (
            "/healthz",
            "/metrics/resource",
            "/metrics/slis",
            "/pods",
            "/containerLogs/default/web/c",
            "/unknown",
        ):
            assert await harness.get(path) == (401, "Unauthorized")
            assert await harness.get(path, "forged") == (401, "Unauthorized")


async def test_a_token_opens_what_its_role_names(tmp_path: Path) -> None:
    async with start_kubelet_port(tmp_path) as harness:
        scraper = await harness.token("scraper", "metrics")
        assert (await harness.get("/metrics/resource", scraper))[0] == 200
        assert (await harness.get("/metrics/cadvisor", scraper))[0] == 200
        user = "system:serviceaccount:default:scraper"
        for path, names in (("/stats/summary", "stats"), ("/pods", "pods proxy"), ("/exec/default/web/c", "proxy")):
            message = f"Forbidden (user={user}, verb=get, resource=nodes, subresource(s)=[{names}])\n"
            assert await harness.get(path, scraper) == (403, message)
        reader = await harness.token("reader", "pods")
        assert '"name":"web"' in (await harness.get("/pods", reader))[1]
        assert (await harness.get("/runningpods", reader))[0] == 200


class RefusingKubelet(StreamKubelet):
    async def receive(self, message):
        raise Refused("unavailable", "the kubelet restarts")


@pytest.mark.parametrize(("create_kubelet", "result"), [(StreamKubelet, 1.0), (RefusingKubelet, 0.0)])
async def test_the_health_metrics_need_the_permission_for_metrics_and_show_a_failing_kubelet(
    tmp_path, create_kubelet, result
):
    async with start_kubelet_port(tmp_path, create_kubelet) as harness:
        assert (await harness.get("/metrics/slis", await harness.token("other", "healthz", "stats")))[0] == 403
        status, text = await harness.get("/metrics/slis", await harness.token("scraper", "metrics"))
        assert status == 200
        assert f'kubernetes_healthcheck{{name="syncloop",type="healthz"}} {result}' in text


async def test_the_configuration_needs_its_own_permission_or_that_of_the_proxy(tmp_path: Path) -> None:
    async with start_kubelet_port(tmp_path) as harness:
        for subresource in ("configz", "proxy"):
            token = await harness.token(subresource, subresource)
            assert await harness.get("/configz", token) == (200, '{"kubeletconfig":{"maxPods":7}}')
        assert (await harness.get("/configz", await harness.token("scraper", "metrics")))[0] == 403


async def test_a_client_certificate_opens_logs_and_programs(tmp_path: Path) -> None:
    async with start_kubelet_port(tmp_path) as harness:
        assert await harness.get("/healthz", admin=True) == (200, "ok")
        assert (await harness.get("/runningpods", admin=True))[0] == 200
        assert await harness.get("/containerLogs/default/web/c", admin=True) == (200, "line 1\nline 2\n")
        assert await harness.get("/containerLogs/default/web/d", admin=True) == (
            404,
            'container "d" not found in pod "web"\n',
        )
        assert await harness.get("/exec/default/web/other/c", admin=True) == (404, 'pod "web" does not exist\n')
        assert (await harness.session.post("/pods", ssl=harness.admin)).status == 405
        assert [
            data
            async for data in iter_websocket_messages(harness, "/exec/default/web/c?command=echo&command=hi&output=1")
        ] == [
            b"\x01echo hi\n",
            b'\x03{"metadata":{},"status":"Success"}',
        ]
        forwarded = iter_websocket_messages(harness, "/portForward/default/web?port=80", b"\x00abc")
        assert [await anext(forwarded) for _ in range(3)] == [b"\x00P\x00", b"\x01P\x00", b"\x00ABC"]
        await forwarded.aclose()


async def iter_websocket_messages(harness: KubeletPortHarness, path: str, *sent: bytes) -> Any:
    """The messages of a WebSocket."""
    async with harness.session.ws_connect(path, ssl=harness.admin, protocols=("v4.channel.k8s.io",)) as websocket:
        for data in sent:
            await websocket.send_bytes(data)
        async for message in websocket:
            yield message.data
