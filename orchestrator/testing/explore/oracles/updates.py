"""Compares the result of an update in the good runs with a fresh creation of the same objects.

Much may differ on purpose: an operator keeps data, records history, and cannot change immutable fields. A difference is
therefore a note, unless a setting that the update has removed stays in an object of the operator.
"""

import re
from collections.abc import Iterator

from orchestrator.testing.explore.oracles.masking import is_bookkeeping
from orchestrator.testing.explore.oracles.objects import list_different_fields, rank_field, show_values
from orchestrator.testing.explore.oracles.reference import Reference
from orchestrator.testing.explore.oracles.relations import Objects
from orchestrator.testing.explore.records import Difference, Rank

IMMUTABLE_KINDS = ("pod/", "job/", "persistentvolumeclaim/")
RETAINED_FIELD = re.compile(r"(^|\.)(metadata|status|selector|volumeClaimTemplates)\.")
"""Fields that are immutable, or that an operator merges because others write them too."""


def is_update(reference: Reference, step: int) -> bool:
    before, after = reference.select_samples(step - 1), reference.select_samples(step)
    return any(
        not path.startswith("status")
        for title in before.keys() & after.keys()
        if "metadata.deletionTimestamp" not in after[title].fields
        for path in list_different_fields(reference, before[title], after[title])
    )


def compare_fresh_creation(reference: Reference, step: int, fresh: Objects) -> Iterator[Difference]:
    before, updated = reference.steps[step - 1].objects, reference.steps[step].objects
    samples = reference.select_samples(step)
    for title, state in (updated | fresh).items():
        if state.title not in reference.made_by_operator and title not in samples and title in updated:
            continue  # The object follows from another object.
        if title not in updated:
            text = f"{title} is missing after the update, but a fresh creation has it"
            yield Difference(Rank.OBJECT, state.title, "is missing", text, is_note=True)
        elif title in fresh:
            yield from _compare_fields(reference, step, title, fresh)
        elif title in before:
            text = f"{title} stays after the update, but a fresh creation lacks it"
            yield Difference(Rank.OBJECT, state.title, "stays", text, is_note=True)


def _compare_fields(reference: Reference, step: int, title: str, fresh: Objects) -> Iterator[Difference]:
    before, updated = reference.steps[step - 1].objects.get(title), reference.steps[step].objects[title]
    removed_words = set(_list_removed_words(reference, step))
    is_mutable = updated.title in reference.made_by_operator and not title.startswith(IMMUTABLE_KINDS)
    for path in list_different_fields(reference, updated, fresh[title]):
        value = updated.fields.get(path)
        has_stayed = before is not None and before.fields.get(path) == value
        if not has_stayed and (is_bookkeeping(path) or value == "<time>"):
            continue  # The field records the update.
        is_removed = path not in fresh[title].fields and bool(removed_words & {value, path.rpartition(".")[2]})
        is_bug = has_stayed and is_removed and is_mutable and not RETAINED_FIELD.search(path)
        shown, shown_fresh = show_values(path, updated, fresh[title])
        text = f"{title}: {path} is {shown} after the update, but {shown_fresh} after a fresh creation"
        yield Difference(rank_field(path, shown, shown_fresh), updated.title, path, text, is_note=not is_bug)


def _list_removed_words(reference: Reference, step: int) -> Iterator[str]:
    """The names and values of the fields that the step has removed from the user's objects."""
    before, after = reference.select_samples(step - 1), reference.select_samples(step)
    for title in before.keys() & after.keys():
        for path, value in before[title].fields.items():
            if path not in after[title].fields and not is_bookkeeping(path):
                yield from (path.rpartition(".")[2], value)
