import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import aclosing
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.verb.containers.port_forward import DATA, ERROR, PortMapping, parse_port_mapping, receive_from_pod
from orchestrator.http.spdy import SpdyConnection
from podium import Cluster
from tests.cli.resources import PODS, SERVICES
from tests.controllers.manifests import build_pod

POD: dict[str, Any] = {"spec": {"containers": [{"ports": [{"name": "http", "containerPort": 8080}]}]}}
SERVICE: dict[str, Any] = {
    "metadata": {"name": "web"},
    "spec": {"ports": [{"name": "front", "port": 80, "targetPort": "http"}]},
}


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("80", PortMapping(80, 80)),
        ("8080:80", PortMapping(8080, 80)),
        (":80", PortMapping(0, 80)),
        ("9:http", PortMapping(9, 8080)),
    ],
)
def test_a_port_is_local_and_remote(text: str, expected: PortMapping) -> None:
    assert parse_port_mapping(text, PODS, POD, POD) == expected


@pytest.mark.parametrize("text", ["8000:80", "8000:front"])
def test_a_service_port_resolves_to_the_port_of_the_pod(text: str) -> None:
    assert parse_port_mapping(text, SERVICES, SERVICE, POD) == PortMapping(8000, 8080)


def test_an_unknown_port_is_refused() -> None:
    with pytest.raises(CommandError, match="service/web has no port 81"):
        parse_port_mapping("81", SERVICES, SERVICE, POD)
    with pytest.raises(CommandError, match="found 'x:nope'"):
        parse_port_mapping("x:nope", PODS, POD, POD)


async def test_an_error_after_the_end_of_the_data_is_reported():
    """The streaming server of Kubernetes sends them in this order."""
    writer, server = Mock(drain=AsyncMock()), SpdyConnection()

    async def iter_messages():
        yield SimpleNamespace(data=server.data_frame(DATA, b"ab", last=True))
        assert writer.close.called
        yield SimpleNamespace(data=server.data_frame(ERROR, b"refused"))

    with pytest.raises(CommandError, match="port 80: refused"):
        async with aclosing(iter_messages()) as messages:
            await receive_from_pod(messages, SpdyConnection(), writer, 80)
    writer.write.assert_called_once_with(b"ab")


@pytest.fixture(scope="module")
def kubeconfig_of_pod(tmp_path_factory):
    """The pod has the machine's network, so a test can be its server."""
    container = {"name": "main", "image": "podium/sh", "command": ["sleep", "600"]}
    with Cluster.start(nodes=1, runtime="process", serve=True) as cluster:
        cluster.apply(build_pod("web", containers=[container], hostNetwork=True, terminationGracePeriodSeconds=0))
        cluster.wait("pod/web")
        (path := tmp_path_factory.mktemp("pod") / "kubeconfig").write_text(cluster.kubeconfig())
        yield path


@pytest.fixture
def forward(kubeconfig_of_pod):
    """The pod's server, the command, and a function that connects to the command."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(30)
        arguments = ["port-forward", "web", f":{server.getsockname()[1]}", f"--kubeconfig={kubeconfig_of_pod}"]
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
        with subprocess.Popen([sys.executable, "-m", "orchestrator.cli.main", *arguments], **pipes) as command:
            try:
                port = int(command.stdout.readline().split()[2].rpartition(":")[2])
                yield server, command, lambda: socket.create_connection(("127.0.0.1", port), timeout=30)
            finally:
                command.kill()


def read_all(connection):
    connection.settimeout(30)
    return b"".join(iter(lambda: connection.recv(2**16), b""))


@pytest.mark.e2e
@pytest.mark.parametrize("size", [0, 5, 8 * 2**20])
def test_the_pod_learns_that_a_client_has_finished_and_can_still_answer(forward, size):
    server, _, connect = forward
    request = bytes(range(256)) * (size // 256) + b"x" * (size % 256)

    def reverse_request():
        with server.accept()[0] as connection:
            connection.sendall(read_all(connection)[::-1])

    with ThreadPoolExecutor() as pool, connect() as client:
        served = pool.submit(reverse_request)
        client.sendall(request)
        client.shutdown(socket.SHUT_WR)
        assert read_all(client) == request[::-1]
        served.result()


@pytest.mark.e2e
def test_a_refused_connection_is_closed_and_reported(forward):
    server, command, connect = forward
    server.close()
    with connect() as client:
        assert read_all(client) == b""
    assert "error forwarding port" in command.stderr.readline()
