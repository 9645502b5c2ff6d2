"""A kubelet that is called over the network."""

import datetime
import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, NamedTuple

from actors import Actor, Ref, System, temporary
from orchestrator.apiserver.frontend_messages import Backend
from orchestrator.apiserver.kubelets.port import KubeletPort
from orchestrator.apiserver.streaming.sink import KubeletSession
from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION
from orchestrator.client.nodes.sessions import SessionFinished
from orchestrator.cluster.identities import build_node_identity
from orchestrator.kubelet.remote.client import KubeletClient
from orchestrator.kubelet.remote.kubelet import RemoteKubelet
from orchestrator.pki.certificates import make_ca, make_client_cert, make_serving_cert
from tests.apiserver.kubelet import StreamKubelet
from tests.controllers.control_plane import start_control_plane
from tests.pki.serving import build_server_tls_context

LOOPBACK = "127.0.0.1"


class Caller(Actor):
    """Stands for the HTTP server of the API server, which owns sessions."""

    async def receive(self, message: Any) -> Any:
        return self


class RemoteKubeletHarness(NamedTuple):
    system: System
    kubelet: Ref[Any]
    caller: Any

    async def said(self, make_request: Any, *inputs: bytes) -> tuple[bytes, SessionFinished]:
        """The output of a session that gets these inputs."""
        async with KubeletSession(self.caller) as session:
            await session.open(self.kubelet, make_request(subscriber=session.sink))
            for data in inputs:
                await session.write(data)
            if inputs:
                await session.end_input()
            output = b""
            while not isinstance(frame := await session.next_frame(), SessionFinished):
                output += frame.data
            return output, frame


@asynccontextmanager
async def start_remote_kubelet(
    folder: Path, create_kubelet: Any = StreamKubelet, *, trusted: bool = True
) -> AsyncIterator[RemoteKubeletHarness]:
    now = datetime.datetime.now(datetime.UTC)
    cluster_ca, node_ca = make_ca(now), make_ca(now, "here")
    admin = make_client_cert(cluster_ca, now, "kube-apiserver-kubelet-client", ["system:masters"])

    def make_tls() -> ssl.SSLContext:
        return build_server_tls_context(make_serving_cert(node_ca, now, ["here"]), cluster_ca, folder, "kubelet")

    async with start_control_plane() as harness:
        local = await harness.system.spawn(create_kubelet)
        with socket.create_server((LOOPBACK, 0)) as listener:
            listener.setblocking(False)
            backend, client = Backend(node="here", kubelet=local), harness.client_of(build_node_identity("here"))
            port = await harness.system.spawn(
                KubeletPort, harness.api, client, backend, listener, make_tls, restart=temporary
            )
            authority = node_ca if trusted else make_ca(now, "somebody else")
            node = {
                "metadata": {
                    "name": "here",
                    "annotations": {KUBELET_AUTHORITY_ANNOTATION: authority.certificate.decode()},
                },
                "status": {
                    "addresses": [{"type": "InternalIP", "address": LOOPBACK}],
                    "daemonEndpoints": {"kubeletEndpoint": {"Port": listener.getsockname()[1]}},
                },
            }
            kubelet_client = KubeletClient("here", lambda: node, lambda: (admin.certificate, admin.key))
            remote = await harness.system.spawn(lambda: RemoteKubelet(kubelet_client), restart=temporary)
            owner: Caller = Caller()
            await harness.system.spawn(lambda: owner, restart=temporary)
            yield RemoteKubeletHarness(harness.system, remote, owner)
            await harness.system.stop_actor(remote)
            await harness.system.stop_actor(port)
