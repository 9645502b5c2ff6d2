"""The wheel works with the dependencies that an installer chooses without the lock file. Needs a package index."""

import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.e2e.machines import create_machines

pytestmark = [pytest.mark.e2e, pytest.mark.nightly]
ROOT = Path(__file__).parents[2]


@pytest.fixture
def podium(tmp_path):
    """The command of a new installation."""
    subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--target", tmp_path / "uv", "uv"], check=True)
    uv, environment = tmp_path / "uv/bin/uv", tmp_path / "environment"
    subprocess.run([uv, "build", "--quiet", "--wheel", "--out-dir", tmp_path / "dist", ROOT], check=True)
    subprocess.run([uv, "venv", "--quiet", "--python", sys.executable, environment], check=True)
    (wheel,) = (tmp_path / "dist").glob("*.whl")
    subprocess.run([uv, "pip", "install", "--quiet", "--upgrade", "--python", environment, wheel], check=True)
    return str(environment / "bin/podium")


def test_a_node_joins_and_runs_the_example(podium, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # The checkout must not be importable.
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "server/kubeconfig"))
    start = ("--detach", "--runtime", "process", "--data-dir")
    with create_machines(2) as (server, node), ExitStack() as cleanup:
        server.run(podium, "up", *start, "server", "--listen", "0.0.0.0")
        cleanup.callback(server.run, podium, "down", "--grace-period", "0", "--data-dir", "server")
        join = server.run(podium, "token", "create").split()[1:]
        node.run(podium, *join, *start, "node", "--node-name", "second")
        cleanup.callback(node.run, podium, "down", "--grace-period", "0", "--data-dir", "node")
        server.run(podium, "cordon", "node-1")
        server.run(podium, "apply", "-f", str(ROOT / "examples/web.yaml"))
        server.run(podium, "rollout", "status", "deployment/web", "--timeout", "90s")
        nodes = server.run(podium, "get", "pods", "-o", "jsonpath={.items[*].spec.nodeName}")
        assert nodes.split() == ["second"] * 3
