"""What a user sees when Docker, a container or the machine fails.

``make test-full ARGS=prove-faults`` runs these tests, as root.
"""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e import dockerd, workloads
from tests.e2e.daemon import Daemon
from tests.e2e.dockerd import Dockerd
from tests.e2e.images import IMAGE, require_docker
from tests.e2e.space import Space, fetch
from tests.e2e.test_faults import ready
from tests.e2e.test_load import Load

pytestmark = pytest.mark.prove

without_live_restore = pytest.mark.parametrize("engine", [False], indirect=True, ids=["no-live-restore"])


@pytest.fixture
def engine(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[Dockerd]:
    live_restore = getattr(request, "param", True)
    with tempfile.TemporaryDirectory() as folder, dockerd.running(Path(folder), live_restore=live_restore) as engine:
        monkeypatch.setenv("DOCKER_HOST", engine.url)
        require_docker()
        yield engine


@pytest.fixture
def space(engine: Dockerd, newest_kubectl: Path, tmp_path: Path) -> Iterator[Space]:
    """A namespace with the Service ``web`` of two pods."""
    daemon = Daemon(tmp_path / "podium", "docker", newest_kubectl)
    daemon.up()
    try:
        space = Space(daemon, "faults")
        space.apply(workloads.web("docker", "web", 2), workloads.service("web", type="NodePort"))
        space.rolled_out("web")
        space.wait("the Service", lambda: fetch(url(space)))
        yield space
    finally:
        daemon.down("--grace-period", "1")


def url(space: Space) -> str:
    return f"http://127.0.0.1:{space.node_port('web')}/"


@contextlib.contextmanager
def unnoticed(space: Space) -> Iterator[None]:
    """Assert that meanwhile no request to ``web`` fails, and none of its containers restarts."""
    load = Load(url(space), rate=20)
    load.start()
    try:
        yield
    finally:
        load.stop()
    assert (load.failures, len(load.answers)) == ([], 2)
    assert restarts(space) == [0, 0]


def restarts(space: Space) -> list[int]:
    return [pod["status"]["containerStatuses"][0]["restartCount"] for pod in space.pods("web")]


def start(space: Space, name: str, script: str = "exec sleep 1000", **more: object) -> None:
    space.apply(workloads.pod(name, workloads.shell("docker", script, **more)))
    space.ready(name)


def container(space: Space, pod: str) -> dict:
    return space.json("get", "pod", pod)["status"]["containerStatuses"][0]


def container_id(space: Space, pod: str) -> str:
    return container(space, pod).get("containerID", "").removeprefix("docker://")


def runs_again(space: Space, pod: str, before: str) -> None:
    space.wait(f"{pod} runs again", lambda: container_id(space, pod) not in ("", before))
    space.ready(pod)
    assert space.exec(pod, "echo here") == "here\n"


def pid(engine: Dockerd, identifier: str) -> int:
    return int(engine("inspect", "--format", "{{.State.Pid}}", identifier))


def test_pods_go_on_while_the_engine_is_down(space: Space, engine: Dockerd) -> None:
    start(space, "victim")
    start(space, "deleted")
    victim = container_id(space, "victim")
    process = pid(engine, victim)
    with unnoticed(space):
        engine.kill()
        os.kill(process, signal.SIGKILL)
        space("delete", "pod", "deleted", "--wait=false")
        space.wait("the node tells", lambda: "does not answer" in ready(space)["message"])
        space.apply(workloads.pod("late", workloads.shell("docker", "exec sleep 1000")))
        engine.start()
        space.wait("the node is ready", lambda: ready(space)["status"] == "True")
        runs_again(space, "victim", victim)
        space.ready("late")
        space.wait("the deleted pod is gone", lambda: not space.pods("deleted"))
    assert "deleted" not in engine("ps", "--all", "--format", "{{.Labels}}")


@pytest.mark.e2e
@without_live_restore
def test_pods_run_again_after_a_restart_of_the_engine_has_ended_them(space: Space, engine: Dockerd) -> None:
    engine.kill()
    engine.start()
    space.wait("new containers", lambda: restarts(space) == [1, 1])
    space.rolled_out("web")
    names = {pod["metadata"]["name"] for pod in space.pods("web")}
    space.wait("both answer", lambda: {fetch(url(space)).strip() for _ in range(20)} == names)
    assert len(engine("ps", "--quiet").split()) == 4


@without_live_restore
def test_pods_run_again_with_their_volumes_after_a_power_cut(space: Space, engine: Dockerd) -> None:
    kept = workloads.shell("docker", "echo start >> /kept/starts; exec sleep 1000")
    kept["volumeMounts"] = [{"name": "kept", "mountPath": "/kept"}]
    space.apply(workloads.pod("keeper", kept, volumes=[{"name": "kept", "emptyDir": {}}]))
    space.ready("keeper")
    keeper = container_id(space, "keeper")
    processes = [pid(engine, one) for one in engine("ps", "--quiet").split()]
    shims = [int(Path(f"/proc/{one}/stat").read_text().rsplit(")", 1)[1].split()[1]) for one in processes]
    space.daemon.kill()
    engine.kill()
    engine.containerd.kill()
    for process in (*shims, *processes):
        with contextlib.suppress(ProcessLookupError):
            os.kill(process, signal.SIGKILL)
    engine.containerd.start()
    engine.start()
    space.daemon.up()
    runs_again(space, "keeper", keeper)
    assert space.exec("keeper", "cat /kept/starts") == "start\nstart\n"
    space.wait("new containers", lambda: restarts(space) == [1, 1])
    space.wait("both answer", lambda: len({fetch(url(space)) for _ in range(20)}) == 2)


def test_what_is_removed_by_hand_is_replaced(space: Space, engine: Dockerd) -> None:
    engine("import", "--change", "ENV PATH=/bin", _archive(engine, space), "other:1")
    start(space, "victim")
    start(space, "other", image="other:1")
    with unnoticed(space):
        first = container_id(space, "victim")
        engine("rm", "--force", first)
        runs_again(space, "victim", first)
        second = container_id(space, "victim")
        sandbox = engine("inspect", "--format", "{{.HostConfig.NetworkMode}}", second).strip().partition(":")[2]
        engine("rm", "--force", sandbox)
        runs_again(space, "victim", second)
        engine("rmi", "--force", "other:1")
        assert space.exec("other", "echo here") == "here\n"


def _archive(engine: Dockerd, space: Space) -> str:
    path = str(space.daemon.data_dir.parent / "files.tar")
    made = engine("create", IMAGE).strip()
    engine("export", "--output", path, made)
    engine("rm", made)
    return path


def test_a_container_that_exceeds_its_memory_is_reported_and_started_again(space: Space) -> None:
    script = "until test -e /tmp/go; do sleep 0.1; done; exec busybox tail /dev/zero"
    start(space, "greedy", script, resources={"limits": {"memory": "32Mi"}})
    first = container_id(space, "greedy")
    with unnoticed(space):
        space.exec("greedy", "(sleep 1; touch /tmp/go) >/dev/null 2>&1 &")
        runs_again(space, "greedy", first)
    ended = container(space, "greedy")["lastState"]["terminated"]
    assert (ended["reason"], ended["exitCode"]) == ("OOMKilled", 137)


def test_a_probe_and_a_command_that_never_end_hold_up_nothing(space: Space) -> None:
    probe = {"exec": {"command": ["sh", "-c", "test ! -e /tmp/hang || sleep 1000"]}, "periodSeconds": 1}
    start(space, "stuck", readinessProbe=probe)
    command = [str(space.daemon.binary), "-n", space.namespace, "exec", "stuck", "--"]
    command += ["sh", "-c", "touch /tmp/hang; sleep 1000"]
    with unnoticed(space), subprocess.Popen(command, env=space.daemon.environment()) as endless:
        try:
            space.wait("the probe fails", lambda: not container(space, "stuck")["ready"])
            space.told("Unhealthy", "timed out")
            start(space, "next")
            space("delete", "pod", "stuck", timeout=30)
            assert endless.wait(30) == 137
        finally:
            endless.kill()
