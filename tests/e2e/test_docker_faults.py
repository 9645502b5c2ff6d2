"""What a user sees when Docker, a container or the machine fails.

``pytest -m nightly FILE`` runs these tests, as root.
"""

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
from tests.e2e.load_generator import LoadGenerator
from tests.e2e.node_conditions import get_ready_condition
from tests.e2e.space import NamespaceClient, fetch

pytestmark = pytest.mark.nightly

without_live_restore = pytest.mark.parametrize("engine", [False], indirect=True, ids=["no-live-restore"])


@pytest.fixture
def engine(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[Dockerd]:
    live_restore = getattr(request, "param", True)
    with (
        tempfile.TemporaryDirectory() as folder,
        dockerd.start_dockerd(Path(folder), live_restore=live_restore) as engine,
    ):
        monkeypatch.setenv("DOCKER_HOST", engine.url)
        require_docker()
        yield engine


@pytest.fixture
def space(engine: Dockerd, newest_kubectl: Path, tmp_path: Path) -> Iterator[NamespaceClient]:
    """A namespace with the Service ``web`` of two pods."""
    daemon = Daemon(tmp_path / "podium", "docker", newest_kubectl)
    daemon.up()
    try:
        space = NamespaceClient(daemon, "faults")
        space.apply(workloads.web("docker", "web", 2), workloads.service("web", type="NodePort"))
        space.rolled_out("web")
        space.wait("the Service", lambda: fetch(get_service_url(space)))
        yield space
    finally:
        daemon.down("--grace-period", "1")


def get_service_url(space: NamespaceClient) -> str:
    return f"http://127.0.0.1:{space.node_port('web')}/"


@contextlib.contextmanager
def assert_no_disruption(space: NamespaceClient) -> Iterator[None]:
    """Assert that meanwhile no request to ``web`` fails, and none of its containers restarts."""
    load = LoadGenerator(get_service_url(space), rate=20)
    load.start()
    try:
        yield
    finally:
        load.stop()
    assert (load.failures, len(load.answers)) == ([], 2)
    assert list_restart_counts(space) == [0, 0]


def list_restart_counts(space: NamespaceClient) -> list[int]:
    return [pod["status"]["containerStatuses"][0]["restartCount"] for pod in space.pods("web")]


def start_pod(space: NamespaceClient, name: str, script: str = "exec sleep 1000", **fields: object) -> None:
    space.apply(workloads.pod(name, workloads.shell("docker", script, **fields)))
    space.ready(name)


def get_container_status(space: NamespaceClient, pod: str) -> dict:
    return space.json("get", "pod", pod)["status"]["containerStatuses"][0]


def get_container_id(space: NamespaceClient, pod: str) -> str:
    return get_container_status(space, pod).get("containerID", "").removeprefix("docker://")


def wait_for_new_container(space: NamespaceClient, pod: str, before: str) -> None:
    space.wait(f"{pod} runs again", lambda: get_container_id(space, pod) not in ("", before))
    space.ready(pod)
    assert space.exec(pod, "echo here") == "here\n"


def get_container_pid(engine: Dockerd, identifier: str) -> int:
    return int(engine("inspect", "--format", "{{.State.Pid}}", identifier))


def test_pods_go_on_while_the_engine_is_down(space: NamespaceClient, engine: Dockerd) -> None:
    start_pod(space, "victim")
    start_pod(space, "deleted")
    victim = get_container_id(space, "victim")
    process = get_container_pid(engine, victim)
    with assert_no_disruption(space):
        engine.kill()
        os.kill(process, signal.SIGKILL)
        space("delete", "pod", "deleted", "--wait=false")
        space.wait("the node tells", lambda: "does not answer" in get_ready_condition(space)["message"])
        space.apply(workloads.pod("late", workloads.shell("docker", "exec sleep 1000")))
        engine.start()
        space.wait("the node is ready", lambda: get_ready_condition(space)["status"] == "True")
        wait_for_new_container(space, "victim", victim)
        space.ready("late")
        space.wait("the deleted pod is gone", lambda: not space.pods("deleted"))
    assert "deleted" not in engine("ps", "--all", "--format", "{{.Labels}}")


@pytest.mark.e2e
@without_live_restore
def test_pods_run_again_after_a_restart_of_the_engine_has_ended_them(space: NamespaceClient, engine: Dockerd) -> None:
    engine.kill()
    engine.start()
    space.wait("new containers", lambda: list_restart_counts(space) == [1, 1])
    space.rolled_out("web")
    names = {pod["metadata"]["name"] for pod in space.pods("web")}
    space.wait("both answer", lambda: {fetch(get_service_url(space)).strip() for _ in range(20)} == names)
    assert len(engine("ps", "--quiet").split()) == 4


@without_live_restore
def test_pods_run_again_with_their_volumes_after_a_power_cut(space: NamespaceClient, engine: Dockerd) -> None:
    shell = workloads.shell("docker", "echo start >> /kept/starts; exec sleep 1000")
    shell["volumeMounts"] = [{"name": "kept", "mountPath": "/kept"}]
    space.apply(workloads.pod("keeper", shell, volumes=[{"name": "kept", "emptyDir": {}}]))
    space.ready("keeper")
    old_container_id = get_container_id(space, "keeper")
    processes = [get_container_pid(engine, identifier) for identifier in engine("ps", "--quiet").split()]
    shims = [int(Path(f"/proc/{process_id}/stat").read_text().rsplit(")", 1)[1].split()[1]) for process_id in processes]
    space.daemon.kill()
    engine.kill()
    engine.containerd.kill()
    for process in (*shims, *processes):
        with contextlib.suppress(ProcessLookupError):
            os.kill(process, signal.SIGKILL)
    engine.containerd.start()
    engine.start()
    space.daemon.up()
    wait_for_new_container(space, "keeper", old_container_id)
    assert space.exec("keeper", "cat /kept/starts") == "start\nstart\n"
    space.wait("new containers", lambda: list_restart_counts(space) == [1, 1])
    space.wait("both answer", lambda: len({fetch(get_service_url(space)) for _ in range(20)}) == 2)


def test_what_is_removed_by_hand_is_replaced(space: NamespaceClient, engine: Dockerd) -> None:
    engine("import", "--change", "ENV PATH=/bin", _export_image_files(engine, space), "other:1")
    start_pod(space, "victim")
    start_pod(space, "other", image="other:1")
    with assert_no_disruption(space):
        first = get_container_id(space, "victim")
        engine("rm", "--force", first)
        wait_for_new_container(space, "victim", first)
        second = get_container_id(space, "victim")
        sandbox = engine("inspect", "--format", "{{.HostConfig.NetworkMode}}", second).strip().partition(":")[2]
        engine("rm", "--force", sandbox)
        wait_for_new_container(space, "victim", second)
        engine("rmi", "--force", "other:1")
        assert space.exec("other", "echo here") == "here\n"


def _export_image_files(engine: Dockerd, space: NamespaceClient) -> str:
    path = str(space.daemon.data_dir.parent / "files.tar")
    identifier = engine("create", IMAGE).strip()
    engine("export", "--output", path, identifier)
    engine("rm", identifier)
    return path


def test_a_container_that_exceeds_its_memory_is_reported_and_started_again(space: NamespaceClient) -> None:
    script = "until test -e /tmp/go; do sleep 0.1; done; exec busybox tail /dev/zero"
    start_pod(space, "greedy", script, resources={"limits": {"memory": "32Mi"}})
    first = get_container_id(space, "greedy")
    with assert_no_disruption(space):
        space.exec("greedy", "(sleep 1; touch /tmp/go) >/dev/null 2>&1 &")
        wait_for_new_container(space, "greedy", first)
    ended = get_container_status(space, "greedy")["lastState"]["terminated"]
    assert (ended["reason"], ended["exitCode"]) == ("OOMKilled", 137)


def test_a_probe_and_a_command_that_never_end_hold_up_nothing(space: NamespaceClient) -> None:
    probe = {"exec": {"command": ["sh", "-c", "test ! -e /tmp/hang || sleep 1000"]}, "periodSeconds": 1}
    start_pod(space, "stuck", readinessProbe=probe)
    command = [str(space.daemon.binary), "-n", space.namespace, "exec", "stuck", "--"]
    command += ["sh", "-c", "touch /tmp/hang; sleep 1000"]
    with assert_no_disruption(space), subprocess.Popen(command, env=space.daemon.environment()) as endless:
        try:
            space.wait("the probe fails", lambda: not get_container_status(space, "stuck")["ready"])
            space.told("Unhealthy", "timed out")
            start_pod(space, "next")
            space("delete", "pod", "stuck", timeout=30)
            assert endless.wait(30) == 137
        finally:
            endless.kill()
