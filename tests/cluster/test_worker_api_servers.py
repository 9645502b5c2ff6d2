"""``--place api-server=each``: when it is chosen or refused, and clusters that use it with real worker processes."""

import os
import signal
from functools import partial
from pathlib import Path

import pytest

from orchestrator.client.kinds import DEPLOYMENTS, EVENTS, NAMESPACES, PODS, RESOURCEQUOTAS, Kind
from orchestrator.cluster.config import ClusterConfig, document, settings
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.placement import has_worker_api_servers, parse_placement
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.cluster.status_report import StatusReportBuilder
from orchestrator.cluster.worker_choice import choose_cluster_placement
from orchestrator.embedding.daemon import FaultyDaemon
from tests.cluster.objects import walk_tree
from tests.cluster.placement import list_worker_pids, web_deployment
from tests.support.polling import wait_until

LIMITRANGES = Kind("", "v1", "limitranges", "LimitRange")
AUDIT = {"audit-policy-file": "/etc/policy.yaml", "audit-log-path": "/var/log/audit.log"}
PLACE = {"api-server": "each", "controllers": "controllers", "scheduler": "scheduler"}
REPLICASET_USER = "system:serviceaccount:kube-system:replicaset-controller"
wait_for = partial(wait_until, timeout_seconds=60, interval_seconds=0.05)


@pytest.mark.parametrize(
    ("fields", "free_cores", "workers", "has_servers"),
    [
        ({}, 7.9, {"worker", "scheduler", "workloads"}, True),
        ({}, 4.8, {"worker", "scheduler", "workloads"}, True),
        ({"kubelet": {"staticPodPath": "/pods"}}, 8, {"worker", "scheduler"}, True),
        ({"kubelet": {"nodes": {"node-2": {"staticPodPath": "/pods"}}}}, 8, {"worker", "scheduler"}, True),
        ({"place": "api-server=each", "runtime": "process"}, 8, {"worker", "scheduler"}, True),
        ({}, 3.8, {"worker", "scheduler"}, True),
        ({}, 3.2, {"worker"}, False),
        ({"nodes": 99}, 8, set(), False),
        ({"runtime": "process"}, 8, {"worker"}, False),
        ({"apiserver": AUDIT}, 8, {"worker"}, False),
        ({"delays": True}, 8, {"worker"}, False),
        ({"store": "etcd://127.0.0.1:2379"}, 8, {"worker"}, False),
        ({"member": 1, "members": {1: "127.0.0.1:7001"}}, 8, set(), False),
        ({"place": "none"}, 8, set(), False),
        ({"place": "scheduler=each"}, 8, {"each"}, False),
        ({"place": "all=other"}, 8, {"other"}, False),
        ({"place": "api-server=each", "nodes": 1}, 0.5, {"worker"}, True),
        ({"place": "api-server=each", "nodes": 1}, 3, {"worker", "scheduler"}, True),
        ({"place": "api-server=each,dns=names"}, 8, {"names"}, True),
    ],
)
def test_workers_get_api_servers_on_request_or_in_a_large_simulated_cluster(fields, free_cores, workers, has_servers):
    fields = {"nodes": 100, "runtime": "simulated", **fields}
    place = choose_cluster_placement(ClusterConfig(**fields), lambda: free_cores)
    config = ClusterConfig(**fields | {"place": place})
    assert (set(config.workers), has_worker_api_servers(config.place)) == (workers, has_servers)
    assert bool(config.place.get("kubelets")) == bool(workers & {"workloads", "other"})


def test_the_placement_reaches_the_workers_and_none_overrides_it():
    config = ClusterConfig(place=PLACE)
    assert ClusterConfig(**settings(document(config))) == config
    assert not has_worker_api_servers(config.place | parse_placement("none"))


def test_the_api_server_cannot_be_moved_or_share_an_audit_log():
    with pytest.raises(ConfigError, match="expected api-server=each, found 'worker'"):
        parse_placement("api-server=worker")
    with pytest.raises(ConfigError, match="audit log"):
        ClusterConfig(place=PLACE, apiserver=AUDIT)


@pytest.mark.parametrize(
    ("place", "attributes", "reason"),
    [({"api-server": "each"}, {}, "needs a component"), (PLACE, {"plugins": [object()]}, "admission plugins")],
)
async def test_a_cluster_refuses_api_servers_that_cannot_do_what_it_asks_for(place, attributes, reason):
    with pytest.raises(ConfigError, match=reason):
        async with type("Runtime", (ClusterRuntime,), attributes)(ClusterConfig(runtime="simulated", place=place)):
            pass


async def list_pods(cluster, namespace="default"):
    return (await cluster.client.list(PODS, namespace)).objects()


async def scale_and_wait(cluster, replicas):
    async def is_ready():
        status = (await cluster.client.get(DEPLOYMENTS, "web", "default")).get("status", {})
        return status.get("readyReplicas") == status.get("replicas") == replicas

    await cluster.client.apply(DEPLOYMENTS, web_deployment("web:1", replicas))
    await wait_for(is_ready)


def count_handled(cluster, path):
    return next(node.statistics.handled for node in walk_tree(cluster.system.tree()) if node.path == path)


@pytest.mark.slow
@pytest.mark.real_loop
async def test_rules_and_quotas_hold_for_the_pods_of_workers_that_are_killed():
    async with ClusterRuntime(ClusterConfig(nodes=3, runtime="simulated", place=PLACE)) as cluster:
        for number, namespace in enumerate(("a", "b", "c")):
            metadata = {"name": "web", "namespace": namespace}
            limits = {"limits": [{"type": "Container", "default": {"cpu": "7m"}}]}
            await cluster.client.create(NAMESPACES, {"metadata": {"name": namespace}})
            await cluster.client.create(LIMITRANGES, {"metadata": metadata, "spec": limits})
            await cluster.client.create(RESOURCEQUOTAS, {"metadata": metadata, "spec": {"hard": {"pods": "40"}}})
            await cluster.client.create(DEPLOYMENTS, web_deployment("web:1", 50) | {"metadata": metadata})
            await wait_for(partial(list_pods, cluster, namespace))
            if number < 2:
                await wait_for(lambda: len(list_worker_pids()) == 2)
                os.kill(list_worker_pids()[0], signal.SIGKILL)

        async def are_pods_running():
            return [pod["status"]["phase"] for pod in await list_pods(cluster, None)] == ["Running"] * 120

        await wait_for(are_pods_running)
        pods = await list_pods(cluster, None)
        assert {pod["spec"]["containers"][0]["resources"]["limits"]["cpu"] for pod in pods} == {"7m"}
        quotas = (await cluster.client.list(RESOURCEQUOTAS)).objects()
        assert [quota["status"]["used"] for quota in quotas] == [{"pods": "40"}] * 3


@pytest.mark.slow
@pytest.mark.real_loop
async def test_workers_write_by_themselves_and_follow_faults_and_restarts_of_the_store(tmp_path: Path):
    config = ClusterConfig(nodes=2, runtime="simulated", place=PLACE, data_dir=tmp_path)
    async with FaultyDaemon(config) as cluster:
        await scale_and_wait(cluster, 1)

        async def have_workers_written_events():
            events = (await cluster.client.list(EVENTS, "default")).objects()
            return {"Scheduled", "SuccessfulCreate"} <= {event["reason"] for event in events}

        await wait_for(have_workers_written_events)
        assert count_handled(cluster, "events/scheduler") == count_handled(cluster, "events/controllers") == 0
        workers = cluster.components.list_worker_nodes()
        report = StatusReportBuilder(
            cluster.system, cluster.store, cluster.client, cluster.system.clock, workers=workers
        )
        assert await report._count_new_worker_requests() > 0

        await cluster.faults.refuse(500, REPLICASET_USER, verb="create", path="pods", times=2)
        await scale_and_wait(cluster, 2)
        assert cluster.counts["request refused"] == 2
        await cluster.faults.heal()
        pids = list_worker_pids()
        for replicas, path in enumerate(("server/store", "server/apiserver", "events/scheduler"), 3):
            assert await cluster.faults.kill(path)
            await scale_and_wait(cluster, replicas)
        assert list_worker_pids() == pids
