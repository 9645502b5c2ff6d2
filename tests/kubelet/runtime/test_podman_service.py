"""The life of Podman's API service, with a program that only listens. ``tests/e2e/test_podman.py`` uses Podman."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from aiohttp import web

from orchestrator.kubelet.runtime.docker.address import EngineAddress, probe_socket
from orchestrator.kubelet.runtime.docker.engine import DockerEngine, disconnect
from orchestrator.kubelet.runtime.docker.podman import PodmanService, may_use_podman
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from tests.support.polling import block_until

LISTENER = f"""#!{sys.executable} -S
import signal, socket, sys
server = socket.socket(socket.AF_UNIX)
server.bind(sys.argv[-1].removeprefix("unix://"))
server.listen()
signal.pause()
"""


@pytest.fixture
def program(tmp_path, monkeypatch):
    path = tmp_path / "podman"
    path.write_text(LISTENER)
    path.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    return path


def test_the_service_returns_at_the_same_private_socket(program):
    service = PodmanService()
    path = service.address.socket
    service.ensure_running()
    path.unlink()
    service.ensure_running()
    assert probe_socket(path) is None
    assert path.parent.stat().st_mode & 0o777 == 0o700
    service.stop()
    assert not path.parent.exists()


def test_a_failed_start_reports_the_error_of_podman(program):
    program.write_text("#!/bin/sh\necho a warning; echo 'Error: newuidmap not found' >&2; exit 125")
    service = PodmanService()
    with pytest.raises(RuntimeFailure, match="failed: newuidmap not found"):
        service.ensure_running()
    assert not service.address.socket.parent.exists()


def test_the_service_ends_with_a_killed_owner(program):
    script = (
        f"from {PodmanService.__module__} import *; print(start_podman().socket, flush=True); os.kill(os.getpid(), 9)"
    )
    path = Path(subprocess.run([sys.executable, "-c", script], capture_output=True, text=True).stdout.strip())
    assert path.name == "socket"
    block_until(lambda: str(path) not in Path("/proc/net/unix").read_text(), description="the end of the service")
    assert not path.parent.exists()


def test_podman_does_not_replace_an_engine_that_the_user_has_named(program, monkeypatch):
    monkeypatch.setenv("DOCKER_HOST", "unix:///var/run/docker.sock")
    assert may_use_podman()
    monkeypatch.setenv("DOCKER_HOST", f"unix://{program}.sock")
    assert not may_use_podman()


@pytest.mark.real_loop
async def test_podman_is_healthy_while_it_answers_only_pings(tmp_path_factory):
    async def respond(request):
        return web.json_response(
            {"ApiVersion": "1.41", "message": "busy"}, status=500 if "networks" in request.path else 200
        )

    path, runner = tmp_path_factory.mktemp("engine") / "s", web.ServerRunner(web.Server(respond))
    await runner.setup()
    await web.UnixSite(runner, path).start()
    engine = DockerEngine(EngineAddress(f"unix://{path}"))
    docker = engine.connect()
    problems = [bool(await engine.check_health(docker, is_podman=is_podman)) for is_podman in (True, False)]
    await disconnect(docker)
    await runner.cleanup()
    assert problems == [False, True]


@pytest.mark.real_loop
@pytest.mark.parametrize(
    ("headers", "expected"),
    [({"Api-Version": "1.50"}, ["/_ping", "/v1.50/networks"]), ({}, ["/_ping", "/version", "/v1.41/networks"])],
)
async def test_a_client_asks_for_the_version_only_if_a_ping_does_not_tell_it(tmp_path_factory, headers, expected):
    paths = []

    async def respond(request):
        paths.append(request.path)
        return web.json_response({"ApiVersion": "1.41"}, headers=headers)

    path, runner = tmp_path_factory.mktemp("engine") / "s", web.ServerRunner(web.Server(respond))
    await runner.setup()
    await web.UnixSite(runner, path).start()
    engine = DockerEngine(EngineAddress(f"unix://{path}"))
    docker = engine.connect()
    problem = await engine.check_health(docker, is_podman=False)
    await disconnect(docker)
    await runner.cleanup()
    assert (problem, paths) == ("", expected)
