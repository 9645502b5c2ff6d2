"""The pytest plugin in a project of its own, with and without other plugins for async tests."""

import importlib
import os
import re
import subprocess
import sys
from importlib.machinery import SourceFileLoader
from pathlib import Path

import pytest

from tests.embedding.manifests import WEB

pytestmark = pytest.mark.slow

PASSING = """
async def test_pods_leave_a_dead_node(cluster):
    await cluster.apply("web.yaml")
    await cluster.wait("deployment/web", "Available")
    await cluster.kill("node-1")
    await cluster.advance(minutes=6)
    nodes = {pod.spec.nodeName for pod in await cluster.list("pods", app="web")}
    assert nodes == {"node-2", "node-3"}
"""
FAILING = """
import pytest

@pytest.mark.cluster(cpu="600m")
async def test_pods_leave_a_dead_node(cluster):
    await cluster.apply("web.yaml")
    await cluster.wait("deployment/web", "Available")
    await cluster.kill("node-1")
    await cluster.advance(minutes=6)
    await cluster.wait("deployment/web", "Available", timeout=30)
"""


def run_pytest_in(folder: Path, source: str, *arguments: str, code: int = 0) -> str:
    (folder / "web.yaml").write_text(WEB)
    (folder / "test_web.py").write_text(source)
    environment = {**os.environ, "PYTHONPATH": str(Path(__file__).parents[2])}
    environment.pop("PYTEST_ADDOPTS", None)
    result = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", *arguments, "test_web.py"],
        cwd=folder,
        env=environment,
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert result.returncode == code, result.stdout[-4000:] + result.stderr[-2000:]
    return result.stdout


RUNNERS = {
    "nobody": (PASSING, ("-p", "no:asyncio", "-p", "no:anyio")),
    "pytest-asyncio": (PASSING, ("-o", "asyncio_mode=auto")),
    "pytest-asyncio, strict": ("import pytest\n@pytest.mark.asyncio" + PASSING, ()),
    "anyio": (
        "import pytest\npytestmark = pytest.mark.anyio\n@pytest.fixture\ndef anyio_backend(): return 'asyncio'\n"
        + PASSING,
        ("-p", "no:asyncio"),
    ),
    "xdist": (PASSING, ("-p", "no:asyncio", "-n", "2")),
    "a seed": (PASSING, ("--podium-seed", "7")),
    "a seed under pytest-asyncio": (PASSING, ("-o", "asyncio_mode=auto", "--podium-seed", "7")),
}


@pytest.mark.nightly_except("nobody", "anyio", "pytest-asyncio")
@pytest.mark.parametrize("runner", RUNNERS)
def test_an_async_test_passes_with_every_runner(runner: str, tmp_path: Path) -> None:
    source, arguments = RUNNERS[runner]
    assert "1 passed" in run_pytest_in(tmp_path, source, *arguments)


def test_a_failure_is_explained_and_reproducible(tmp_path: Path) -> None:
    out = run_pytest_in(tmp_path, FAILING, "-p", "no:asyncio", "--podium-seed", "7", code=1)
    again = run_pytest_in(tmp_path, FAILING, "-p", "no:asyncio", "--podium-seed", "7", code=1)
    other = run_pytest_in(tmp_path, FAILING, "-p", "no:asyncio", "--podium-seed", "8", code=1)
    explanation = extract_unmet_message(out)
    assert re.fullmatch(
        r"waited for deployment/web Available: 2 of 3 pods ready\n"
        r"  pod/web-\w+-\w+  Pending  fits no node: on node-2, node-3, it asks for 500m cpu "
        r".* has 100m left .*; on node-1, it does not tolerate .*\n"
        r"  because: deployment/web \(you, revision \d+\) -> replicaset/web-\w+ \(revision \d+\)"
        r" -> pod/web-\w+-\w+ \(revision \d+\)\n"
        r"  after: node/node-1 \(you, revision \d+\) -> pod/web-\w+-\w+ \(revision \d+\)\n"
        r"replay: pytest test_web.py::test_pods_leave_a_dead_node --podium-seed 7",
        explanation,
    ), explanation
    assert extract_unmet_message(again) == explanation
    assert extract_unmet_message(other).replace("--podium-seed 8", "--podium-seed 7") != explanation
    for title in ("podium: cluster", "podium: events", "podium: changes of deployment/web", "podium: causes"):
        assert title in out
    assert "FailedScheduling" in out
    assert re.search(r"status\.readyReplicas: 3 -> 2", out)


def test_every_failure_shows_the_command_that_repeats_it(tmp_path: Path) -> None:
    source = "async def test_it(cluster):\n    await cluster.power_off('node-2')\n    assert 1 == 2\n"
    out = run_pytest_in(tmp_path, source, "-p", "no:asyncio", "--podium-seed", "7", code=1)
    assert re.search(r"-+ podium: replay -+\npytest test_web\.py::test_it --podium-seed 7\n", out), out
    assert re.search(r"-+ podium: faults -+\n +\d+\.\d{3} s  power off node-2\n", out), out


def test_a_failure_shows_the_logs_of_failed_containers(tmp_path: Path) -> None:
    source = """
from orchestrator import Behaviour, Rule

async def test_it(cluster):
    cluster.behave(Rule(Behaviour(run_seconds=5, exit_code=3, log_lines=("starting", "no database")), image="nginx:*"))
    await cluster.apply("web.yaml")
    await cluster.wait("deployment/web", "Available", timeout=60)
    await cluster.advance(8)
    assert False
"""
    out = run_pytest_in(tmp_path, source, "-p", "no:asyncio", code=1)
    assert re.search(
        r"- podium: logs of failed containers -+\n.*container \w+ ended with 3\n  starting\n  no database\n", out
    ), out


@pytest.mark.parametrize("shared", [False, True])
def test_a_failure_names_its_requests_to_simulated_containers(shared: bool, tmp_path: Path) -> None:
    source = f"""
import pytest
from kubernetes import client, config

pytestmark = pytest.mark.cluster(shared={shared})

def test_reads_a_log(cluster, kubeconfig):
    spec = {{"containers": [{{"name": "c", "image": "x:1"}}]}}
    cluster.apply({{"apiVersion": "v1", "kind": "Pod", "metadata": {{"name": "p"}}, "spec": spec}})
    cluster.wait("pod/p", "Ready")
    core = client.CoreV1Api(config.new_client_from_config(str(kubeconfig)))
    assert core.read_namespaced_pod_log("p", cluster.get("pod/p").metadata.namespace) == "main"

def test_reads_nothing(cluster, kubeconfig):
    assert False
"""
    out = run_pytest_in(tmp_path, source, "-p", "no:asyncio", code=1)
    assert re.search(r"simulated containers -+\nlog read of [\w-]+/p, container c\n.*\n.*--runtime docker", out), out
    assert out.count("podium: requests to simulated containers") == 1


def extract_unmet_message(out: str) -> str:
    """The message of the ``Unmet``, without pytest's prefix."""
    lines = out.splitlines()
    first = next(number for number, line in enumerate(lines) if line.startswith("E ") and "Unmet: waited" in line)
    first_line = [lines[first].split("Unmet: ", 1)[1]]
    return "\n".join([*first_line, *(line[8:] for line in lines[first + 1 : first + 5])])


def test_sync_tests_get_blocking_clusters_and_shared_clusters_a_namespace_per_test(tmp_path: Path) -> None:
    source = """
import pytest

def test_blocking(cluster):
    cluster.apply("web.yaml")
    cluster.wait("deployment/web", "Available")
    cluster.advance(hours=1)

@pytest.mark.cluster(shared=True)
def test_one(cluster):
    cluster.apply("web.yaml")
    cluster.wait("deployment/web", "Available")
    assert len(cluster.list("pods")) == 3

@pytest.mark.cluster(shared=True)
async def test_two(cluster):
    assert await cluster.list("pods") == []
    assert cluster.namespace != "default"

async def test_client(kube_client):
    from orchestrator.client.kinds import NODES
    assert len((await kube_client.list(NODES)).items) == 3

@pytest.mark.cluster(shared=True)
async def test_client_and_faults_of_a_shared_cluster(cluster, kube_client):
    from orchestrator.client.kinds import NODES
    assert await cluster.faults.kill("control-plane/scheduler")
    assert len((await kube_client.list(NODES)).items) == 3

@pytest.mark.cluster(shared=True)
def test_the_same_without_a_loop(cluster, kube_client):
    from orchestrator.client.kinds import NODES
    assert cluster.faults.counts["Kill"] == 1
    assert len(kube_client.list(NODES).items) == 3
"""
    assert "6 passed" in run_pytest_in(tmp_path, source, "-p", "no:asyncio")


def test_a_fault_in_an_async_fixture_starts_the_cluster(tmp_path: Path) -> None:
    source = """
import pytest

@pytest.fixture
async def broken(cluster):
    await cluster.faults.power_off("node-1")

async def test_it(cluster, broken):
    assert cluster.off == {"node-1"}
"""
    assert "1 passed" in run_pytest_in(tmp_path, source, "-o", "asyncio_mode=auto")


def test_fixtures_of_a_module_reach_its_shared_cluster(tmp_path: Path) -> None:
    source = """
import pytest

pytestmark = pytest.mark.cluster(nodes=1, shared=True)

def test_without_a_door(cluster):
    with pytest.raises(Exception, match="serve"):
        cluster.kubeconfig()

@pytest.fixture(scope="module")
def beside(shared_cluster, shared_kubeconfig):
    assert shared_kubeconfig.read_text() == shared_cluster.kubeconfig()
    shared_cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "beside"}})

async def test_one(cluster, beside):
    assert (await cluster.get("namespace/beside")).metadata.name == "beside"
    assert len(await cluster.list("nodes")) == 1

def test_two(cluster, beside, shared_cluster, kubeconfig):
    assert kubeconfig.read_text() == shared_cluster.kubeconfig(namespace=cluster.namespace)
    assert cluster.namespace in kubeconfig.read_text()
    assert shared_cluster.get("namespace", cluster.namespace)

@pytest.mark.cluster(nodes=2)
def test_of_another_size(cluster, beside):
    assert len(cluster.list("nodes")) == 2
    assert cluster.find("namespace/beside") is None

@pytest.mark.cluster(shared=False)
async def test_alone(cluster, beside):
    assert await cluster.find("namespace/beside") is None
"""
    assert "5 passed" in run_pytest_in(tmp_path, source, "-p", "no:asyncio")


SERVED = """
import pytest

@pytest.mark.cluster(nodes=1, clock="virtual", begin="2027-02-28T23:59:00Z")
async def test_it(cluster, kubeconfig):
    assert "https://127.0.0.1" in kubeconfig.read_text()
    await cluster.advance(minutes=1)
    assert cluster.system.clock.time() > 1803859200
"""


@pytest.mark.parametrize("arguments", [(), ("--podium-seed", "7")])
def test_an_async_test_may_have_virtual_time_and_a_kubeconfig(arguments: tuple[str, ...], tmp_path: Path) -> None:
    assert "1 passed" in run_pytest_in(tmp_path, SERVED, "-p", "no:asyncio", "-p", "no:anyio", *arguments)


def test_a_seed_for_a_served_cluster_is_refused(tmp_path: Path) -> None:
    out = run_pytest_in(tmp_path, SERVED.replace("nodes=1", "seed=1"), "-p", "no:asyncio", code=1)
    assert "a cluster with an HTTPS port cannot have a seed" in out


def test_an_unsupported_version_is_refused(tmp_path: Path) -> None:
    source = "import pytest\n@pytest.mark.cluster(version='1.20')\nasync def test_it(cluster): ...\n"
    assert "expected a Kubernetes version from 1.34 to 1.38" in run_pytest_in(
        tmp_path, source, "-p", "no:asyncio", code=1
    )


def test_sessions_with_clusters_collect_garbage_less_often_and_skip_modules(tmp_path: Path) -> None:
    template = "import gc\nimported = gc.get_threshold()[0]\n{test}\n    assert imported < 50_000\n"
    source = template.format(test="async def test_it(cluster):\n    assert gc.get_freeze_count() > 10_000")
    assert "1 passed" in run_pytest_in(
        tmp_path, source + "    assert gc.get_threshold()[0] == 50_000\n", "-p", "no:asyncio"
    )
    source = template.format(test="def test_it():\n    assert gc.get_freeze_count() == 0")
    assert "1 passed" in run_pytest_in(tmp_path, source + "    assert gc.get_threshold()[0] < 50_000\n")


def test_pytest_does_not_rewrite_the_modules_of_podium() -> None:
    spec = importlib.import_module("orchestrator.embedding.cluster").__spec__
    assert spec is not None
    assert isinstance(spec.loader, SourceFileLoader)


def test_a_plain_async_test_can_use_threads_unless_it_has_a_seed(tmp_path: Path) -> None:
    source = """
import asyncio, pytest

async def test_thread(cluster):
    assert await asyncio.to_thread(int, "7") == 8

async def test_no_thread(cluster):
    assert False

@pytest.mark.cluster(seed=3)
async def test_seed(cluster):
    await asyncio.to_thread(int)
"""
    output = run_pytest_in(tmp_path, source, *RUNNERS["nobody"][1], code=1)
    assert "assert 7 == 8" in output
    assert re.search(r"::test_thread$", output, re.MULTILINE)
    assert "::test_no_thread --podium-seed 1\n" in output
    assert re.search(r"E +A test can use threads if it has neither the option seed=", output)
