"""Performs ``SetStatus`` and ``SetCondition`` without losing what other writers have put into the status."""

from collections.abc import Awaitable, Callable, Mapping
from enum import Enum, auto
from typing import NamedTuple

import msgspec

from orchestrator.apimachinery import conditions, errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.patch import merge_patch
from orchestrator.client.kinds import Kind, is_custom_group
from orchestrator.client.protocol import Options
from orchestrator.client.view import View
from orchestrator.controllers.framework.actions import SetCondition, SetStatus

MAX_CONFLICTS = 5
"""How often a list is written again at once. After that, the whole reconcile is repeated with back-off."""
GENERATION = "observedGeneration"


class KnownStatus(NamedTuple):
    """The latest status that a reconcile has seen."""

    fields: Object
    revision: int
    foreign_changes: frozenset[str] = frozenset()
    """The fields that other writers have changed since the plan was made."""


class GenerationPlace(Enum):
    """Where the kind's schema has ``observedGeneration``."""

    CONDITION = auto()
    STATUS = auto()
    NOWHERE = auto()


class StatusReporter:
    """Writes the statuses of one controller. It learns the place of the generation from what the server keeps."""

    def __init__(self, kind: Kind, send_patch: Callable[[View, Object, Options], Awaitable[Object]]) -> None:
        self._kind = kind
        self._send_patch = send_patch
        self._place = GenerationPlace.CONDITION
        self._is_place_confirmed = False

    async def report(
        self, view: View, status: KnownStatus, action: SetStatus | SetCondition, now: float
    ) -> KnownStatus:
        while True:
            place = self._place if view.generation else GenerationPlace.NOWHERE
            status = await self._write_status(view, status, action, now, place)
            if isinstance(action, SetStatus) or place is GenerationPlace.NOWHERE:
                return status
            condition = conditions.find(status.fields.get("conditions") or (), action.type) or {}
            if GENERATION in (condition if place is GenerationPlace.CONDITION else status.fields):
                self._is_place_confirmed = True
                return status
            if place is self._place:  # The generation of a built-in status belongs to the built-in controller.
                tries_status = place is GenerationPlace.CONDITION and is_custom_group(self._kind.group)
                self._place = GenerationPlace.STATUS if tries_status else GenerationPlace.NOWHERE
                self._is_place_confirmed = False

    async def _write_status(
        self, view: View, status: KnownStatus, action: SetStatus | SetCondition, now: float, place: GenerationPlace
    ) -> KnownStatus:
        """A merge patch replaces whole lists, so a patch with a list applies only to the latest known revision."""
        is_known = place is GenerationPlace.NOWHERE or self._is_place_confirmed
        options = Options(field_validation="" if is_known or isinstance(action, SetStatus) else "Ignore")
        for conflicts in range(1 + MAX_CONFLICTS):
            if isinstance(action, SetCondition):
                fields = _build_condition_fields(view, status, action, now, place)
            elif any(_has_list(action.status.get(name)) for name in status.foreign_changes):
                break  # The plan may have copied the outdated list.
            else:
                fields = action.status
            if _encode_sorted(merge_patch.apply(status.fields, fields)) == _encode_sorted(status.fields):
                return status
            # Constant changes of other fields must not starve the write.
            is_starved = conflicts == MAX_CONFLICTS and status.foreign_changes.isdisjoint(fields)
            is_conditional = _has_list(fields) and not is_starved
            try:
                return await self._patch_status(view, status, fields, options, is_conditional=is_conditional)
            except StatusError as error:
                if error.reason != "Conflict" or not is_conditional:
                    raise
            # An empty patch returns the current object, and unlike a GET needs no further permission.
            status = await self._patch_status(view, status, {}, options)
        raise errors.status(409, "Conflict", f"another writer has changed the status of {view.key}")

    async def _patch_status(
        self, view: View, known: KnownStatus, fields: Object, options: Options, *, is_conditional: bool = False
    ) -> KnownStatus:
        precondition = {"metadata": {"resourceVersion": str(known.revision)}} if is_conditional else {}
        written = await self._send_patch(view, {**precondition, "status": fields}, options)
        new, revision = written.get("status") or {}, int(written["metadata"]["resourceVersion"])
        if written["metadata"].get("uid", "") != view.uid:
            raise errors.status(409, "Conflict", f"another object has replaced {view.key}")
        changed = {name for name in (*known.fields, *new) if known.fields.get(name) != new.get(name)}
        return KnownStatus(new, revision, known.foreign_changes | changed.difference(fields))


def _build_condition_fields(
    view: View, status: KnownStatus, action: SetCondition, now: float, place: GenerationPlace
) -> Object:
    condition, generation = conditions.make(action.type, action.holds, action.reason, action.message, now), {}
    if place is GenerationPlace.CONDITION:
        condition[GENERATION] = view.generation
    elif place is GenerationPlace.STATUS:
        generation[GENERATION] = view.generation
    return {"conditions": conditions.put(status.fields.get("conditions") or (), condition), **generation}


def _has_list(value: object) -> bool:
    return any(map(_has_list, value.values())) if isinstance(value, Mapping) else isinstance(value, list | tuple)


def _encode_sorted(value: Object) -> bytes:
    """The value as JSON, in which a tuple equals a list and ``True`` differs from ``1``."""
    return msgspec.json.encode(value, enc_hook=dict, order="sorted")
