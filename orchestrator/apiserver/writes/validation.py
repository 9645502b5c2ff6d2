"""Validates an object by the rules of its kind. The rules of a custom kind may take a second, so they run in short time
slices."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from orchestrator.api.custom.expressions import Slices, Unfinished
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError
from orchestrator.apiserver.objects import rules_of
from orchestrator.apiserver.special.ephemeral import validate_ephemeral
from orchestrator.apiserver.special.resize import validate_resize
from orchestrator.apiserver.writes.write import Write

EVENTS = "events.k8s.io"


def validate(write: Write, earlier: Sequence[FieldError] = ()) -> None:
    """Validate the object by the rules of its kind, and add their warnings to the response. Raises Invalid with all
    errors, of which ``earlier`` are the first."""
    assert write.new is not None
    found = _faults(write, write.new, write.old)
    if found or earlier:
        resource = write.plan.stored
        raise errors.invalid(resource.group, resource.kind, write.new["metadata"].get("name", ""), [*earlier, *found])
    its = rules_of(write.plan.checked)
    if its.warn is not None and write.call.subresource in ("", "scale"):
        write.call.warnings.extend(its.warnings(write.new, write.old))
    elif its.warn_status is not None and write.call.subresource == "status":
        write.call.warnings.extend(its.warn_status(write.new))


def _faults(write: Write, new: Object, old: Object | None) -> list[FieldError]:
    if old is None:
        return rules_of(write.resource).validate(new)
    its = rules_of(write.plan.checked)
    match write.call.subresource:
        case "status" | "approval":
            return its.validate_status(new, old)
        case "ephemeralcontainers":
            return validate_ephemeral(new, old)
        case "resize":
            return validate_resize(new, old)
    if write.resource.group == EVENTS:
        its = rules_of(write.resource)  # This group refuses changes that the core group allows.
    return its.validate_update(new, old)


def takes_long(write: Write) -> bool:
    """Try to validate a custom object in one slice. Returns True if it needs ``validate_in_slices``. Raises Invalid."""
    try:
        with Slices():
            validate(write)
    except Unfinished:
        return True
    return False


async def validate_in_slices(write: Write) -> None:
    """``validate``, with a turn for other requests after each slice."""
    slices = Slices()
    while True:
        try:
            with slices:
                validate(write)
            return
        except Unfinished:
            for _ in slices.rest():
                await asyncio.sleep(0)
