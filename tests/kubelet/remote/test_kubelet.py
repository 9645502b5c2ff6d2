"""The actor that stands in for a kubelet on another machine, in front of a real port."""

from __future__ import annotations

import asyncio
import datetime
import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from actors import Actor, Ref, Refused, System, temporary
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.frontend_messages import Backend
from orchestrator.apiserver.kubelets.port import KubeletPort
from orchestrator.apiserver.streaming.sink import KubeletSession
from orchestrator.client.nodes.configuration import ReadConfiguration
from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION
from orchestrator.client.nodes.sessions import OpenExec, OpenLog, OpenPort, SessionFinished
from orchestrator.client.nodes.usage import NodeStats, PodStats
from orchestrator.cluster.identities import build_node_identity
from orchestrator.kubelet.remote import kubelet as remote_kubelet
from orchestrator.kubelet.remote.client import KubeletClient
from orchestrator.kubelet.remote.kubelet import RemoteKubelet
from orchestrator.kubelet.remote.stream import RemoteStream
from orchestrator.pki.certificates import make_ca, make_client_cert, make_serving_cert
from tests.apiserver.kubelet import StreamKubelet
from tests.controllers.control_plane import start_control_plane
from tests.pki.serving import build_server_tls_context

pytestmark = pytest.mark.real_loop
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


async def test_logs_and_programs_are_those_of_the_other_machine(tmp_path: Path) -> None:
    async with start_remote_kubelet(tmp_path) as harness:
        assert await harness.said(partial(OpenLog, "uid", "c")) == (b"line 1\nline 2\n", SessionFinished())
        assert await harness.said(partial(OpenExec, "uid", "c", ["echo", "hi"])) == (b"echo hi\n", SessionFinished(0))
        assert await harness.said(partial(OpenExec, "uid", "c", ["false"])) == (b"", SessionFinished(1))


async def test_input_arrives_whole_and_in_order(tmp_path: Path) -> None:
    sent = [bytes((97 + number % 26,)) * 50_000 for number in range(60)]
    async with start_remote_kubelet(tmp_path) as harness:
        output, end = await harness.said(partial(OpenPort, "uid", 80), *sent)
        assert output == b"".join(sent).upper()
        assert end == SessionFinished()


async def test_an_error_keeps_its_code(tmp_path: Path) -> None:
    async with start_remote_kubelet(tmp_path) as harness:
        with pytest.raises(StatusError) as refused:
            await harness.said(partial(OpenExec, "uid", "c", ["missing"]))
        assert (refused.value.code, refused.value.message) == (400, "container not found")


async def test_stats_come_from_the_other_machine(tmp_path: Path) -> None:
    async with start_remote_kubelet(tmp_path) as harness:
        assert await harness.kubelet.ask(NodeStats(machine=True), 5) == StreamKubelet.usage
        assert await harness.kubelet.ask(PodStats(), 5) == []


async def test_the_configuration_comes_from_the_other_machine(tmp_path: Path) -> None:
    async with start_remote_kubelet(tmp_path) as harness:
        assert await harness.kubelet.ask(ReadConfiguration(), 5) == {"maxPods": 7}


async def test_a_machine_that_the_node_has_not_named_gets_nothing(tmp_path: Path) -> None:
    async with start_remote_kubelet(tmp_path, trusted=False) as harness:
        with pytest.raises(Refused, match="certificate verify failed"):
            await harness.kubelet.ask(NodeStats(), 5)


async def test_the_kernel_probes_the_connection_of_a_quiet_session(tmp_path: Path, monkeypatch) -> None:
    websockets = []
    monkeypatch.setattr(
        remote_kubelet, "RemoteStream", lambda opened: websockets.append(opened) or RemoteStream(opened)
    )
    async with start_remote_kubelet(tmp_path) as harness, KubeletSession(harness.caller) as session:
        await session.open(harness.kubelet, OpenPort("uid", 80, session.sink))
        connection = websockets[0].get_extra_info("socket")
        assert connection.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
        options = (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT)
        idle_seconds, interval_seconds, probes = (connection.getsockopt(socket.IPPROTO_TCP, name) for name in options)
        assert idle_seconds + probes * interval_seconds == 30


async def test_a_lost_connection_ends_the_session(tmp_path: Path) -> None:
    async with start_remote_kubelet(tmp_path) as harness, KubeletSession(harness.caller) as session:
        await session.open(harness.kubelet, OpenPort("uid", 80, session.sink))
        harness.system.kill(harness.kubelet.path)
        async with asyncio.timeout(5):
            assert isinstance(await session.next_frame(), SessionFinished)
