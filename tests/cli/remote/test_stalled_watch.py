"""A command gives up a watch that outlasts its ``timeoutSeconds``."""

import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from orchestrator.cli.remote import connection
from orchestrator.client.kubeconfig import ClusterAccess


@pytest.mark.slow
def test_a_stalled_watch_ends_after_its_events(monkeypatch):
    monkeypatch.setattr(connection, "WATCH_SECONDS", 0)
    monkeypatch.setattr(connection, "WATCH_SLACK_SECONDS", 2)
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as threads:
        client = connection.ApiConnection(ClusterAccess(f"http://127.0.0.1:{listener.getsockname()[1]}"))
        events = threads.submit(list, client.watch_events("/api/v1/pods", {"timeoutSeconds": 1}))
        with listener.accept()[0] as server:
            server.sendall(b'HTTP/1.1 200 OK\r\n\r\n{"type":"ADDED"}\n')
            assert events.result(60) == [{"type": "ADDED"}]
