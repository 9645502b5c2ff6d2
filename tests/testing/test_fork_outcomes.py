"""What happens in a copy of a cluster is what then happens in the cluster itself."""

import asyncio

import pytest

from orchestrator import Cluster
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    DAEMONSETS,
    DEPLOYMENTS,
    NODES,
    PODDISRUPTIONBUDGETS,
    PODS,
    PRIORITYCLASSES,
    REPLICASETS,
    STATEFULSETS,
)
from orchestrator.embedding.forks.forking import read_workload_pods
from orchestrator.embedding.forks.restoring import restore_in_place
from tests.testing.operations import OPERATIONS, SHOP, Operation

KINDS = (NODES, PRIORITYCLASSES, DEPLOYMENTS, REPLICASETS, STATEFULSETS, DAEMONSETS, PODDISRUPTIONBUDGETS, PODS)
SECONDS = 60.0


async def dump_objects(cluster: Cluster) -> list[Object]:
    return [
        {"apiVersion": kind.api_version, "kind": kind.kind, **item}
        for kind in KINDS
        for item in (await cluster.client.list(kind)).objects()
    ]


async def run_and_summarize(cluster: Cluster, operation: Operation) -> Object:
    """What was refused, the ready pods of each workload by node, and how many are not ready."""
    result = await operation(cluster)
    await cluster.advance(seconds=SECONDS)
    refused = sorted(result) if isinstance(result, list) and all(isinstance(item, str) for item in result) else []
    return {
        "refused": refused,
        **{
            name: (workload_pods.ready, len(workload_pods.waiting))
            for name, workload_pods in (await read_workload_pods(cluster)).items()
        },
    }


async def run_on_copy_and_source(operation: Operation) -> tuple[Object, Object]:
    async with Cluster(5, clock="virtual") as source:
        await source.apply(SHOP)
        await source.settle()
        dump = await dump_objects(source)
        async with Cluster(0, clock="virtual") as copy:
            assert await restore_in_place(copy, dump) == []
            forked = await run_and_summarize(copy, operation)
        return forked, await run_and_summarize(source, operation)


ANY_NODE = ("lose a node", "taint a node for all pods", "upgrade one that may not share a node", "scale under a quota")
"""Several nodes are equally good, and the scheduler takes any of them."""


def _without_node_names(summary: Object) -> Object:
    """Pods per node, without the names of the nodes."""
    return {
        name: (sorted(value[0].values()), value[1]) if isinstance(value, tuple) else value
        for name, value in summary.items()
    }


@pytest.mark.nightly
@pytest.mark.parametrize("name", OPERATIONS)
def test_the_copy_foretells_what_happens(name: str) -> None:
    forked, happened = asyncio.run(run_on_copy_and_source(OPERATIONS[name]))
    if name in ANY_NODE:
        forked, happened = _without_node_names(forked), _without_node_names(happened)
    assert forked == happened
