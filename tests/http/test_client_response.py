"""A proxy reads a response to its end, although the backend has closed the connection while the proxy paused."""

import asyncio
import datetime
import socket
import threading

import pytest

from orchestrator.http.proxying import make_proxy_session
from orchestrator.network.ingress.certificates import make_server_context
from orchestrator.pki.certificates import make_ca
from tests.http.certificates import make_certificate_and_key
from tests.http.limits.clients import run_until, settle

START, END = bytes(600_000), bytes(50_000)


def serve_and_close(listener, has_paused):
    now = datetime.datetime.now(datetime.UTC)
    context = make_server_context(*make_certificate_and_key(make_ca(now), now, "localhost"))
    with context.wrap_socket(listener.accept()[0], server_side=True) as connection:
        connection.recv(65_536)
        connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(START) + len(END), START))
        has_paused.wait(60)
        connection.sendall(END)


async def download_after_a_pause(listener):
    has_paused = threading.Event()
    serving = asyncio.create_task(asyncio.to_thread(serve_and_close, listener, has_paused))
    url = f"https://127.0.0.1:{listener.getsockname()[1]}"
    async with make_proxy_session(60) as session, session.get(url, ssl=False) as response:
        await run_until(lambda: not response.connection.transport.is_reading())
        has_paused.set()
        await serving
        await settle()
        return await response.read()


@pytest.mark.slow
def test_a_response_over_the_tls_of_uvloop_arrives_whole():
    uvloop = pytest.importorskip("uvloop")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 20)
        assert uvloop.run(download_after_a_pause(listener)) == START + END
