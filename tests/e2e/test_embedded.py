"""Embedded clusters with real containers: their Services, their address ranges, and what they leave behind."""

import io
import os
import shutil
import signal
import subprocess
import sys
import tarfile
from contextlib import aclosing, suppress
from pathlib import Path

import pytest

from orchestrator.cluster.errors import ConfigError
from orchestrator.kubelet.runtime.docker.pause import PAUSE_IMAGE
from orchestrator.kubelet.runtime.images.host_files import list_shared_libraries
from podium import Cluster
from tests.e2e.binaries import skip_unavailable
from tests.e2e.images import IMAGE, build_busybox_archive, require_docker
from tests.e2e.ordinary import ROOT, ordinary_user
from tests.e2e.podman_machine import start_podman_machine
from tests.support.polling import block_until

pytestmark = pytest.mark.e2e

PROJECT = Path(__file__).with_name("embedded_project")
POSTGRES_IMAGE = "postgres:embedded"


def build_pod(name, script):
    spec = {"restartPolicy": "Never", "containers": [{"name": "main", "image": IMAGE, "command": ["sh", "-c", script]}]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


def list_engine_objects():
    return set(subprocess.check_output("docker ps -aq && docker network ls -q", shell=True).split())


@pytest.fixture(autouse=True)
def engine_is_left_clean():
    require_docker()
    before = list_engine_objects()
    yield
    assert list_engine_objects() <= before


def import_postgres_image():
    """Busybox with this machine's PostgreSQL."""
    if not (home := max(Path("/usr/lib/postgresql").glob("*"), default=None)):
        skip_unavailable("no PostgreSQL (Debian: postgresql)")
    programs = [home / "bin" / name for name in ("initdb", "postgres", "psql", "pg_isready")]
    programs += [home / "lib" / name for name in ("plpgsql.so", "dict_snowball.so")]
    files = [*programs, *list_shared_libraries(map(str, programs))]
    archive = io.BytesIO(build_busybox_archive())
    with tarfile.open(fileobj=archive, mode="a", dereference=True) as tar:
        for path in (*files, f"/usr/share/postgresql/{home.name}", "/usr/share/zoneinfo/UTC"):
            tar.add(path)
    command = ["docker", "import", "--change", f"ENV PATH=/bin:{home}/bin", "-", POSTGRES_IMAGE]
    subprocess.run(command, input=archive.getvalue(), check=True, capture_output=True)


@pytest.fixture
def user():
    if os.geteuid():
        pytest.skip("only root can become another user")
    if subprocess.run(["docker", "image", "inspect", POSTGRES_IMAGE], capture_output=True).returncode:
        import_postgres_image()
    with ordinary_user(docker=True) as account:
        shutil.copytree(PROJECT, account.home, dirs_exist_ok=True)
        yield account


def start_pytest(user, tests, workers, **variables):
    environment = {**user.environment, "TMPDIR": str(user.home), "SHOP_TESTS": str(tests), **variables}
    environment["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
    command = [
        user.python,
        "-m",
        "pytest",
        "-p",
        "xdist.plugin",
        "-p",
        "pytest_podium",
        "-x",
        f"-n{workers}",
        "shop.py",
    ]
    return subprocess.Popen([*user.switch, *command], cwd=user.home, env=environment, start_new_session=True)


@pytest.mark.parametrize(("tests", "workers"), [(2, 2), pytest.param(20, 4, marks=pytest.mark.nightly)])
def test_an_ordinary_user_tests_an_application_with_its_database(user, tests, workers):
    assert start_pytest(user, tests, workers).wait() == 0
    assert not list(user.home.glob("podium-*"))


@pytest.mark.parametrize(
    ("workers", "kill"),
    [(0, os.kill), *(pytest.param(4, kill, marks=pytest.mark.nightly) for kill in (os.kill, os.killpg))],
)
def test_nothing_remains_after_the_pytest_of_an_ordinary_user_is_killed(user, workers, kill):
    with start_pytest(user, 20, workers, SHOP_HANGS="1") as process:
        try:
            block_until(lambda: (user.home / "hanging").exists() or process.poll(), timeout_seconds=300)
            assert process.poll() is None
            assert list(user.home.glob("podium-*"))
            kill(process.pid, signal.SIGKILL)
            block_until(lambda: not any(user.home.glob("podium-*")), timeout_seconds=200, description="the clean-up")
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def test_a_cluster_starts_podman_if_no_engine_answers(user):
    container = {"name": "main", "image": PAUSE_IMAGE}
    program = f"""
import os, podium
with podium.Cluster.start(runtime="docker") as cluster:
    cluster.apply({build_pod("one", "") | {"spec": {"containers": [container]}}})
    print(cluster.wait("pod/one").status.phase, os.environ.get("DOCKER_HOST"))
"""
    with start_podman_machine() as machine:
        assert machine.run(f"{user.python}; podman ps -aq; podman network ls -q", program) == "Running None\npodman\n"


@pytest.mark.nightly
@pytest.mark.parametrize("is_killed", [False, True])
def test_an_ordinary_user_with_only_podman_runs_the_same_test_and_nothing_remains(user, is_killed):
    with start_podman_machine() as machine:
        home = machine.user.home
        shutil.copytree(PROJECT, home, dirs_exist_ok=True)
        (home / "image.tar").write_bytes(subprocess.check_output(["docker", "save", POSTGRES_IMAGE]))
        machine.run("podman load -i image.tar")
        run = "TMPDIR=$HOME SHOP_TESTS=1 PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 "
        run += f"{user.python} -m pytest -p pytest_podium shop.py"
        machine.run(
            f"SHOP_HANGS=1 {run} & until [ -e hanging ]; do kill -0 $!; sleep 1; done; kill -9 $!" if is_killed else run
        )
        block_until(lambda: not any(home.glob("podium-*")), timeout_seconds=120, description="the clean-up")
        assert machine.run("podman ps -aq; podman network ls -q") == "podman\n"


@pytest.mark.real_loop
async def test_the_first_pods_of_two_clusters_reach_dns_and_the_api_and_a_fork_spares_them():
    async with Cluster(runtime="docker") as first, Cluster(runtime="docker") as second:
        for cluster in (second, first):
            await cluster.apply(build_pod("client", "nc -w 10 kubernetes.default 443 -e true && echo ok && sleep 600"))
            await cluster.wait("pod/client")
            async with aclosing(await cluster.logs("pod/client", follow=True)) as lines:
                assert await anext(lines) == "ok\n"
        before = list_engine_objects()
        async with first.fork() as copy:
            await copy.delete("pod/client")
            await copy.wait("pod/client", "deleted")
        assert list_engine_objects() == before
        assert (await first.exec("pod/client", ["true"])).returncode == 0


@pytest.mark.nightly_except("0.2")
@pytest.mark.parametrize("seconds", [0, 0.05, 0.1, 0.2, 0.4, 0.8, 1.6])
def test_a_cluster_that_stops_while_its_pods_start_leaves_nothing(seconds):
    with Cluster.start(runtime="docker") as cluster:
        cluster.apply([build_pod(f"pod-{number}", "sleep 600") for number in range(4)])
        cluster.pause(seconds)
    assert not cluster.config.data_dir.exists()


@pytest.mark.parametrize("runtimes", [("docker", "simulated", "docker"), ("simulated", "docker")])
def test_a_data_directory_keeps_its_service_range(tmp_path, runtimes):
    addresses = set()
    for runtime in runtimes:
        with Cluster.start(runtime=runtime, data_dir=tmp_path) as cluster:
            addresses.add((cluster.config.service_cidr, cluster.get("service/kubernetes").spec.clusterIP))
    assert len(addresses) == 1


def test_a_missing_engine_is_refused_at_once(tmp_path):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("DOCKER_HOST", f"unix://{tmp_path}/socket")
        with pytest.raises(ConfigError, match="runtime: Docker does not answer"):
            Cluster(runtime="docker")


def test_the_example_runs_on_real_containers():
    command = [sys.executable, "-m", "pytest", "-m", "", "examples/jobs"]
    result = subprocess.run(
        command, cwd=ROOT, env=os.environ | {"BUSYBOX_IMAGE": IMAGE}, capture_output=True, text=True
    )
    assert (result.returncode, "2 passed" in result.stdout) == (0, True), result.stdout
