"""A StatefulSet that is deleted with the policy Orphan leaves the revisions of its pods."""

from orchestrator.client.kinds import CONTROLLERREVISIONS, STATEFULSETS
from orchestrator.client.requests import delete
from orchestrator.embedding import Cluster

MANIFEST = """
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, finalizers: [example.com/hold]}
spec:
  replicas: 2
  revisionHistoryLimit: 0
  updateStrategy: {type: OnDelete}
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: main, image: "db:VERSION"}]}
"""


async def test_the_revisions_of_orphaned_pods_remain():
    async with Cluster(nodes=1, seed=1) as cluster:
        for version in "123":
            await cluster.apply(MANIFEST.replace("VERSION", version))
            await cluster.settle()
            if version == "2":
                await cluster.delete("pod/db-1")
                await cluster.settle()
        assert len((await cluster.client.list(CONTROLLERREVISIONS, "default")).items) == 3
        await cluster.client.request(delete(STATEFULSETS, "db", "default", propagation="Orphan"))
        await cluster.settle()
        assert len((await cluster.client.list(CONTROLLERREVISIONS, "default")).items) == 3
