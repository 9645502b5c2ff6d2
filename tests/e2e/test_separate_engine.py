"""With an engine that is separate from this machine, the daemon runs in a container and the commands stay the same."""

import json
import os
import signal
import subprocess
import sys

import pytest
import yaml

from orchestrator.cli.container.image import DEFAULT_BASE_IMAGE
from orchestrator.version import __version__
from tests.e2e.daemon import CommandFailed, run_command
from tests.e2e.separate_engine import BASE_IMAGE, ENGINE_ADDRESS, ENGINE_URL, ROOT, start_separate_engine
from tests.support.polling import block_until

pytestmark = [pytest.mark.nightly, pytest.mark.e2e, pytest.mark.timeout(1800)]

WEB = str(ROOT / "examples/web.yaml")
PUBLIC_UP = f"up --detach --listen {ENGINE_ADDRESS}:6443"
INGRESS = "create ingress web --class podium --rule /*=web:80"
CLAIM = """
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: notes},
 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
---
{apiVersion: v1, kind: Pod, metadata: {name: client}, spec: {
 terminationGracePeriodSeconds: 1,
 volumes: [{name: notes, persistentVolumeClaim: {claimName: notes}}],
 containers: [{name: main, image: podium/sh, args: [sleep, "9999"], resources: {limits: {memory: 64Mi}},
               volumeMounts: [{name: notes, mountPath: /notes}]}]}}
"""


class User:
    """Runs commands on the machine that reaches the engine only by TCP."""

    def __init__(self, engine, home):
        self.engine, self.home = engine, home
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(home), "PYTHONPATH": str(ROOT)}
        self.environment |= {"DOCKER_HOST": ENGINE_URL, "PODIUM_BASE_IMAGE": BASE_IMAGE}
        self.command = [sys.executable, "-P", "-m", "orchestrator.cli.main"]

    def run(self, *command):
        return run_command([*self.engine.on_client, *command], self.environment, 900)

    def podium(self, words, *arguments):
        return self.run(*self.command, *words.split(), *arguments)

    def fetch_on_engine(self, port):
        command = [*self.engine.on_engine, "curl", "-sSf", "-m", "5", f"http://127.0.0.1:{port}/"]
        return wait_for(lambda: run_command(command, self.environment, 20))

    def fetch(self, port):
        return wait_for(lambda: self.run("curl", "-sSf", "-m", "5", f"http://{ENGINE_ADDRESS}:{port}/"))

    def run_in_pod(self, script):
        return wait_for(lambda: self.podium("exec client --", "sh", "-c", script))

    def list_clusters(self):
        return {cluster["name"]: cluster for cluster in json.loads(self.podium("list -o json"))}


def wait_for(condition):
    return block_until(condition, timeout_seconds=300, interval_seconds=1, retry_on=(CommandFailed,))


@pytest.fixture(scope="module")
def engine():
    with start_separate_engine() as engine:
        yield engine


@pytest.fixture
def user(engine, tmp_path):
    yield User(engine, tmp_path)
    engine.remove_containers_and_volumes()


def assert_nothing_is_left(user):
    assert user.engine.docker("ps", "--all", "--quiet") == ""
    assert user.engine.docker("volume", "ls", "--quiet") == ""
    assert user.engine.docker("network", "ls", "--quiet", "--filter=type=custom") == ""
    assert [path for path in (user.home / ".podium").rglob("*") if not path.is_dir()] == []
    assert user.list_clusters() == {}


def test_a_cluster_serves_keeps_its_data_and_leaves_nothing_behind(user):
    assert f"http://{ENGINE_ADDRESS}:30080 answers" in user.podium(f"{PUBLIC_UP} --demo", WEB)
    (user.home / "claim.yaml").write_text(CLAIM)
    user.podium("apply -f", str(user.home / "claim.yaml"))
    user.podium(INGRESS)
    assert user.run_in_pod("echo kept > /notes/file; curl -sSf http://web").startswith("Hello from web-")
    assert user.fetch(80).startswith("Hello from web-")
    assert "listens on" in user.podium("logs deployment/web")
    assert f"Ingresses at http://{ENGINE_ADDRESS}:80 " in user.podium("status")
    assert user.podium("ui --print").startswith(f"https://{ENGINE_ADDRESS}:6443/")
    assert "0 errors" in user.podium("doctor")
    assert "up already" in user.podium(PUBLIC_UP)
    for command, reason in (
        ("down --keep-containers", "pods run inside"),
        ("backup create", "docker exec podium-default-"),
        ("reset --yes", "`podium down` first"),
    ):
        with pytest.raises(CommandFailed, match=reason):
            user.podium(command)

    assert "Podium is down" in user.podium("down")
    assert user.engine.docker("ps", "--all", "--format={{.Status}}").startswith("Exited (0)")
    assert user.list_clusters()["default"]["status"] == "stopped"
    assert "timestamp=" in user.podium("logs --daemon")
    user.podium(PUBLIC_UP)
    assert user.run_in_pod("cat /notes/file") == "kept\n"
    assert user.fetch(80).startswith("Hello from web-")

    for signal_number in (signal.SIGTERM, signal.SIGKILL):
        user.engine.stop(signal_number)
        assert user.list_clusters()["default"]["status"] == "unreachable"
        user.engine.start()
        assert user.run_in_pod("curl -sSf http://web >/dev/null && cat /notes/file") == "kept\n"
        assert user.fetch(30080).startswith("Hello from web-")

    user.podium("down --grace-period 0")
    user.podium("reset --yes")
    assert_nothing_is_left(user)


def test_named_clusters_get_their_own_ports_and_a_new_image_after_a_restart(user):
    user.command[2:3] = [str(ROOT / "tests/portability/without_linux.py"), "macos"]
    (user.home / "podium.yaml").write_text(f"{{nodes: 2, history: 'off', manifests: [{WEB}]}}")
    listener = "import socket, sys; server = socket.create_server(('', 80)); print(flush=True); sys.stdin.read()"
    command = [*user.engine.on_engine, sys.executable, "-c", listener]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other_program:
        other_program.stdout.readline()
        assert "http://127.0.0.1:8080 " in user.podium("up one --detach")
    second = user.podium("up two --detach --config", str(user.home / "podium.yaml"))
    assert "node ports 30000-30099 at 127.0.0.1:30100-30199" in second
    assert user.fetch_on_engine(30180).startswith("Hello from web-")
    with pytest.raises(CommandFailed):
        user.run("curl", "-sSf", "-m", "5", f"http://{ENGINE_ADDRESS}:30180/")
    clusters = user.list_clusters()
    assert [(entry["status"], entry["nodes"], entry["context"]) for entry in clusters.values()] == [
        ("running", 1, "podium-one"),
        ("running", 2, "podium-two"),
    ]
    user.podium("down one")
    user.podium("reset one --yes")

    user.run(sys.executable, "-m", "orchestrator.cli.container.image", "--tag", "podium:next")
    user.environment["PODIUM_IMAGE"] = "podium:next"
    assert "to change to podium:next, `podium down two` first" in user.podium("up two --detach")
    user.podium("down two")
    user.podium("up two --detach")
    assert user.engine.docker("ps", "--format={{.Image}}") == "podium:next\n"
    assert user.list_clusters()["two"] == clusters["two"]
    assert user.fetch_on_engine(30180).startswith("Hello from web-")

    user.engine.remove_containers_and_volumes()
    with pytest.raises(CommandFailed, match="no longer has the volume"):
        user.podium("up two --detach")
    user.podium("reset two --yes")
    assert_nothing_is_left(user)
    assert "podium-" not in (user.home / ".kube/config").read_text()


def test_a_cluster_in_the_foreground_stops_at_ctrl_c(user):
    command = [*user.engine.on_client, *user.command, "up"]
    with subprocess.Popen(command, env=user.environment, stdout=subprocess.PIPE, text=True) as process:
        assert "Ctrl-C stops it\n" in iter(process.stdout.readline, "")
        process.send_signal(signal.SIGTERM)
        assert process.wait(300) == 0
    assert user.list_clusters()["default"]["status"] == "stopped"


def test_the_image_runs_with_the_settings_of_the_compose_example(user):
    service = yaml.safe_load((ROOT / "examples/compose/compose.yaml").read_text())["services"]["podium"]
    assert f"built podium:{__version__}" in user.run(sys.executable, "-m", "orchestrator.cli.container.image")
    user.engine.docker("tag", f"podium:{__version__}", service["image"])
    user.engine.docker("network", "create", "compose")
    options = [f"--publish={port}" for port in service["ports"]] + [f"--volume={path}" for path in service["volumes"]]
    options += [f"--cgroupns={service['cgroup']}", "--network=compose"]
    assert service["privileged"]
    script = (
        "import sys; from orchestrator.cli.container import daemon, engine; "
        "print(*daemon.find_privilege_options(engine.Engine.from_environment(), sys.argv[1]), sep='\\n')"
    )
    options += user.run(sys.executable, "-c", script, service["image"]).splitlines()
    try:
        user.engine.docker("run", "--detach", "--name=podium", *options, service["image"], *service["command"])
        wait_for(lambda: "(healthy)" in user.engine.docker("ps", "--format={{.Status}}"))
        (user.home / "kubeconfig").write_text(user.engine.docker("exec", "podium", "podium", "kubeconfig"))
        on_engine = [*user.engine.on_engine, *user.command, "apply", "--kubeconfig", str(user.home / "kubeconfig")]
        run_command([*on_engine, "-f", WEB], user.environment, 200)
        assert user.fetch_on_engine(30080).startswith("Hello from web-")
        user.engine.docker("stop", "--time=90", "podium")
        assert user.engine.docker("wait", "podium") == "0\n"
    finally:
        user.engine.remove_containers_and_volumes()
        user.engine.docker("network", "rm", "compose")


@pytest.mark.parametrize(
    "change",
    [
        "rm /usr/local/bin/python3",
        "cd $(python3 -c 'import os; print(os.path.dirname(os.__file__))') && "
        "echo 'import sys; sys.version_info = (3, 13)' > sitecustomize.py",
    ],
    ids=["missing", "old"],
)
def test_a_base_without_a_current_python_is_refused_with_the_remedy(user, change):
    (user.home / "Dockerfile").write_text(f"FROM {BASE_IMAGE}\nRUN {change}\n")
    user.engine.docker("build", "--force-rm", "--tag=podium.test/unfit", str(user.home))
    user.environment["PODIUM_BASE_IMAGE"] = "podium.test/unfit"
    with pytest.raises(CommandFailed, match=f"has failed: .*needs Python 3.14 .* from {DEFAULT_BASE_IMAGE}"):
        user.podium("up --detach")
    assert user.list_clusters() == {}


def test_podium_test_runs_its_cluster_in_a_container_and_leaves_nothing(user):
    podium = " ".join(user.command)
    script = f"{podium} apply -f {WEB} && {podium} rollout status deploy/web --timeout 5m && docker ps"
    assert "podium-" in user.podium("test --runtime docker -- sh -c", script)
    assert user.engine.docker("ps", "--all", "--quiet") == user.engine.docker("volume", "ls", "--quiet") == ""
    assert not (user.home / ".kube").exists()
