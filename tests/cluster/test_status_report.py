from actors import System
from orchestrator.cli.status_view import render_status
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.cluster.status_report import (
    WORKER_REPORTER,
    StatusReportBuilder,
    WorkerReporter,
    add_worker_degradations,
    find_nodes_under_pressure,
)


async def test_a_report_has_the_node_counts_and_every_actor() -> None:
    async with ClusterRuntime(ClusterConfig(nodes=2, runtime="simulated")) as cluster:
        await cluster.system.clock.sleep(2.0)
        build_report = StatusReportBuilder(cluster.system, cluster.store, cluster.client, cluster.system.clock)
        status = await build_report()
        assert status["nodes"] == {"ready": 2, "total": 2}
        assert {branch["name"] for branch in status["tree"]["children"]} >= {"server", "control-plane", "nodes"}
        lines = render_status(status, 100, with_actors=True)
        assert "2 nodes" in lines[0]
        assert any("scheduler" in line for line in lines)


def test_a_node_that_runs_out_of_disk_space_is_named() -> None:
    conditions = [
        {"type": "MemoryPressure", "status": "False", "message": "kubelet has sufficient memory available"},
        {"type": "DiskPressure", "status": "True", "message": "kubelet has disk pressure"},
    ]
    nodes = [{"metadata": {"name": "one"}, "status": {"conditions": conditions}}, {"metadata": {"name": "two"}}]
    assert find_nodes_under_pressure(nodes) == [{"name": "one", "message": "kubelet has disk pressure"}]


async def test_the_degradations_of_a_worker_are_added_without_repetitions() -> None:
    shared, own = Degradation("no renewal", "wait"), Degradation("no watch", "wait")
    async with System("worker") as system:
        await system.spawn(WorkerReporter, lambda: {"renewal": [shared], "watch": [own]}, name=WORKER_REPORTER)
        merged = await add_worker_degradations(system, ["worker", "lost"], {"renewal": [shared]})
    assert merged == {"renewal": [shared], "watch": [own]}
    assert merged["watch"][0].remedy == "wait"
