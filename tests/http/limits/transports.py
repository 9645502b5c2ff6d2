"""Runs the tests of limits without and with TLS, whose transport is Podium's own.

A test module opts in with ``pytest.mark.usefixtures("each_transport")``.
"""

import datetime

import pytest

from orchestrator.http.limits.listener import bind_sockets
from orchestrator.http.server import ALPN_PROTOCOLS
from orchestrator.pki.certificates import make_ca, make_serving_cert
from tests.http.limits.clients import RawClients
from tests.pki.serving import build_server_tls_context

server_tls = None
"""The TLS context for the servers of the current test, or None."""


def build_tls_context(folder):
    now = datetime.datetime.now(datetime.UTC)
    authority = make_ca(now)
    context = build_server_tls_context(make_serving_cert(authority, now, ["127.0.0.1"]), authority, folder)
    context.set_alpn_protocols(ALPN_PROTOCOLS)
    return context


async def listen_for_clients(server):
    listener = server.listen(await bind_sockets(host="127.0.0.1", port=0), server_tls)
    return RawClients(listener.port, has_tls=server_tls is not None)


@pytest.fixture(params=["plain", "tls"])
def each_transport(request, tmp_path, monkeypatch):
    if request.param == "tls":
        monkeypatch.setattr(f"{__name__}.server_tls", build_tls_context(tmp_path))
