"""Validation of ``status.conditions`` in kinds that use the common type ``Condition`` of ``meta/v1``."""

import re
from collections import Counter
from collections.abc import Iterator

from orchestrator.api.value_validation import validate_unique
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    duplicate,
    invalid,
    not_supported,
    required,
    to_comparable,
    too_long,
)
from orchestrator.apimachinery.names import check_label_key

MAX_REASON_BYTES = 1024
MAX_MESSAGE_BYTES = 32 * 1024
_STATUSES = ("False", "True", "Unknown")
_REASON = "[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?"
_NO_REASON = (
    "a condition reason must start with alphabetic character, optionally followed by a string of alphanumeric "
    "characters or '_,:', and must end with an alphanumeric character or '_' (e.g. 'my_name',  or 'MY_NAME',  or "
    f"'MyName',  or 'ReasonA,ReasonB',  or 'ReasonA:ReasonB', regex used for validation is '{_REASON}')"
)


def validate_conditions(new: Object, old: Object) -> list[FieldError]:
    """The errors in the conditions of ``new``. Those that ``old`` has too may stay: earlier releases stored any."""
    after, before = ((obj.get("status") or {}).get("conditions") or [] for obj in (new, old))
    types = [entry.get("type") or "" for entry in after]
    stored_types = Counter(entry.get("type") or "" for entry in before)
    stored_conditions = set(map(to_comparable, before))
    errors: list[FieldError] = []
    seen: set[str] = set()
    for position, (type, condition) in enumerate(zip(types, after, strict=True)):
        path = Path("status").child("conditions").index(position)
        if type in seen and stored_types[type] < 2:
            errors.append(duplicate(path, type))
        seen.add(type)
        if to_comparable(condition) not in stored_conditions:
            errors.extend(_validate_condition(condition, path))
    return errors


def validate_all_conditions(holder: Object, path: Path) -> Iterator[FieldError]:
    """Validate the field ``conditions`` of ``holder``, without regard to a stored object."""
    conditions, path = holder.get("conditions") or (), path.child("conditions")
    yield from validate_unique(path, [condition.get("type") or "" for condition in conditions])
    for position, condition in enumerate(conditions):
        yield from _validate_condition(condition, path.index(position))


def _validate_condition(condition: Object, path: Path) -> Iterator[FieldError]:
    type, status, reason = (condition.get(key) or "" for key in ("type", "status", "reason"))
    if not type:
        yield required(path.child("type"), "is required")
    else:
        yield from (invalid(path.child("type"), type, text) for text in check_label_key(type))
    if not status:
        yield required(path.child("status"))
    elif status not in _STATUSES:
        yield not_supported(path.child("status"), status, _STATUSES)
    if (generation := condition.get("observedGeneration") or 0) < 0:
        yield invalid(path.child("observedGeneration"), generation, "must be greater than or equal to zero")
    if not condition.get("lastTransitionTime"):
        yield required(path.child("lastTransitionTime"))
    if not reason:
        yield required(path.child("reason"))
    elif not re.fullmatch(_REASON, reason):
        yield invalid(path.child("reason"), reason, _NO_REASON)
    for key, limit in (("reason", MAX_REASON_BYTES), ("message", MAX_MESSAGE_BYTES)):
        if len((condition.get(key) or "").encode()) > limit:
            yield too_long(path.child(key), limit)
