"""Judges a run without faults. A search that only compared runs would pass an operator that is always wrong."""

import json
from collections.abc import Iterator
from itertools import pairwise

from orchestrator.testing.explore.errors import ExploreError
from orchestrator.testing.explore.oracles.crashes import find_logged_crashes
from orchestrator.testing.explore.oracles.masking import is_bookkeeping
from orchestrator.testing.explore.oracles.reference import Reference
from orchestrator.testing.explore.records import Difference, Lifecycle, Rank, RunResult, StepRecord

BUILT_IN_FINALIZERS = ("kubernetes.io/", "foregroundDeletion", "orphan")


def check_achievement(run: RunResult) -> None:
    """Raises ``ExploreError`` if the operator has written nothing, or only the records of its failure."""
    writes = [write for write in run.writes if write.step]
    written = {segment for write in writes for segment in write.path.split("/")}
    has_failed = find_logged_crashes(run.output) or any(refusal.resource not in written for refusal in run.refusals)
    if not writes or (has_failed and not _has_done_work(run)):
        causes = _list_errors(run) or ["it has changed no object; does it watch the kind and namespace of the sample?"]
        raise ExploreError(
            "\n  ".join(["the operator achieves nothing without faults, so nothing was tested:", *causes])
        )


def list_stuck_deletions(record: StepRecord) -> Iterator[Difference]:
    for state in record.objects:
        if "metadata.deletionTimestamp" in state.fields:
            finalizers = json.loads(state.fields.get("metadata.finalizers", "[]"))
            if custom := [name for name in finalizers if not name.startswith(BUILT_IN_FINALIZERS)]:
                text = f"{state.title} stays after its deletion, for the finalizer {', '.join(custom)}"
                yield Difference(Rank.OBJECT, state.title, "metadata.finalizers", text)


def list_notes(run: RunResult, reference: Reference) -> list[str]:
    notes = [*_list_errors(run), *_list_leftovers(reference), *_list_revived_objects(reference)]
    for step, record in enumerate(run.steps):
        notes += (f"in step {step}, {difference.text}" for difference in list_stuck_deletions(record))
    if not _has_done_work(run):
        notes.append("the operator changes only status and metadata; if it should do more, see no-fault.log")
    return list(dict.fromkeys(notes))


def _has_done_work(run: RunResult) -> bool:
    return any(not (write.fields and all(map(is_bookkeeping, write.fields))) for write in run.writes if write.step)


def _list_errors(run: RunResult) -> list[str]:
    """One refusal stands for all of its verb and resource, whose messages may differ by generated names."""
    refusals = {(refusal.verb, refusal.resource): refusal.describe() for refusal in sorted(run.refusals)}
    return [
        *refusals.values(),
        *(f"no RBAC rule lets the operator {permission}" for permission in sorted(run.dispensable_permissions)),
        *(f"the operator logs: {text}" for text in find_logged_crashes(run.output).values()),
    ]


def _list_revived_objects(reference: Reference) -> Iterator[str]:
    for step, (before, after) in enumerate(pairwise(reference.steps), 1):
        removed = (before.objects.keys() - after.objects.keys()) & reference.made_by_operator
        for (title, change), count in after.counts:
            if title in removed and change is Lifecycle.CREATED and count.least:
                yield f"the operator creates {title} again while step {step} removes it"


def _list_leftovers(reference: Reference) -> Iterator[str]:
    """The operator's objects that are not older than a deleted sample, and that no sample of its kind may need."""
    for step in range(2, len(reference.steps)):
        samples, objects = reference.select_samples(step), reference.steps[step].objects
        kinds = {title.partition("/")[0] for title in samples}
        deleted = [title for title in reference.select_samples(step - 1) if title.partition("/")[0] not in kinds]
        if not deleted:
            continue
        older = next(
            (earlier.objects for earlier in reference.steps[step - 1 :: -1] if not earlier.objects.keys() & deleted), {}
        )
        for title, state in objects.items():
            if state.title in reference.made_by_operator and title not in older and not state.has_owner:
                yield f"{state.title} outlives {', '.join(deleted)}"
