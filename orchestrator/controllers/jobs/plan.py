"""Decides which pods of a Job to create and delete, and computes its status. Pure."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.view import View
from orchestrator.controllers.jobs import indexes as job_indexes
from orchestrator.controllers.jobs.accounting import Tally
from orchestrator.controllers.jobs.backoff import Failures, by_index
from orchestrator.controllers.jobs.end import COMPLETE, End, decide, seconds_left
from orchestrator.controllers.jobs.pod import JobFacts, ended, index_of, tracked
from orchestrator.controllers.machinery.pods import created_at, pod
from orchestrator.controllers.workloads.victims import victims

BURST_PODS = 500
"""The most pods created in one batch; the next batch waits until the cache contains this one."""


class Missing(msgspec.Struct, frozen=True):
    """A pod to create, with its index and the counted and ignored failures of that index."""

    index: int | None = None
    failures: tuple[int, int] = (0, 0)


class Plan(msgspec.Struct):
    """``end``: the Job's result, if there is one. ``over``: the final condition can be written."""

    create: list[Missing] = []
    delete: list[View] = []
    """Running pods of a Job with a result: they are deleted and counted."""
    discard: list[View] = []
    """Surplus running pods: they are deleted and not counted."""
    release: list[View] = []
    end: End | None = None
    over: bool = False
    again_seconds: float | None = None

    def requeue_within(self, seconds: float) -> None:
        self.again_seconds = seconds if self.again_seconds is None else min(self.again_seconds, seconds)


class Snapshot(msgspec.Struct, frozen=True):
    job: View
    wanted: JobFacts
    pods: list[View]
    live: list[View]
    terminating: list[View]
    done: Tally
    now: float


def take_snapshot(job: View, wanted: JobFacts, pods: list[View], done: Tally, now: float) -> Snapshot:
    open_pods = [view for view in pods if not ended(view)]
    live = [view for view in open_pods if not view.deleting]
    return Snapshot(job, wanted, pods, live, [view for view in open_pods if view.deleting], done, now)


def plan(snapshot: Snapshot, failures: Failures) -> Plan:
    made = Plan([], [], [], [])
    made.end = decide(snapshot.job, snapshot.wanted, snapshot.done, snapshot.live, snapshot.now)
    if snapshot.job.deleting:
        made.release = [view for view in snapshot.pods if tracked(view)]
        return made
    if made.end is not None:
        made.delete = snapshot.live
        waits_for = snapshot.live or snapshot.terminating or snapshot.done.unfinished
        made.over = not waits_for
    elif snapshot.wanted.suspended:
        made.discard = snapshot.live
    else:
        _manage(snapshot, failures, made)
    made.release = _releasable(snapshot, made)
    left = seconds_left(snapshot.job, snapshot.wanted, snapshot.now)
    if left is not None and made.end is None:
        made.requeue_within(max(0.0, left))
    return made


def _manage(snapshot: Snapshot, failures: Failures, made: Plan) -> None:
    """Create or delete pods so that as many run as parallelism and the remaining completions allow."""
    wanted, done = snapshot.wanted, snapshot.done
    live = snapshot.live
    if wanted.indexed:
        made.discard = _duplicates(snapshot)
        dropped = {view.uid for view in made.discard}
        live = [view for view in live if view.uid not in dropped]
    if wanted.completions is None:
        goal = len(live) if done.succeeded else wanted.parallelism
    else:
        goal = min(wanted.parallelism, wanted.completions - done.succeeded - len(done.failed_indexes))
    goal = max(0, goal)
    if len(live) > goal:
        made.discard += victims(live, live, len(live) - goal, snapshot.now)
        return
    count = goal - len(live) - (len(snapshot.terminating) if wanted.only_failed else 0)
    if count <= 0:
        return
    if wanted.index_limit is None and failures.until > snapshot.now:
        made.requeue_within(failures.until - snapshot.now)
    elif wanted.indexed:
        made.create = _missing_indexes(snapshot, min(count, BURST_PODS), made)
    else:
        made.create = [Missing()] * min(count, BURST_PODS)


def _duplicates(snapshot: Snapshot) -> list[View]:
    """Surplus pods: their index has another pod, is completed or is out of range."""
    seen: set[int | None] = set(snapshot.done.completed) | {None}
    found = []
    for view in sorted(snapshot.live, key=lambda view: (created_at(view), view.name)):
        index = index_of(view)
        if index in seen or (index or 0) >= (snapshot.wanted.completions or 0):
            found.append(view)
        seen.add(index)
    return found


def _missing_indexes(snapshot: Snapshot, count: int, made: Plan) -> list[Missing]:
    """The lowest indexes without a pod. After a failure an index waits for its back-off."""
    wanted, done = snapshot.wanted, snapshot.done
    holders = [*snapshot.live, *snapshot.terminating] if wanted.only_failed else snapshot.live
    taken = {index_of(view) for view in holders} | done.completed | done.failed_indexes
    past = by_index(wanted, snapshot.pods) if wanted.index_limit is not None else {}
    found: list[Missing] = []
    for index in range(wanted.completions or 0):
        if len(found) >= count:
            break
        if index in taken:
            continue
        before = past.get(index)
        if before is None:
            found.append(Missing(index))
        elif before.until(snapshot.now) > snapshot.now:
            made.requeue_within(before.until(snapshot.now) - snapshot.now)
        else:
            found.append(Missing(index, (before.counted, before.ignored)))
    return found


def _releasable(snapshot: Snapshot, made: Plan) -> list[View]:
    """The counted pods whose finalizer may be removed.

    With a back-off limit per index, the last failed pod of an index stays until a new pod carries its failure count.
    """
    if snapshot.wanted.index_limit is None or made.end is not None:
        return snapshot.done.release
    closed = snapshot.done.completed | snapshot.done.failed_indexes | {index_of(view) for view in snapshot.live}
    last = by_index(snapshot.wanted, snapshot.pods)
    kept = {held.last.uid for index, held in last.items() if index not in closed}
    return [view for view in snapshot.done.release if view.uid not in kept]


def status_of(snapshot: Snapshot, made: Plan) -> Object:
    """The Job's status as it will be after the plan ``made`` is executed."""
    done, held = snapshot.done, snapshot.job.status
    going = {view.uid for view in (*made.delete, *made.discard)}
    staying = [view for view in snapshot.live if view.uid not in going]
    active = len(staying) + len(made.create)
    status: Object = {
        "ready": sum(pod(view).ready for view in staying),
        "terminating": len(snapshot.terminating) + len(going),
        "uncountedTerminatedPods": _uncounted(done),
    }
    counts = {"active": active, "succeeded": done.counted_succeeded, "failed": done.counted_failed}
    status.update({name: count for name, count in counts.items() if count})
    if snapshot.wanted.indexed:
        if done.completed:
            status["completedIndexes"] = job_indexes.text(done.completed)
        if snapshot.wanted.index_limit is not None:
            status["failedIndexes"] = job_indexes.text(done.failed_indexes)
    status.update({name: held[name] for name in ("startTime", "completionTime") if held.get(name)})
    status["conditions"] = _conditions(snapshot, made, status)
    if not status["conditions"]:
        del status["conditions"]
    return status


def _uncounted(done: Tally) -> Object:
    listed = {"succeeded": done.uncounted_succeeded, "failed": done.uncounted_failed}
    return {name: uids for name, uids in listed.items() if uids}


def _conditions(snapshot: Snapshot, made: Plan, status: Object) -> Sequence[Object]:
    """The Job's new conditions. Also sets ``startTime`` and ``completionTime`` in ``status`` when they are due."""
    now, held = snapshot.now, list(snapshot.job.status.get("conditions") or ())
    if made.end is None:
        held = _suspension(snapshot, held, status)
    elif "startTime" not in status and not snapshot.wanted.suspended:
        status["startTime"] = rfc3339(now)
    if made.end is not None and not snapshot.job.deleting:
        end = made.end
        held = conditions.put(held, _stamped(end.interim, end, now))
        if made.over:
            held = conditions.put(held, _stamped(end.type, end, now))
            if end.type == COMPLETE:
                status["completionTime"] = rfc3339(now)
    return held


def _suspension(snapshot: Snapshot, held: list[Object], status: Object) -> list[Object]:
    was = conditions.is_true(held, "Suspended")
    moment = rfc3339(snapshot.now)
    if snapshot.wanted.suspended:
        made = conditions.make("Suspended", True, "JobSuspended", "Job suspended", snapshot.now)
        return held if was else conditions.put(held, {**made, "lastProbeTime": moment})
    if was:
        status["startTime"] = moment
        made = conditions.make("Suspended", False, "JobResumed", "Job resumed", snapshot.now)
        return conditions.put(held, {**made, "lastProbeTime": moment})
    status.setdefault("startTime", moment)
    return held


def _stamped(type: str, end: End, now: float) -> Object:
    return {**conditions.make(type, True, end.reason, end.message, now), "lastProbeTime": rfc3339(now)}
