"""The report of a copy does not change when more time passes."""

import pytest

from orchestrator import Behaviour, Rule
from orchestrator.client.kinds import NODES
from tests.diagnostics.situations import workload

pytestmark = [pytest.mark.slow, pytest.mark.cluster(nodes=8)]
WORKLOADS = """
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 8
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers: [{name: main, image: db}]
      tolerations: [{key: repair, operator: Exists, effect: NoExecute, tolerationSeconds: 120}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: batch}
spec:
  template:
    spec: {restartPolicy: Never, containers: [{name: main, image: batch}]}
"""


async def kill_node(copy, node):
    await copy.faults.kill(node)


async def delete_node(copy, node):
    await copy.faults.power_off(node)
    await copy.client.delete(NODES, node)


async def taint_node(copy, node):
    taints = [{"key": "repair", "effect": effect} for effect in ("NoExecute", "NoSchedule")]
    await copy.patch(f"node/{node}", {"spec": {"taints": taints}})


async def lose_half_of_the_nodes(copy, node):
    for number in range(1, 5):
        await copy.faults.power_off(f"node-{number}")


async def revive_node(copy, node):
    await copy.faults.power_off(node)
    await copy.advance(100)
    await copy.faults.revive(node)


async def delete_job_pod(copy, node):
    (pod,) = await copy.list("pods", selector="job-name=batch")
    await copy.delete(f"pod/{pod.metadata.name}")


@pytest.mark.parametrize(
    "change", [kill_node, delete_node, taint_node, lose_half_of_the_nodes, revive_node, delete_job_pod]
)
async def test_the_changes_are_the_same_ten_minutes_later(cluster, change):
    cluster.behave(Rule(Behaviour(run_seconds=float("inf")), image="batch*"))
    await cluster.apply(WORKLOADS)
    await cluster.apply(workload(more="replicas: 8"))
    pod = await cluster.wait("pod/db-7", "Ready")
    async with cluster.fork() as copy:
        await change(copy, pod.spec.nodeName)
        report = await copy.changes()
        await copy.advance(minutes=10)
        assert report == await copy.changes()
        assert report or change is revive_node
