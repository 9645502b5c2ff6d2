"""Derives the plans from the good runs, and orders them so that a search under a budget covers most. Pure."""

import hashlib
from collections import Counter
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase

from msgspec.structs import replace

from orchestrator.apimachinery.encoded import Object
from orchestrator.embedding.injection.client_faults import has_fields
from orchestrator.testing.explore.oracles.masking import format_object_title
from orchestrator.testing.explore.oracles.reference import Reference
from orchestrator.testing.explore.oracles.updates import is_update
from orchestrator.testing.explore.plans import (
    Deletion,
    Fault,
    FreshCreation,
    MissedSteps,
    OldList,
    Omission,
    Plan,
    ReadFault,
    Restart,
    SlowWatch,
    WriteFault,
)
from orchestrator.testing.explore.records import Read, RunResult, Write
from orchestrator.testing.explore.sources import Step

WRITE_FAULTS = (
    ("crash", "withhold", "the operator crashes after"),
    ("rejected", "reject", "the server rejects"),
    ("lost", "lose", "the response is lost to"),
    ("early", "delay", "the watch event precedes the response to"),
)
"""The kind of plan, the effect of ``FailWrite``, and the description."""
KINDS_BY_PROMISE = (
    *("missed", "fresh", "restart", "crash", "rejected", "old"),
    *("read", "slow", "deleted", "omitted", "lost", "early"),
)
IRREPLACEABLE = ("namespace/", "customresourcedefinition/", "persistentvolumeclaim/", "persistentvolume/")
"""No plan deletes these objects, because their content would be lost."""
ID_DIGITS = 6


def build_plans(steps: Sequence[Step], runs: Sequence[RunResult], reference: Reference, *, rare: bool) -> list[Plan]:
    """``rare``: also for the requests that only some of the runs have made."""
    writes = _select_requests(steps, [_number_writes(run.writes, reference) for run in runs], rare)
    reads = _select_requests(steps, [_number_reads(run.reads) for run in runs], rare)
    return [
        *(plan for write, occurrence, nth in writes for plan in _plan_write(write, occurrence, nth)),
        *(_plan_read(read, nth) for read, _, nth in reads),
        *_plan_stale_reads(runs),
        *_plan_missed_steps(steps, runs[0]),
        *_plan_restarts(steps),
        *_plan_deletions(reference),
        *_plan_fresh_creations(steps, reference),
        *_plan_omissions(steps, runs[0]),
    ]


def order_plans(plans: Sequence[Plan]) -> list[Plan]:
    """First each kind of fault and each target gets a plan, then each pair of both. Ties go by promise."""
    waiting, ordered = sorted(plans, key=_rank_plan), []
    kinds: set[str] = set()
    targets: set[str] = set()
    pairs: Counter[tuple[str, str]] = Counter()

    def count_repetitions(plan: Plan) -> tuple[int, int]:
        return (plan.kind in kinds) + (plan.target in targets), pairs[plan.kind, plan.target]

    while waiting:
        plan = min(waiting, key=count_repetitions)
        waiting.remove(plan)
        ordered.append(plan)
        kinds.add(plan.kind)
        targets.add(plan.target)
        pairs[plan.kind, plan.target] += 1
    return ordered


def _rank_plan(plan: Plan) -> tuple[bool, bool, int, int]:
    """Faults around deletions and in later steps show most bugs, and faults of status writes the fewest."""
    is_at_deletion = is_status = False
    match plan.fault:
        case WriteFault(write=write):
            is_at_deletion, is_status = write.action == "deletes", write.path.endswith("/status")
        case OldList():
            is_at_deletion = plan.fault.is_during_deletion
    return not is_at_deletion, is_status, KINDS_BY_PROMISE.index(plan.kind), -plan.step


# Faults of single requests


def _number_writes(writes: Sequence[Write], reference: Reference) -> dict[tuple[Write, int], int]:
    """For each write and the number of its occurrence: its position among the writes that its fault would match."""
    general = [
        replace(write, path=reference.generalize(write.path), title=reference.generalize(write.title))
        for write in writes
        if write.step
    ]
    occurrences: Counter[Write] = Counter()
    positions = {}
    for index, write in enumerate(general):
        occurrences[write] += 1
        positions[write, occurrences[write]] = sum(
            (earlier.step, earlier.verb) == (write.step, write.verb)
            and fnmatchcase(earlier.path, write.path)
            and has_fields(earlier.fields, write.fields)
            for earlier in general[: index + 1]
        )
    return positions


def _number_reads(reads: Sequence[Read]) -> dict[tuple[Read, int], int]:
    return {(read, nth): nth for read, count in Counter(reads).items() if read.step for nth in range(1, count + 1)}


def _select_requests[RequestT: (Read, Write)](
    steps: Sequence[Step], runs: Sequence[dict[tuple[RequestT, int], int]], rare: bool
) -> Iterator[tuple[RequestT, int, int]]:
    """Each request of all runs, with its occurrence and its position. A repeated step adds only its new requests."""
    selected = set()
    for key in dict.fromkeys(key for run in runs for key in run):
        request, occurrence = key
        step = steps[request.step - 1]
        repetition = (step.action, step.source, replace(request, step=0), occurrence)
        if rare or (repetition not in selected and all(key in run for run in runs)):
            selected.add(repetition)
            yield request, occurrence, min(run[key] for run in runs if key in run)


def _plan_write(write: Write, occurrence: int, nth: int) -> Iterator[Plan]:
    for kind, effect, text in WRITE_FAULTS:
        description = f"{text}: {_describe_request(write, occurrence)}"
        yield _build_plan(kind, write.step, description, WriteFault(effect, write, nth), write.title)


def _plan_read(read: Read, nth: int) -> Plan:
    text = f"a read fails: {_describe_request(read, nth)}"
    return _build_plan("read", read.step, text, ReadFault(read, nth), read.title)


def _describe_request(request: Read | Write, occurrence: int) -> str:
    return f"{request.describe()}, occurrence {occurrence}" if occurrence > 1 else request.describe()


# Faults of whole steps


def _plan_stale_reads(runs: Sequence[RunResult]) -> Iterator[Plan]:
    watched = set.intersection(*(run.watches for run in runs))
    cached = watched.intersection(*(run.cached_lists for run in runs))
    for step in range(1, len(runs[0].steps)):
        changed = watched.intersection(*(run.steps[step].changed for run in runs))
        for resource in sorted(changed):
            text = f"the operator's watch of {resource.rstrip('.')} is slow"
            yield _build_plan("slow", step, text, SlowWatch(resource), resource)
        faults = [OldList(resource, step - 1, is_during_deletion=False) for resource in sorted(changed & cached)]
        for old_step in range(max(step - 1, 1), step + 1):
            terminating = cached.intersection(*(run.steps[old_step].terminating for run in runs))
            faults += [OldList(resource, old_step, is_during_deletion=True) for resource in sorted(terminating)]
        for fault in faults:
            moment = (
                f"during the deletion in step {fault.old_step}" if fault.is_during_deletion else f"before step {step}"
            )
            text = f"the operator restarts and gets an old list of {fault.resource.rstrip('.')}, from {moment}"
            yield _build_plan("old", step, text, fault, fault.resource)


def _plan_missed_steps(steps: Sequence[Step], run: RunResult) -> Iterator[Plan]:
    """The operator misses two steps, or one step that can delete objects.

    An operator that misses step 1 has missed no change: it has never seen the objects.
    """
    for step in range(2, len(steps) + 1):
        finalizes = any(write.step == step and "metadata.finalizers" in write.fields for write in run.writes)
        if finalizes and run.steps[step].terminating:
            continue
        if steps[step - 1].action != "apply" and run.steps[step].changed:
            yield _build_plan("missed", step, "the operator is stopped", MissedSteps(step))
        if step < len(steps):
            text = f"the operator is stopped until after step {step + 1}"
            yield _build_plan("missed", step, text, MissedSteps(step + 1))


# Variations


def _plan_restarts(steps: Sequence[Step]) -> Iterator[Plan]:
    for number, step in enumerate(steps, 1):
        if step.action != "delete" and step not in steps[: number - 1]:
            yield _build_plan("restart", number, "the operator restarts after its work", Restart())


def _plan_deletions(reference: Reference) -> Iterator[Plan]:
    for title in sorted(reference.made_by_operator):
        steps = [number for number, expectation in enumerate(reference.steps) if title in expectation.objects]
        if steps and steps[0] > 0 and not title.startswith(IRREPLACEABLE):
            yield _build_plan("deleted", steps[0], f"somebody deletes {title}", Deletion(title), title)


def _plan_fresh_creations(steps: Sequence[Step], reference: Reference) -> Iterator[Plan]:
    for number in range(2, len(steps) + 1):
        if is_update(reference, number):
            text = "the update is compared with a fresh creation"
            plan = _build_plan("fresh", number, text, FreshCreation(number, _merge_manifests(steps[:number])))
            yield replace(plan, step=1)


def _merge_manifests(steps: Sequence[Step]) -> list[Object] | None:
    if any(step.action != "apply" for step in steps):
        return None
    return list({format_object_title(obj): obj for step in steps for obj in step.objects}.values())


def _plan_omissions(steps: Sequence[Step], run: RunResult) -> Iterator[Plan]:
    for field in run.optional_fields:
        title = format_object_title(steps[field.step - 1].objects[field.index])
        text = f"{title} lacks the optional field {'.'.join(map(str, field.path))}"
        yield _build_plan("omitted", field.step, text, Omission(field), title)


def _build_plan(kind: str, step: int, text: str, fault: Fault, target: str = "") -> Plan:
    """Users keep ids in their tests, so the input of the digest must not change."""
    identity = (fault.write.path, fault.write.fields) if isinstance(fault, WriteFault) else None
    digest = hashlib.sha256(repr((step, text, identity)).encode()).hexdigest()[:ID_DIGITS]
    return Plan(f"{kind}-{digest}", f"in step {step} {text}", step, fault, target)
