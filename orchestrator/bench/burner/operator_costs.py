"""What the operators cost beside the jobs: while nothing changes, and when they start over the existing objects."""

import asyncio
import time
from collections.abc import Callable, Collection, Sequence

from orchestrator.bench.burner.api import ClusterApi
from orchestrator.bench.burner.operator_requests import subtract_counts, wait_for_last_request
from orchestrator.bench.burner.operator_start import POLL_SECONDS, WATCH_SECONDS
from orchestrator.bench.burner.operators import Operators
from orchestrator.bench.burner.own_cluster import OwnCluster
from orchestrator.bench.burner.processes import read_cpu_seconds, wait_until_idle
from orchestrator.bench.burner.results import OperatorPhase, OperatorRequests
from orchestrator.embedding.kind_names import find_builtin_kind

SYSTEM_NAMES = ("kube-root-ca.crt", "default", "kubernetes")
"""The objects that Kubernetes itself creates outside its own namespaces."""


async def measure_idleness(cluster: OwnCluster, operators: Operators, seconds: float) -> OperatorPhase:
    requests, cpu = await cluster.read_operator_requests(), read_cpu_seconds(operators.pids)
    await asyncio.sleep(seconds)
    used = {name: round(total - cpu.get(name, 0.0), 4) for name, total in read_cpu_seconds(operators.pids).items()}
    return OperatorPhase(seconds, used, subtract_counts(await cluster.read_operator_requests(), requests))


async def measure_restart(cluster: OwnCluster, operators: Operators, show: Callable[[str], None]) -> OperatorPhase:
    """Start the stopped operators, and run them until they are quiet. Raises ``BenchmarkError`` if one exits."""
    before, started_at = await cluster.read_operator_requests(), time.perf_counter()

    async def read_requests() -> list[OperatorRequests]:
        return subtract_counts(await cluster.read_operator_requests(), before)

    async with operators.run(show):
        show("waiting for the operator's last request after its restart")
        for _ in range(round(WATCH_SECONDS / POLL_SECONDS)):  # A leader may wait for the Lease of its predecessor.
            if _list_watchers(before) <= _list_watchers(await read_requests()):
                break
            await asyncio.sleep(POLL_SECONDS)
        for pid in operators.pids.values():
            await wait_until_idle(pid)
        await wait_for_last_request(cluster.read_operator_requests)
        used = {name: round(total, 4) for name, total in read_cpu_seconds(operators.pids).items()}
        return OperatorPhase(round(time.perf_counter() - started_at, 1), used, await read_requests())


def _list_watchers(rows: Sequence[OperatorRequests]) -> set[str]:
    return {row.client for row in rows if row.verb == "watch"}


async def count_foreign_objects(
    api: ClusterApi, rows: Sequence[OperatorRequests], own_kinds: Collection[str]
) -> dict[str, int]:
    """For each built-in kind that is watched without a selector, its objects that seem to be no operator's business.

    These have no owner, and are more than the operators have created. ``own_kinds`` are the kinds that they reconcile.
    """
    counts = {}
    for row in rows:
        if row.verb == "watch" and row.unselected and row.kind not in own_kinds:
            kind = find_builtin_kind(row.resource)
            if kind is not None and kind.namespaced and (kind.group, kind.kind) == (row.group, row.kind):
                unowned = sum(
                    not (meta.get("ownerReferences") or meta["name"] in SYSTEM_NAMES)
                    for meta in (obj["metadata"] for obj in (await api.list_objects(kind))[0])
                    if not meta["namespace"].startswith("kube-")
                )
                writes = (each for each in rows if each.kind == row.kind and each.verb in ("create", "apply"))
                counts[row.kind] = unowned - sum(each.requests for each in writes)
    return counts
