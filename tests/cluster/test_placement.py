"""Every component except the server can run in a worker process: a rollout gives the same result there, also if the
worker is killed."""

import os
import signal
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from actors.remoting.limits import limits_silence_of_workers
from orchestrator.apimachinery.encoded import Object
from orchestrator.cli.last_start import load_start_options
from orchestrator.client.kinds import DEPLOYMENTS
from orchestrator.cluster.config import ClusterConfig, document, settings
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.placement import CONTROLLER_PARTS, PARTS, choose_placement, parse_placement
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.embedding import Cluster
from tests.cluster.objects import walk_tree
from tests.cluster.placement import list_worker_pids, web_deployment
from tests.support.polling import wait_until

ROLLOUT_CONTROLLERS = (
    "deployment-controller",
    "replicaset-controller",
    "endpointslice-controller",
    "garbage-collector-controller",
)
"""Controllers that every rollout needs."""
PODS_OF_A_LONG_ROLLOUT = 150


SERVICE: Object = {
    "apiVersion": "v1",
    "kind": "Service",
    "metadata": {"name": "web", "namespace": "default"},
    "spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]},
}


class PlacedCluster(Cluster):
    """A simulated cluster in real time, with some components in worker processes."""

    def __init__(self, place: dict[str, str], nodes: int = 2) -> None:
        super().__init__(nodes)
        self.config = ClusterConfig(nodes=nodes, runtime="simulated", place=place)


def make_rollout_predicate(image: str, replicas: int) -> Callable[[Object | None], bool]:
    def is_done(deployment: Object | None) -> bool:
        if deployment is None or deployment["spec"]["template"]["spec"]["containers"][0]["image"] != image:
            return False
        status = deployment.get("status", {})
        counts = [status.get(name) for name in ("replicas", "updatedReplicas", "readyReplicas", "availableReplicas")]
        return counts == [replicas] * 4 and status.get("observedGeneration") == deployment["metadata"]["generation"]

    return is_done


async def roll_out(cluster: Cluster) -> None:
    """Create, update, scale and delete a Deployment with a Service, and wait for the result of each step."""
    await cluster.apply(SERVICE)
    await cluster.apply(web_deployment("web:1", 3))
    await cluster.wait("deployment/web", make_rollout_predicate("web:1", 3))
    await wait_for_addresses(cluster, 3)
    await cluster.apply(web_deployment("web:2", 3))
    await cluster.wait("deployment/web", make_rollout_predicate("web:2", 3))
    await cluster.apply(web_deployment("web:2", 1))
    await cluster.wait("deployment/web", make_rollout_predicate("web:2", 1))
    await wait_for_addresses(cluster, 1)
    await cluster.client.delete(DEPLOYMENTS, "web", "default")

    async def are_pods_gone() -> bool:
        return not await cluster.list("pods", app="web")

    await wait_until(are_pods_gone, timeout_seconds=30, interval_seconds=0.05)


async def wait_for_addresses(cluster: Cluster, count: int) -> None:
    async def has_all_addresses() -> bool:
        slices = await cluster.list("endpointslices", selector="kubernetes.io/service-name=web")
        return (
            sum(
                len(endpoint["addresses"])
                for endpoint_slice in slices
                for endpoint in endpoint_slice.get("endpoints") or ()
            )
            == count
        )

    await wait_until(has_all_addresses, timeout_seconds=30, interval_seconds=0.05)


async def check_rollout_with_placement(place: dict[str, str], workers: int) -> None:
    async with PlacedCluster(place) as cluster:
        assert len(list_worker_pids()) == workers
        await roll_out(cluster)
        assert not [node.path for node in walk_tree(cluster.system.tree()) if node.statistics.restarts]
    assert not list_worker_pids()


@pytest.mark.nightly
@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.parametrize("part", ["scheduler", *ROLLOUT_CONTROLLERS, "kubelets"])
async def test_a_rollout_does_not_see_where_a_component_runs(part: str) -> None:
    await check_rollout_with_placement({part: "worker"}, 1)


@pytest.mark.nightly
@pytest.mark.real_loop
@pytest.mark.parametrize("part", [part for part in CONTROLLER_PARTS if part not in ROLLOUT_CONTROLLERS])
async def test_a_rollout_does_not_see_where_any_other_controller_runs(part: str) -> None:
    await check_rollout_with_placement({part: "worker"}, 1)


@pytest.mark.nightly
@pytest.mark.slow
@pytest.mark.real_loop
async def test_everything_but_the_server_runs_in_three_workers() -> None:
    await check_rollout_with_placement({"all": "others", "scheduler": "scheduling", "kubelets": "nodes"}, 3)


@pytest.mark.nightly
@pytest.mark.slow
@pytest.mark.real_loop
async def test_a_worker_that_is_killed_in_the_middle_of_a_rollout_is_made_up_for() -> None:
    place = {"scheduler": "worker", "controllers": "worker", "kubelets": "worker"}
    async with PlacedCluster(place, nodes=3) as cluster:
        for number in range(3):
            image = f"web:{number}"
            await cluster.apply(web_deployment(image, PODS_OF_A_LONG_ROLLOUT))
            await wait_until(partial(has_rollout_begun, cluster, image), timeout_seconds=30, interval_seconds=0.05)
            [pid] = list_worker_pids()
            os.kill(pid, signal.SIGKILL)
            deployment = await cluster.find("deployment/web")
            assert not make_rollout_predicate(image, PODS_OF_A_LONG_ROLLOUT)(deployment), (
                "it was done before the worker was killed"
            )
            await cluster.wait("deployment/web", make_rollout_predicate(image, PODS_OF_A_LONG_ROLLOUT))
            [new_pid] = list_worker_pids()
            assert new_pid != pid
        pods = await cluster.list("pods", app="web")
        alive = [pod for pod in pods if not pod["metadata"].get("deletionTimestamp")]
        assert len(alive) == PODS_OF_A_LONG_ROLLOUT


async def has_rollout_begun(cluster: Cluster, image: str) -> bool:
    """Whether there are pods of the new template."""
    pods = await cluster.list("pods", app="web")
    return any(pod["spec"]["containers"][0]["image"] == image for pod in pods)


def test_a_placement_is_parsed_and_validated() -> None:
    assert parse_placement("scheduler=a, deployment-controller=b") == {"scheduler": "a", "deployment-controller": "b"}
    assert parse_placement("all=w,dns=x") == {**dict.fromkeys(PARTS, "w"), "dns": "x"}
    for wrong in ("store=w", "scheduler", "scheduler=", "scheduler=podium", "scheduler=a/b"):
        with pytest.raises(ConfigError, match="place: expected"):
            parse_placement(wrong)
    with pytest.raises(ConfigError, match="found 'apiserver'"):
        ClusterConfig(place={"apiserver": "w"})


@pytest.mark.parametrize(
    ("place", "nodes", "free_cores", "workers"),
    [
        ("", 100, 1.9, ["worker"]),
        ("", 99, 64.0, []),
        ("", 5000, 1.2, []),
        ("none", 5000, 64.0, []),
        ("dns=names", 5000, 64.0, ["names"]),
        ("dns=names", 1, 0.0, ["names"]),
    ],
)
def test_a_large_cluster_gets_a_worker_if_a_core_is_free_and_nothing_is_placed(place, nodes, free_cores, workers):
    config = ClusterConfig(place=choose_placement(parse_placement(place), nodes, lambda: free_cores))
    assert config.workers == workers
    assert not config.place.get("kubelets")
    assert ClusterConfig(**settings(document(config))) == config


@pytest.mark.parametrize(("place", "seconds"), [("scheduler=w", 120), ("none", 8), ("", 8)])
def test_only_a_cluster_with_workers_tolerates_a_long_silence_of_its_peers(place, seconds):
    cluster = ClusterRuntime(ClusterConfig(runtime="simulated", place=parse_placement(place)))
    assert cluster.system.remoting.limits.silence_seconds == seconds
    assert limits_silence_of_workers(cluster.system.remoting.limits)


def test_the_settings_of_a_cluster_travel_to_its_workers() -> None:
    config = ClusterConfig(
        data_dir=Path("/srv/podium"), listen=("::1", 6443), nodes=3, runtime="process", place={"dns": "w"}
    )
    assert ClusterConfig(**settings(document(config))) == config
    assert ClusterConfig(**settings(document(ClusterConfig()))) == ClusterConfig()


def test_the_earlier_name_of_the_http_server_loads_only_from_stored_options_and_settings(tmp_path):
    (tmp_path / "options.json").write_text('{"place": "all=rest,door=edge"}')
    assert parse_placement(load_start_options(tmp_path)["place"])["http-server"] == "edge"
    assert ClusterConfig(place={"door": "edge"}).place == {"http-server": "edge"}
    with pytest.raises(ConfigError, match=r"http-server.*found 'door'"):
        parse_placement("door=edge")
