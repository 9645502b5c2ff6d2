"""The Events of a disruption budget whose expected pods cannot be counted."""

from orchestrator.client.kinds import EVENTS
from orchestrator.embedding import Cluster

MANIFEST = """
apiVersion: batch/v1
kind: Job
metadata: {name: work}
spec:
  template:
    metadata: {labels: {app: work}}
    spec: {restartPolicy: Never, containers: [{name: main, image: work}], nodeSelector: {absent: label}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: work}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: work}}}
"""


async def test_a_lasting_failure_leaves_room_for_later_warnings():
    async with Cluster(nodes=1, seed=1) as cluster:
        await cluster.apply(MANIFEST)
        await cluster.advance(minutes=10)
        events = (await cluster.client.list(EVENTS, "default")).objects()
        assert [event["count"] for event in events if event["reason"] == "CalculateExpectedPodCountFailed"] == [1]
