"""A stop request lasts until the container has ended, so it can fail at once or long after the kubelet has gone on."""

import asyncio
import contextlib

import pytest

pytest.importorskip("grpclib")

from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.client import CallFailure
from orchestrator.kubelet.runtime.cri.runtime import CriRuntime


@pytest.mark.parametrize(("delay_seconds", "request_count"), [(0, 1), (5, 2)])
async def test_a_failed_stop_request_is_either_raised_or_repeated(delay_seconds, request_count, tmp_path):
    requests = []

    async def call(method, request, reply, **options):
        if method == "ContainerStatus":
            return reply(status=api.ContainerStatus(state=api.RUNNING))
        requests.append(method)
        await asyncio.sleep(delay_seconds)
        if len(requests) == 1:
            raise CallFailure("KillFailed", "refused")
        return reply()

    runtime = CriRuntime("owner", tmp_path, tmp_path / "socket")
    runtime._connected_client.call = call
    with contextlib.nullcontext() if delay_seconds else pytest.raises(CallFailure, match="refused"):
        await runtime.stop_container("id")
    await asyncio.sleep(60)
    await runtime.close()
    assert requests == ["StopContainer"] * request_count
