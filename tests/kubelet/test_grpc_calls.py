"""A plugin or a runtime that hangs up fails its call, and nothing else."""

import asyncio
import socket
from contextlib import closing, suppress

import pytest

from orchestrator.kubelet.csi.driver import GrpcSocket
from orchestrator.kubelet.devices import api_pb2 as api
from orchestrator.kubelet.grpc_calls import guard_grpc_call
from orchestrator.kubelet.runtime.cri.client import check_socket
from orchestrator.kubelet.runtime.errors import RuntimeFailure

pytestmark = pytest.mark.real_loop


@pytest.fixture(params=range(4))
async def path(request, tmp_path_factory):
    """A socket that closes each connection after a number of turns of the event loop."""
    path, loop = tmp_path_factory.mktemp("grpc") / "a.sock", asyncio.get_running_loop()

    def close_after(turns, connection):
        return loop.call_soon(close_after, turns - 1, connection) if turns else connection.close()

    def accept():
        nonlocal next_poll
        next_poll = loop.call_soon(accept)
        with suppress(BlockingIOError):
            close_after(request.param, listener.accept()[0])

    with socket.create_server(str(path), family=socket.AF_UNIX) as listener:
        listener.setblocking(False)
        next_poll = loop.call_soon(accept)
        yield path
        next_poll.cancel()


async def test_a_peer_that_hangs_up_is_a_failed_call(path):
    with closing(GrpcSocket(path)) as plugin:
        with pytest.raises(RuntimeFailure, match="GetInfo"):
            await plugin.call("/Registration/GetInfo", api.Empty(), api.Empty)
        assert await plugin.check("/Registration/GetInfo", "csi")
    assert "does not answer" in await check_socket(path)


async def test_an_exception_of_our_own_code_is_not_taken_for_a_broken_connection():
    with pytest.raises(AttributeError), guard_grpc_call():
        raise AttributeError
