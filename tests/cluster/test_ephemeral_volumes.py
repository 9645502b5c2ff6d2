"""Generic ephemeral volumes in a whole cluster."""

import pytest

from orchestrator import Cluster
from orchestrator.apimachinery.encoded import Object

pytestmark = pytest.mark.slow

SPEC = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}


def pod() -> Object:
    volume = {"name": "data", "ephemeral": {"volumeClaimTemplate": {"metadata": {"labels": {"a": "b"}}, "spec": SPEC}}}
    spec = {"containers": [{"name": "main", "image": "app"}], "volumes": [volume]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": spec}


async def test_the_claim_comes_and_goes_with_its_pod() -> None:
    async with Cluster(nodes=2, clock="virtual") as cluster:
        await cluster.apply([pod()])
        await cluster.wait("pod/p")
        claim = await cluster.get("pvc/p-data")
        assert (claim["status"]["phase"], claim["metadata"]["labels"]) == ("Bound", {"a": "b"})
        await cluster.delete("pod/p")
        await cluster.wait("pvc/p-data", "deleted")


async def test_a_foreign_claim_of_the_same_name_holds_the_pod_back_until_it_is_gone() -> None:
    async with Cluster(nodes=2, clock="virtual") as cluster:
        foreign = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "p-data"}, "spec": SPEC}
        await cluster.apply([foreign, pod()])
        await cluster.advance(seconds=30)
        assert (await cluster.get("pod/p"))["status"]["phase"] == "Pending"
        messages = [event["message"] for event in await cluster.list("events") if event["reason"] == "FailedBinding"]
        assert "ephemeral volume data: PVC default/p-data was not created for pod default/p" in messages[0]
        await cluster.delete("pvc/p-data")
        await cluster.wait("pod/p")
