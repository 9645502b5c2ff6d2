"""Simulated nodes in a worker process, whose containers outlast that process."""

import os
import signal
from dataclasses import replace
from functools import partial

import pytest

from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, DEPLOYMENTS, EVENTS, NODES, PODS
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.worker_choice import choose_cluster_placement
from orchestrator.controllers.stages.controllers import STAGES
from orchestrator.embedding.daemon import FaultyDaemon
from orchestrator.kubelet.messages import Describe
from tests.cluster.objects import walk_tree
from tests.cluster.placement import list_worker_pids, web_deployment
from tests.controllers.stages.manifests import DEFINITION, READY, pod, stage
from tests.support.polling import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
wait_for = partial(wait_until, timeout_seconds=60, interval_seconds=0.05)


def create_daemon(nodes=2, **fields):
    place = {"kubelets": "nodes", "api-server": "each"}
    return FaultyDaemon(ClusterConfig(nodes=nodes, runtime="simulated", place=place, **fields))


async def read_statuses(cluster):
    return {each["metadata"]["name"]: each["status"] for each in (await cluster.client.list(PODS, "default")).objects()}


def get_container(status):
    return status.get("containerStatuses", [{}])[0]


async def wait_for_pods(cluster, count, **expected):
    async def has_pods():
        containers = map(get_container, (await read_statuses(cluster)).values())
        return [({"ready": True} | expected).items() <= each.items() for each in containers] == [True] * count

    await wait_for(has_pods)
    return await read_statuses(cluster)


async def run_pods(cluster, count):
    await cluster.client.apply(DEPLOYMENTS, web_deployment("web:1", count))
    return await wait_for_pods(cluster, count)


async def kill_worker(cluster):
    [pid] = list_worker_pids()
    os.kill(pid, signal.SIGKILL)
    await wait_for(lambda: set(list_worker_pids()) - {pid})


async def wait_for_kubelets(cluster):
    for kubelet in cluster.nodes.list_local_kubelets():
        await wait_for(partial(has_reported, kubelet))


async def has_reported(kubelet):
    return (await kubelet.ask(Describe(), 60)).reported


@pytest.mark.parametrize(("nodes", "service_cidr"), [(150, "10.96.0.0/16"), (3, "10.96.0.0/16,fd00:10:96::/112")])
async def test_a_killed_worker_restarts_no_container_and_repeats_no_address(nodes, service_cidr):
    async with create_daemon(nodes, service_cidr=service_cidr) as cluster:
        await run_pods(cluster, 6)
        before = (await cluster.client.list(PODS)).items
        await kill_worker(cluster)
        await wait_for_kubelets(cluster)
        assert (await cluster.client.list(PODS)).items == before
        assert [each.statistics.restarts for each in walk_tree(cluster.system.tree()) if each.path == "nodes"] == [0]
        statuses = await run_pods(cluster, 12)
        assert len({status["podIP"] for status in statuses.values()}) == 12
        events = (await cluster.client.list(EVENTS, "default")).objects()
        started = [event["involvedObject"]["name"] for event in events if event["reason"] == "Started"]
        assert len(started) == len(set(started))


async def test_a_power_cut_counts_although_the_worker_is_killed_and_it_counts_once():
    async with create_daemon(1) as cluster:
        await run_pods(cluster, 2)
        await cluster.faults.power_off("node-1")
        await kill_worker(cluster)
        await cluster.faults.revive("node-1")
        before = await wait_for_pods(cluster, 2, restartCount=1)
        await kill_worker(cluster)
        await wait_for_kubelets(cluster)
        assert await read_statuses(cluster) == before


async def test_a_restart_of_the_daemon_restarts_the_containers(tmp_path):
    async with create_daemon(data_dir=tmp_path) as cluster:
        await run_pods(cluster, 2)
    async with create_daemon(data_dir=tmp_path) as cluster:
        await wait_for_pods(cluster, 2, restartCount=1)


async def test_an_added_node_runs_pods_and_loses_its_containers_when_it_is_deleted():
    async with create_daemon(0) as cluster:
        await cluster.client.create(NODES, {"metadata": {"name": "added"}})
        await run_pods(cluster, 1)
        await cluster.client.delete(NODES, "added")
        await wait_for(lambda: not cluster.node_factory.simulation.runtimes)
        await cluster.client.create(NODES, {"metadata": {"name": "added"}})
        await wait_for_pods(cluster, 1, restartCount=1)


async def test_pods_follow_stages_also_after_the_worker_is_killed():
    patch = {"subresource": "status", "root": "status", "template": READY}
    selected = (".metadata.labels.staged", "Exists", ""), (".status.phase", "In", "Pending")
    async with create_daemon(1) as cluster:
        await run_pods(cluster, 1)
        await cluster.client.create(CUSTOMRESOURCEDEFINITIONS, DEFINITION)

        async def is_established():
            definition = await cluster.client.get(CUSTOMRESOURCEDEFINITIONS, DEFINITION["metadata"]["name"])
            return "Established" in str(definition["status"])

        await wait_for(is_established)
        await cluster.client.create(STAGES, stage("ready", "Pod", *selected, steps=[{"patch": patch}]))
        await cluster.client.create(STAGES, stage("unplayed", "Secret"))

        async def has_loaded_stages():
            return "UnsupportedStage" in str((await cluster.client.list(EVENTS)).objects())

        await wait_for(has_loaded_stages)
        await cluster.client.create(PODS, pod("staged", staged="yes"), "default")
        before = await wait_for_pods(cluster, 2)
        assert "containerID" not in get_container(before["staged"])
        assert len({status["podIP"] for status in before.values()}) == 2
        await kill_worker(cluster)
        await wait_for_kubelets(cluster)
        assert await read_statuses(cluster) == before


async def test_no_container_restarts_when_all_workers_of_the_automatic_placement_are_killed():
    config = ClusterConfig(nodes=2, runtime="simulated", place={"api-server": "each"})
    async with FaultyDaemon(replace(config, place=choose_cluster_placement(config, lambda: 8))) as cluster:
        before = await run_pods(cluster, 4)
        pids = set(list_worker_pids())
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        await wait_for(lambda: len(set(list_worker_pids()) - pids) == len(pids) == 3)
        await run_pods(cluster, 6)
        await wait_for_kubelets(cluster)
        assert before.items() <= (await read_statuses(cluster)).items()
