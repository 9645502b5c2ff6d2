"""A kubelet's port with an API server that authorizes its callers."""

import datetime
import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import aiohttp

from actors import temporary
from orchestrator.apiserver.frontend_messages import Backend
from orchestrator.apiserver.kubelets.port import KubeletPort
from orchestrator.client.client import Client
from orchestrator.client.kinds import NODES, PODS, SERVICEACCOUNTS, Kind
from orchestrator.cluster.identities import build_node_identity
from orchestrator.pki.certificates import make_ca, make_client_cert, make_serving_cert
from tests.apiserver.kubelet import StreamKubelet
from tests.controllers.control_plane import start_control_plane
from tests.pki.serving import build_server_tls_context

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
