"""A cluster that stops leaves no connection open, also none that was still being set up."""

import asyncio
import contextlib
import ssl

import pytest

from orchestrator import Cluster

pytestmark = pytest.mark.real_loop


async def test_a_connection_whose_handshake_ends_after_the_stop_is_closed():
    trusting = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    trusting.check_hostname, trusting.verify_mode = False, ssl.CERT_NONE
    async with Cluster(nodes=0, serve=True) as cluster:
        reader, writer = await asyncio.open_connection(*cluster.config.listen)
        # Connections are accepted in order, so the first one has been when the second one's handshake is over.
        _, later = await asyncio.open_connection(*cluster.config.listen, ssl=trusting)
        later.transport.abort()
    try:
        with contextlib.suppress(OSError):
            await writer.start_tls(trusting)
            writer.write(b"GET /livez HTTP/1.1\r\nHost: podium\r\n\r\n")
            assert await reader.read(1) == b""
    finally:
        writer.transport.abort()
