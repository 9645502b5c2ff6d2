"""The spare sockets in the networks of pods."""

import asyncio
import socket

from orchestrator.kubelet.runtime.docker.localhost import FIRST_BATCH, IDLE_SECONDS, SocketPools


async def test_concurrent_connections_share_a_batch_whose_rest_is_closed_later():
    created = []

    async def fetch(sandbox_id, count):
        await asyncio.sleep(1)
        created.extend(socket.socket() for _ in range(count))
        return created[-count:]

    pools = SocketPools(fetch)
    first, second = await asyncio.gather(pools.take("web"), pools.take("web"))
    with first, second:
        assert len(created) == FIRST_BATCH
        await asyncio.sleep(IDLE_SECONDS + 1)
        assert [sock for sock in created if sock.fileno() >= 0] == [second, first]
