"""The HTTPS port of a kubelet: who may use it, and what it serves."""

from __future__ import annotations

import datetime
import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import aiohttp
import pytest

from actors import Refused, temporary
from orchestrator.apiserver.frontend_messages import Backend
from orchestrator.apiserver.kubelets.port import KubeletPort
from orchestrator.client.client import Client
from orchestrator.client.kinds import NODES, PODS, SERVICEACCOUNTS, Kind
from orchestrator.cluster.identities import build_node_identity
from orchestrator.pki.certificates import make_ca, make_client_cert, make_serving_cert
from tests.apiserver.kubelet import StreamKubelet
from tests.controllers.control_plane import start_control_plane
from tests.pki.serving import build_server_tls_context

pytestmark = pytest.mark.real_loop
LOOPBACK = "127.0.0.1"
ROLES = Kind("rbac.authorization.k8s.io", "v1", "clusterroles", "ClusterRole", namespaced=False)
BINDINGS = Kind("rbac.authorization.k8s.io", "v1", "clusterrolebindings", "ClusterRoleBinding", namespaced=False)


class KubeletPortHarness(NamedTuple):
    client: Client
    session: aiohttp.ClientSession
    admin: ssl.SSLContext
    anybody: ssl.SSLContext

    async def get(self, path: str, token: str = "", *, admin: bool = False) -> tuple[int, str]:
        headers = {"Authorization": f"Bearer {token}"} if token else {}
        tls = self.admin if admin else self.anybody
        async with self.session.get(path, headers=headers, ssl=tls) as response:
            return response.status, await response.text()

    async def token(self, account: str, *subresources: str) -> str:
        """The token of a new ServiceAccount that may read these subresources of nodes."""
        await self.client.create(SERVICEACCOUNTS, {"metadata": {"name": account}}, "default")
        resources = [f"nodes/{name}" for name in subresources]
        rules = [{"apiGroups": [""], "resources": resources, "verbs": ["get"]}] if resources else []
        await self.client.create(ROLES, {"metadata": {"name": account}, "rules": rules})
        reference = {"apiGroup": ROLES.group, "kind": "ClusterRole", "name": account}
        subjects = [{"kind": "ServiceAccount", "name": account, "namespace": "default"}]
        await self.client.create(BINDINGS, {"metadata": {"name": account}, "roleRef": reference, "subjects": subjects})
        token_request = await self.client.create_sub(
            SERVICEACCOUNTS, account, "default", "token", {"spec": {"audiences": []}}
        )
        return str(token_request["status"]["token"])


@asynccontextmanager
async def start_kubelet_port(folder: Path, create_kubelet: Any = StreamKubelet) -> AsyncIterator[KubeletPortHarness]:
    now = datetime.datetime.now(datetime.UTC)
    ca = make_ca(now)
    make_client_cert(ca, now, "root", ["system:masters"]).save(folder, "admin")
    tls = partial(build_server_tls_context, make_serving_cert(ca, now, [LOOPBACK]), ca, folder)
    admin, anybody = (ssl.create_default_context(cadata=ca.certificate.decode()) for _ in range(2))
    admin.load_cert_chain(folder / "admin.crt", folder / "admin.key")
    async with start_control_plane() as control_plane:
        kubelet = await control_plane.system.spawn(create_kubelet)
        with socket.create_server((LOOPBACK, 0)) as listener:
            listener.setblocking(False)
            backend, client = (
                Backend(node="here", kubelet=kubelet),
                control_plane.client_of(build_node_identity("here")),
            )
            port = await control_plane.system.spawn(
                KubeletPort, control_plane.api, client, backend, listener, tls, restart=temporary
            )
            await add_pod(control_plane.client)
            async with aiohttp.ClientSession(f"https://{LOOPBACK}:{listener.getsockname()[1]}") as session:
                yield KubeletPortHarness(control_plane.client, session, admin, anybody)
            await control_plane.system.stop_actor(port)


async def add_pod(client: Client) -> None:
    await client.create(NODES, {"metadata": {"name": "here"}})
    status = {"conditions": [{"type": "Ready", "status": "True"}]}
    await client.patch(NODES, "here", document={"status": status}, subresource="status")
    await client.create(SERVICEACCOUNTS, {"metadata": {"name": "default"}}, "default")
    spec = {"nodeName": "here", "containers": [{"name": "c", "image": "nginx"}]}
    await client.create(PODS, {"metadata": {"name": "web"}, "spec": spec}, "default")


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
