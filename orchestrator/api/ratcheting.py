"""Validation rules that objects stored by an earlier release may violate.

A rule that a released version did not enforce passes its errors through ``ratchet``. The API server enforces such a
rule for new objects and changed fields, and tolerates the violations that a stored object already has.
"""

import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError

if TYPE_CHECKING:
    from orchestrator.api.strategy import Rules

_IS_ENFORCED = ContextVar("ratcheted_rules_are_enforced", default=True)
_LIST_INDEX = re.compile(r"\[\d+\]")


def ratchet(errors: Iterable[FieldError]) -> list[FieldError]:
    """The errors of a ratcheted rule, or no errors within ``suspend_ratcheted_rules``. Do not cache the result."""
    return list(errors) if _IS_ENFORCED.get() else []


@contextmanager
def suspend_ratcheted_rules() -> Iterator[None]:
    """Validate by the other rules alone. Filtering afterwards would not do, because one error can cause or hide
    another: a mount of an invalid volume is reported as well."""
    token = _IS_ENFORCED.set(False)
    try:
        yield
    finally:
        _IS_ENFORCED.reset(token)


def list_tolerated_errors(rules: Rules, stored: Object) -> list[FieldError]:
    """The errors that a stored object has only because of ratcheted rules."""
    errors = _validate_stored(rules, stored)
    if not errors:
        return []
    with suspend_ratcheted_rules():
        return subtract_errors(errors, _validate_stored(rules, stored))


def subtract_errors(errors: Iterable[FieldError], known_errors: Iterable[FieldError]) -> list[FieldError]:
    """The errors that are not known. Positions in lists are ignored, because elements can move."""
    known_identities = set(map(_identify_error, known_errors))
    return [error for error in errors if _identify_error(error) not in known_identities]


def _validate_stored(rules: Rules, stored: Object) -> list[FieldError]:
    return rules.validate(stored) + rules.check_status(stored, stored)


def _identify_error(error: FieldError) -> tuple[str, ...]:
    # An error that quotes a whole structure stays the same error when another field of that structure changes.
    value = "" if isinstance(error.bad_value, dict | list) else repr(error.bad_value)
    return error.type.name, _LIST_INDEX.sub("[]", error.field), value, error.detail
