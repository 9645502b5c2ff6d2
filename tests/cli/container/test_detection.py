"""Which clusters get a container, and what the commands do without their engine."""

import json
import os
import socketserver
import tempfile
import threading
from contextlib import contextmanager

import pytest

from orchestrator.cli.container.detection import needs_container
from orchestrator.cli.container.engine import Engine
from orchestrator.cli.container.ports import PortRequest, choose_ports
from orchestrator.cli.container.record import ContainerRecord, save_record
from orchestrator.cli.main import main
from orchestrator.kubelet.runtime.docker.address import EngineAddress


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/missing")
    for name in ("PODIUM_CONTAINER", "PODIUM_DATA_DIR", "KUBECONFIG"):
        monkeypatch.delenv(name, raising=False)


@contextmanager
def serve_version(version):
    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            if any(line == b"\r\n" for line in self.rfile):
                self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(version).encode())

    with tempfile.TemporaryDirectory() as folder, socketserver.UnixStreamServer(f"{folder}/s", Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield f"unix://{folder}/s"
        finally:
            server.shutdown()


@pytest.mark.parametrize(
    ("kernel", "platform", "expected"),
    [
        (os.uname().release, "Docker Engine - Community", False),
        ("6.10.14-linuxkit", "", True),
        (os.uname().release, "Docker Desktop 4.41.2 (191736)", True),
    ],
)
def test_a_local_socket_may_lead_to_a_virtual_machine(tmp_path, monkeypatch, kernel, platform, expected):
    with serve_version({"KernelVersion": kernel, "Platform": {"Name": platform}}) as url:
        monkeypatch.setenv("DOCKER_HOST", url)
        assert needs_container(tmp_path) is expected


def test_only_a_new_cluster_on_docker_follows_a_remote_engine(tmp_path, monkeypatch):
    assert not needs_container(tmp_path)
    monkeypatch.setenv("DOCKER_HOST", "tcp://engine.example:2375")
    assert needs_container(tmp_path)
    assert not needs_container(tmp_path, "simulated")
    (tmp_path / "kubeconfig").touch()
    assert not needs_container(tmp_path, "docker")


def test_the_environment_overrides_the_detection(tmp_path, monkeypatch):
    monkeypatch.setenv("PODIUM_CONTAINER", "always")
    assert needs_container(tmp_path)
    monkeypatch.setenv("PODIUM_CONTAINER", "never")
    monkeypatch.setenv("DOCKER_HOST", "tcp://engine.example:2375")
    assert not needs_container(tmp_path)


@pytest.mark.parametrize(
    ("url", "host"),
    [("unix:///run/docker.sock", "127.0.0.1"), ("tcp://localhost:2375", "127.0.0.1"), ("tcp://[fd00::1]", "fd00::1")],
)
def test_ports_are_reached_at_the_host_of_the_engine(url, host):
    assert Engine(EngineAddress(url)).find_host() == host


@pytest.mark.slow
@pytest.mark.parametrize("is_damaged", [False, True])
def test_only_a_forced_reset_forgets_a_cluster_without_its_engine(tmp_path, capsys, is_damaged):
    data_dir = tmp_path / ".podium"
    data_dir.mkdir()
    ports = choose_ports(PortRequest("127.0.0.1", "127.0.0.1", 0, range(30000, 30001), False), None, set())
    save_record(data_dir, ContainerRecord("podium-default-1", os.environ["DOCKER_HOST"], "", "podium:1", ports, ""))
    if is_damaged:
        (data_dir / "container.json").write_text("{")
    for command in ("up", "down", "status", "logs --daemon", "certificate check", "service install", "reset --yes"):
        assert main(command.split()) != 0
        assert len(capsys.readouterr().err.splitlines()) == 1, command
    assert main(["doctor"]) == 1
    assert main(["list"]) == 0
    assert "unreachable" in capsys.readouterr().out
    assert main(["reset", "--yes", "--force"]) == 0
    assert list(data_dir.iterdir()) == []
