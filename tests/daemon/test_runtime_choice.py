import asyncio
import os
import socket
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.nodes.engines import check_docker, choose_runtime
from orchestrator.daemon.runtime_choice import read_last_runtime, resume_runtime, save_runtime


@pytest.fixture
def engine_path(monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The socket of both engines. Nothing listens there yet."""
    with tempfile.TemporaryDirectory() as folder:
        monkeypatch.setenv("DOCKER_HOST", f"unix://{folder}/engine")
        monkeypatch.setenv("CONTAINER_RUNTIME_ENDPOINT", f"unix://{folder}/engine")
        yield f"{folder}/engine"


@pytest.mark.parametrize("runtime", ["docker", "cri"])
@pytest.mark.parametrize("explicit", [False, True])
async def test_the_daemon_waits_for_a_late_engine(tmp_path: Path, engine_path: str, runtime: str, explicit) -> None:
    save_runtime(tmp_path, runtime)
    reports: list[str] = []
    config = ClusterConfig(tmp_path, runtime=runtime if explicit else "auto")
    with socket.socket(socket.AF_UNIX) as engine:
        engine.bind(engine_path)  # A crashed engine leaves such a socket, at which nothing listens.
        waiting = asyncio.create_task(resume_runtime(config, 300, reports.append))
        await asyncio.sleep(100)
        assert not waiting.done()
        engine.listen()
        assert (await waiting).runtime == runtime
    assert len(reports) == 1
    assert reports[0].endswith("Connection refused")


@pytest.mark.usefixtures("engine_path")
async def test_an_engine_that_stays_away_fails_the_start_unless_another_runtime_is_chosen(tmp_path: Path) -> None:
    save_runtime(tmp_path, "docker")
    with pytest.raises(StartError, match="run on Docker, which has not answered for 40 s"):
        await resume_runtime(ClusterConfig(tmp_path), 40, print)
    assert (await resume_runtime(ClusterConfig(tmp_path, runtime="process"), 40, print)).runtime == "process"


async def test_processes_stay_processes_when_docker_is_installed_later(tmp_path: Path) -> None:
    assert (await resume_runtime(ClusterConfig(tmp_path), 40, print)).runtime == "auto"
    save_runtime(tmp_path, "process")
    save_runtime(tmp_path, "simulated")
    assert (await resume_runtime(ClusterConfig(tmp_path), 40, print)).runtime == "process"


@pytest.mark.parametrize("content", [None, b"", b"\xff\0"])
def test_without_a_usable_record_the_directories_of_the_nodes_tell_the_runtime(tmp_path: Path, content) -> None:
    (tmp_path / "nodes" / "node-1" / "containers").mkdir(parents=True)
    if content is not None:
        (tmp_path / "runtime").write_bytes(content)
    assert read_last_runtime(tmp_path) == "docker"


@pytest.fixture
def engine(engine_path: str) -> Iterator[None]:
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(engine_path)
        listener.listen()
        yield


@pytest.mark.usefixtures("engine")
@pytest.mark.parametrize(
    ("last", "requested", "services", "cause"),
    [
        ("process", "cri", "127.96.0.0/18", "neither Services nor DNS"),
        ("docker", "process", "10.160.0.0/19", "neither Services nor DNS"),
        ("simulated", "process", "10.96.0.0/12", "only in the simulation"),
    ],
)
async def test_a_change_that_would_not_work_is_refused(tmp_path: Path, last, requested, services, cause) -> None:
    save_runtime(tmp_path, last)
    for folder in (tmp_path, *([tmp_path / "network"] if last == "docker" else ())):
        folder.mkdir(exist_ok=True)
        (folder / "service-range").write_text(services)
    with pytest.raises(StartError, match=f"cannot change from the {last} runtime .*{cause}.*podium up NAME"):
        await resume_runtime(ClusterConfig(tmp_path, runtime=requested), 40, print)
    assert (await resume_runtime(ClusterConfig(tmp_path), 40, print)).runtime == last


def test_docker_is_chosen_only_if_it_answers(tmp_path: Path, engine_path: str, monkeypatch) -> None:
    monkeypatch.setenv("CONTAINER_RUNTIME_ENDPOINT", "none")
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(engine_path)
        runtime, note = choose_runtime(ClusterConfig(tmp_path))
        assert runtime == "process"
        assert "Connection refused" in note
        assert "for real containers, start Docker" in note
        listener.listen()
        assert choose_runtime(ClusterConfig(tmp_path)) == ("docker", "")


@pytest.mark.usefixtures("engine")
def test_missing_permission_is_reported_as_that(tmp_path: Path, engine_path: str) -> None:
    Path(engine_path).chmod(0)
    user = os.geteuid()
    os.seteuid(user or 54321)
    try:
        problem = check_docker()
    finally:
        os.seteuid(user)
    assert problem.reason == f"no permission to use Docker's socket {engine_path}"
    assert "group" in problem.remedy
    assert not problem.is_temporary
