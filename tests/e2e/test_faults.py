"""What a user sees when the machine of a node fails.

``pytest -m nightly FILE`` runs these tests, as root with containerd.
"""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e import workloads
from tests.e2e.containerd import Containerd, start_containerd
from tests.e2e.daemon import Daemon
from tests.e2e.load_generator import LoadGenerator
from tests.e2e.node_conditions import get_ready_condition
from tests.e2e.space import NamespaceClient

pytestmark = [pytest.mark.nightly, pytest.mark.skipif(os.geteuid() != 0, reason="containerd needs root")]


@pytest.fixture
def engine(tmp_path: Path) -> Iterator[Containerd]:
    (tmp_path / "containerd").mkdir()
    with start_containerd(tmp_path / "containerd") as engine:
        yield engine


@pytest.fixture
def space(
    engine: Containerd, newest_kubectl: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[NamespaceClient]:
    monkeypatch.setenv("CONTAINER_RUNTIME_ENDPOINT", f"unix://{engine.socket}")
    daemon = Daemon(tmp_path / "podium", "cri", newest_kubectl)
    daemon.up()
    yield NamespaceClient(daemon, "faults")
    daemon.down("--grace-period", "1")


def test_pods_go_on_while_the_container_runtime_is_down(space: NamespaceClient, engine: Containerd) -> None:
    space.apply(
        workloads.web("cri", "web", 2),
        workloads.service("web", type="NodePort"),
        workloads.pod("victim", workloads.shell("cri", "sleep 1000")),
    )
    space.rolled_out("web")
    space.ready("victim")
    load = LoadGenerator(f"http://127.0.0.1:{space.node_port('web')}/", rate=20)
    load.start()
    try:
        engine.kill()
        space.kill_container("victim")
        space.wait("the node tells", lambda: "container runtime is down" in get_ready_condition(space)["message"])
        space.apply(workloads.pod("late", workloads.shell("cri", "sleep 1000")))
        assert len(space.endpoints("web")) == 2
        engine.start()
        space.wait("the node is ready", lambda: get_ready_condition(space)["status"] == "True")
        space.wait("the ended container is started again", lambda: space.restarts("victim") == 1)
        space.ready("late")
    finally:
        load.stop()
    assert load.failures == []
    assert [space.restarts(pod["metadata"]["name"]) for pod in space.pods("web")] == [0, 0]
