"""A daemon's faults hit the components in its worker processes."""

import os
import signal
from datetime import datetime
from functools import partial

import pytest

from orchestrator.client.kinds import DEPLOYMENTS, NODES, PODS, REPLICASETS
from orchestrator.cluster.config import ClusterConfig
from orchestrator.embedding.daemon import FaultyDaemon
from orchestrator.embedding.faults import CrashAfterWrite, FailStarts, Lag
from tests.cluster.objects import walk_tree
from tests.cluster.placement import list_worker_pids, web_deployment
from tests.support.polling import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
REPLICASET_USER = "system:serviceaccount:kube-system:replicaset-controller"
wait_for = partial(wait_until, timeout_seconds=60, interval_seconds=0.05)


def create_daemon(place):
    return FaultyDaemon(ClusterConfig(nodes=2, runtime="simulated", place=place))


async def list_pods(cluster):
    return (await cluster.client.list(PODS, "default")).objects()


async def scale_and_wait(cluster, replicas):
    async def is_ready():
        status = (await cluster.client.get(DEPLOYMENTS, "web", "default")).get("status", {})
        return status.get("readyReplicas") == status.get("replicas") == replicas

    await cluster.client.apply(DEPLOYMENTS, web_deployment("web:1", replicas))
    await wait_for(is_ready)


def count_restarts(cluster, path):
    return next(node.statistics.restarts for node in walk_tree(cluster.system.tree()) if node.path == path)


async def test_faults_of_requests_and_watches_hit_controllers_in_a_worker():
    async with create_daemon({"controllers": "worker", "scheduler": "worker"}) as cluster:
        await cluster.faults.refuse(500, REPLICASET_USER, verb="create", path="pods", times=2)
        await scale_and_wait(cluster, 1)
        assert cluster.counts["request refused"] == 2

        await cluster.faults.drop(1.0, "system:kube-scheduler", times=1)
        await scale_and_wait(cluster, 2)
        assert cluster.counts["request lost"] + cluster.counts["answer lost"] == 1

        await cluster.faults.do(CrashAfterWrite("control-plane/controllers/replicaset", REPLICASET_USER))
        await scale_and_wait(cluster, 3)
        assert count_restarts(cluster, "control-plane/controllers/replicaset") == 1

        assert await cluster.faults.kill("control-plane/scheduler")
        await cluster.faults.heal()
        assert await cluster.faults.cut_watches("replicasets")
        await scale_and_wait(cluster, 4)
        assert await cluster.faults.kill("informers/informer-replicasets.apps")
        assert await cluster.faults.do(FailStarts("informers/informer-deployments.apps"))
        assert not await cluster.faults.kill("informers/informer-nothing")
        await scale_and_wait(cluster, 5)
        assert len(await list_pods(cluster)) == 5
        assert count_restarts(cluster, "control-plane/scheduler") == 1


async def test_a_fault_outlasts_the_restart_of_a_worker_and_its_watches_are_forgotten():
    async with create_daemon({"controllers": "worker"}) as cluster:
        await scale_and_wait(cluster, 1)
        await cluster.faults.refuse(500, REPLICASET_USER, verb="create", path="pods")
        os.kill(*list_worker_pids(), signal.SIGKILL)
        await cluster.client.apply(DEPLOYMENTS, web_deployment("web:1", 2))
        await wait_for(lambda: cluster.counts["request refused"])
        assert len(await list_pods(cluster)) == 1
        await cluster.faults.cut_watches("deployments")
        assert cluster.counts["watch cut"] == 1

        await cluster.faults.heal()
        await scale_and_wait(cluster, 2)


async def test_lag_holds_back_the_events_of_a_worker():
    async with create_daemon({"controllers": "worker"}) as cluster:
        await scale_and_wait(cluster, 1)
        await cluster.faults.do(Lag(1e9, "deployments*"))
        await cluster.client.apply(DEPLOYMENTS, web_deployment("web:2", 1))
        [pod] = await list_pods(cluster)
        await cluster.client.delete(PODS, pod["metadata"]["name"], "default")

        async def is_replaced():
            return any(other["metadata"]["uid"] != pod["metadata"]["uid"] for other in await list_pods(cluster))

        await wait_for(is_replaced)
        assert len((await cluster.client.list(REPLICASETS, "default")).objects()) == 1


async def test_faults_of_nodes_hit_kubelets_in_a_worker():
    async with create_daemon({"kubelets": "worker"}) as cluster:

        async def has_container(condition):
            statuses = [pod["status"].get("containerStatuses", ()) for pod in await list_pods(cluster)]
            return any(condition(container) for containers in statuses for container in containers)

        await cluster.faults.fail_pull("web:*", "no such tag")
        await cluster.client.apply(DEPLOYMENTS, web_deployment("web:1", 1))
        await wait_for(lambda: has_container(lambda status: "no such tag" in str(status["state"])))
        await cluster.faults.heal()
        [pod] = await list_pods(cluster)
        await cluster.client.delete(PODS, pod["metadata"]["name"], "default")
        await wait_for(lambda: has_container(lambda status: status["ready"]))

        [pod] = [pod for pod in await list_pods(cluster) if not pod["metadata"].get("deletionTimestamp")]
        node = pod["spec"]["nodeName"]
        await cluster.faults.power_off(node)
        await cluster.faults.clock_skew(node, 10 * 86400)
        await cluster.faults.revive(node)
        await wait_for(lambda: has_container(lambda status: status["restartCount"] == 1 and status["ready"]))
        [pod] = await list_pods(cluster)
        started = pod["status"]["containerStatuses"][0]["state"]["running"]["startedAt"]
        created = (await cluster.client.get(NODES, node))["metadata"]["creationTimestamp"]
        assert (datetime.fromisoformat(started) - datetime.fromisoformat(created)).days == 10
