"""Deletes the namespaces and objects that a job of the same name has created, in this run or an earlier run."""

import asyncio

from orchestrator.bench.burner.api import CONFLICT, NOT_FOUND, ClusterApi, find_target
from orchestrator.bench.burner.plan import JOB_LABEL, JobPlan
from orchestrator.bench.burner.readiness import describe_object
from orchestrator.bench.failure import BenchmarkError
from orchestrator.client.kinds import NAMESPACES, Kind
from orchestrator.client.protocol import Options, Request, Target, Verb

POLL_SECONDS = 0.2
STUCK_POLLS = 1500
"""A cleanup fails after this many checks (five minutes) in which no object has disappeared."""


async def delete_job_objects(api: ClusterApi, plan: JobPlan, *, namespaces_last: bool = False) -> None:
    """Delete by the job's label, and wait until everything is gone. Raises ``BenchmarkError``."""
    selector = f"{JOB_LABEL}={plan.job.name}"
    if not namespaces_last:
        await _delete_selected_objects(api, NAMESPACES, selector)
    for step in reversed(plan.list_distinct_steps()):  # Custom objects go before their definition.
        kind = await api.find_kind(step.api_version, step.kind)
        if kind is not None and await api.send_tolerating(
            Request(Verb.LIST, kind.target(""), options=Options(selector, limit=1)), NOT_FOUND
        ):
            await _delete_selected_objects(api, kind, selector)
    if namespaces_last:
        await _delete_selected_objects(api, NAMESPACES, selector)


async def wait_until_gone(api: ClusterApi, target: Target) -> None:
    """Raises ``BenchmarkError``."""
    for _ in range(STUCK_POLLS):
        if await api.send_tolerating(Request(Verb.GET, target), NOT_FOUND) is None:
            return
        await asyncio.sleep(POLL_SECONDS)
    raise BenchmarkError(f"{target.path} is not being deleted; check its finalizers")


async def _delete_selected_objects(api: ClusterApi, kind: Kind, selector: str) -> None:
    objects, _ = await api.list_objects(kind, selector)
    for obj in objects:
        request = Request(Verb.DELETE, find_target(kind, obj), options=Options(propagation_policy="Background"))
        await api.send_tolerating(request, NOT_FOUND, CONFLICT)
    idle_polls = 0
    while objects:
        if idle_polls == STUCK_POLLS:
            raise BenchmarkError(f"{describe_object(objects[0])} is not being deleted; check its finalizers")
        await asyncio.sleep(POLL_SECONDS)
        previous_count, (objects, _) = len(objects), await api.list_objects(kind, selector)
        idle_polls = idle_polls + 1 if len(objects) == previous_count else 0
