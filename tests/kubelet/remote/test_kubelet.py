"""The actor that stands in for a kubelet on another machine, in front of a real port."""

import asyncio
import socket
from functools import partial
from pathlib import Path

import pytest

from actors import Refused
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.streaming.sink import KubeletSession
from orchestrator.client.nodes.configuration import ReadConfiguration
from orchestrator.client.nodes.sessions import OpenExec, OpenLog, OpenPort, SessionFinished
from orchestrator.client.nodes.usage import NodeStats, PodStats
from orchestrator.kubelet.remote import kubelet as remote_kubelet
from orchestrator.kubelet.remote.stream import RemoteStream
from tests.apiserver.kubelet import StreamKubelet
from tests.kubelet.remote.harness import start_remote_kubelet

pytestmark = pytest.mark.real_loop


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
