"""What happens in a copy of a cluster is what then happens in the cluster itself."""

from __future__ import annotations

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
from orchestrator.embedding.forks.forking import read_workload_pods, restore_in_place
from tests.testing.operations import OPERATIONS, SHOP, Operation

KINDS = (NODES, PRIORITYCLASSES, DEPLOYMENTS, REPLICASETS, STATEFULSETS, DAEMONSETS, PODDISRUPTIONBUDGETS, PODS)
SECONDS = 60.0


async def dumped(cluster: Cluster) -> list[Object]:
    return [
        {"apiVersion": kind.api_version, "kind": kind.kind, **item}
        for kind in KINDS
        for item in (await cluster.client.list(kind)).objects()
    ]


async def outcome(cluster: Cluster, operation: Operation) -> Object:
    """What was refused, the ready pods of each workload by node, and how many are not ready."""
    said = await operation(cluster)
    await cluster.advance(seconds=SECONDS)
    refused = sorted(said) if isinstance(said, list) and all(isinstance(one, str) for one in said) else []
    return {
        "refused": refused,
        **{name: (one.ready, len(one.waiting)) for name, one in (await read_workload_pods(cluster)).items()},
    }


async def compared(operation: Operation) -> tuple[Object, Object]:
    async with Cluster(5, clock="virtual") as source:
        await source.apply(SHOP)
        await source.settle()
        dump = await dumped(source)
        async with Cluster(0, clock="virtual") as copy:
            assert await restore_in_place(copy, dump) == []
            forked = await outcome(copy, operation)
        return forked, await outcome(source, operation)


QUICK = ("drain two nodes", "scale beyond the room", "scale under a quota")
"""``make test-full ARGS=prove-forks`` tries the others too."""
ANY_NODE = ("lose a node", "taint a node for all pods", "upgrade one that may not share a node", "scale under a quota")
"""Several nodes are equally good, and the scheduler takes any of them."""


def _numbers(found: Object) -> Object:
    """Pods per node, without the names of the nodes."""
    return {
        name: (sorted(what[0].values()), what[1]) if isinstance(what, tuple) else what for name, what in found.items()
    }


@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=pytest.mark.slow if name in QUICK else pytest.mark.prove) for name in OPERATIONS],
)
def test_the_copy_foretells_what_happens(name: str) -> None:
    forked, happened = asyncio.run(compared(OPERATIONS[name]))
    if name in ANY_NODE:
        forked, happened = _numbers(forked), _numbers(happened)
    assert forked == happened
