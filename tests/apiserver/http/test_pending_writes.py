"""The order of a write's response and its watch event or a later list."""

import asyncio
import http.client
import json
import select
import ssl
import threading
from base64 import b64decode
from contextlib import closing
from types import SimpleNamespace

import msgspec
import pytest

from orchestrator import Cluster
from orchestrator.apiserver.http import pending_writes
from orchestrator.apiserver.http.pending_writes import HOLD_SECONDS, LIST_HOLD_SECONDS, PendingWrites
from orchestrator.client.protocol import Request, Target, Verb

MAPS = "/api/v1/namespaces/default/configmaps"


@pytest.fixture
def connections(tmp_path, monkeypatch):
    """A cluster, a connection for writes, and the socket and response of a watch."""
    monkeypatch.setattr(pending_writes, "HOLD_SECONDS", 600)  # A stalled machine must not decide the order.
    with Cluster.start(nodes=0, serve=True) as cluster:
        config = json.loads(cluster.kubeconfig())
        server, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
        context = ssl.create_default_context(cadata=b64decode(server["certificate-authority-data"]).decode())
        (tmp_path / "pem").write_bytes(b"".join(map(b64decode, user.values())))
        context.load_cert_chain(tmp_path / "pem")
        address = server["server"].removeprefix("https://")
        writer, watcher = (http.client.HTTPSConnection(address, context=context, timeout=60) for _ in range(2))
        with closing(writer), closing(watcher):
            writer.request("GET", MAPS)
            writer.getresponse().read()
            watcher.request("GET", f"{MAPS}?watch=1&labelSelector=watched")
            yield cluster, writer, watcher.sock, watcher.getresponse()


def send_write(writer, method, path, **metadata):
    body = {} if method == "DELETE" else {"metadata": {**metadata, "labels": {"watched": method}}}
    content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
    writer.request(method, MAPS + path, json.dumps(body), {"Content-Type": content_type})


@pytest.mark.slow
def test_the_response_to_each_kind_of_write_precedes_its_event(connections):
    _, writer, watch_socket, events = connections
    named = {"name": "a"}
    writes = [("POST", "", {"generateName": "b"}), ("POST", "", named)]
    writes += [(method, "/a", named) for method in ("PUT", "PATCH", "DELETE")]
    for method, path, metadata in writes * 3:
        with select.epoll() as poll:  # epoll lists the sockets in the order in which they became readable.
            poll.register(writer.sock, select.EPOLLIN)
            poll.register(watch_socket, select.EPOLLIN)
            send_write(writer, method, path, **metadata)
            assert poll.poll(60)[0][0] == writer.sock.fileno(), method
        assert writer.getresponse().read()
        assert events.readline()


@pytest.mark.slow
def test_a_delayed_response_follows_its_event(connections):
    cluster, writer, watch_socket, _ = connections
    cluster.faults.fail_write("delay", verb="create")
    with select.epoll() as poll:
        poll.register(writer.sock, select.EPOLLIN)
        poll.register(watch_socket, select.EPOLLIN)
        send_write(writer, "POST", "", name="a")
        assert poll.poll(60)[0][0] == watch_socket.fileno()
    assert writer.getresponse().status == 201


def signal_calls(monkeypatch, name):
    called, method = threading.Event(), getattr(PendingWrites, name)
    monkeypatch.setattr(PendingWrites, name, lambda *arguments: called.set() or method(*arguments))
    return called


@pytest.mark.slow
def test_a_list_includes_a_create_whose_headers_arrived_earlier(connections, monkeypatch):
    _, writer, _, _ = connections
    monkeypatch.setattr(pending_writes, "LIST_HOLD_SECONDS", 600)
    write_arrived, list_arrived = signal_calls(monkeypatch, "begin"), signal_calls(monkeypatch, "wait_for_user")
    body = json.dumps({"metadata": {"name": "late"}}).encode()
    writer.request("POST", MAPS, headers={"Content-Type": "application/json", "Content-Length": len(body)})
    assert write_arrived.wait(60)
    with closing(http.client.HTTPSConnection(writer.host, writer.port, context=writer.sock.context)) as reader:
        reader.request("GET", MAPS)
        assert list_arrived.wait(60)
        writer.send(body)
        assert "late" in [item["metadata"]["name"] for item in json.load(reader.getresponse())["items"]]


@pytest.mark.parametrize(
    ("metadata", "seconds"),
    [
        ({"name": "web-1"}, HOLD_SECONDS),
        ({"generateName": "web-"}, HOLD_SECONDS),
        ({"name": "web"}, 0),
        ({"generateName": "db-"}, 0),
        ("malformed", HOLD_SECONDS),
    ],
)
async def test_a_slow_write_holds_only_the_events_of_its_object_and_only_briefly(metadata, seconds):
    writes, loop = PendingWrites(), asyncio.get_running_loop()
    body = msgspec.msgpack.encode({"metadata": metadata})
    writes.add(metadata, Request(Verb.CREATE, Target("", "v1", "pods", "default"), body), "ada")
    frame = SimpleNamespace(events=[SimpleNamespace(value=SimpleNamespace(key="core/pods/default/web-1"))])
    arrived_at = loop.time()
    for _ in range(3):  # The waits of queued frames do not add up.
        await writes.wait_for_responses("pods", frame, arrived_at)
    assert loop.time() - arrived_at == pytest.approx(seconds)


@pytest.mark.parametrize(
    ("user", "write_seconds", "seconds"), [("ada", 0.02, 0.02), ("ada", 10, LIST_HOLD_SECONDS), ("bob", 10, 0)]
)
async def test_a_list_waits_briefly_for_the_writes_of_its_user(user, write_seconds, seconds):
    writes, loop = PendingWrites(), asyncio.get_running_loop()
    writes.add(writes, Request(Verb.CREATE, Target("", "v1", "pods", "default")), "ada")
    response, started_at = loop.call_later(write_seconds, writes.release, writes), loop.time()
    for _ in range(3):  # The waits of a webhook's lists do not add up.
        await writes.wait_for_user(user)
    response.cancel()
    assert loop.time() - started_at == pytest.approx(seconds)


async def test_a_write_whose_body_has_not_arrived_holds_lists_but_no_events():
    writes, loop = PendingWrites(), asyncio.get_running_loop()
    writes.begin(writes, Request(Verb.CREATE, Target("", "v1", "pods", "default")), "ada")
    frame = SimpleNamespace(events=[SimpleNamespace(value=SimpleNamespace(key="core/pods/default/web-1"))])
    started_at = loop.time()
    await writes.wait_for_responses("pods", frame, started_at)
    assert loop.time() == started_at
    await writes.wait_for_user("ada")
    assert loop.time() - started_at == pytest.approx(LIST_HOLD_SECONDS)


@pytest.mark.parametrize(
    ("deleted", "grace", "seconds"), [(False, 0, 0), (False, 30, HOLD_SECONDS), (True, 0, HOLD_SECONDS)]
)
async def test_the_immediate_deletion_of_a_pod_holds_only_its_last_event(deleted, grace, seconds):
    writes, loop = PendingWrites(), asyncio.get_running_loop()
    writes.add(writes, Request(Verb.DELETE, Target("", "v1", "pods", "default", "web")), "ada")
    metadata = msgspec.msgpack.encode({"deletionGracePeriodSeconds": grace})
    event = SimpleNamespace(deleted=deleted, value=SimpleNamespace(key="core/pods/default/web", parts=[metadata]))
    started_at = loop.time()
    await writes.wait_for_responses("pods", SimpleNamespace(events=[event]), started_at)
    assert loop.time() - started_at == pytest.approx(seconds)
