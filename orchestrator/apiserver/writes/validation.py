"""Validates an object by the rules of its kind."""

from __future__ import annotations

from collections.abc import Sequence

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError
from orchestrator.apiserver.objects import rules_of
from orchestrator.apiserver.registry.ephemeral import validate_ephemeral
from orchestrator.apiserver.registry.resize import validate_resize
from orchestrator.apiserver.writes.write import Write

EVENTS_GROUP = "events.k8s.io"


def validate_write(write: Write, earlier_errors: Sequence[FieldError] = ()) -> None:
    """Validate the object by the rules of its kind, and add their warnings to the response. Raises Invalid with all
    errors, of which ``earlier_errors`` are the first."""
    assert write.new is not None
    field_errors = _collect_field_errors(write, write.new, write.old)
    rules = rules_of(write.plan.validated_resource)
    if rules.revise_errors is not None:
        field_errors = rules.revise_errors(field_errors, write.new, write.old)
    if rules.check_disabled_features is not None and not field_errors:
        field_errors = rules.check_disabled_features(write.new, write.old, write.call.subresource)
    if field_errors or earlier_errors:
        resource = write.plan.stored_resource
        raise errors.invalid(
            resource.group, resource.kind, write.new["metadata"].get("name", ""), [*earlier_errors, *field_errors]
        )
    if write.call.subresource in ("", "scale"):
        write.call.warnings.extend(rules.warnings(write.new, write.old))
    elif rules.warn_status is not None and write.call.subresource == "status":
        write.call.warnings.extend(rules.warn_status(write.new))


def _collect_field_errors(write: Write, new: Object, old: Object | None) -> list[FieldError]:
    if old is None:
        return rules_of(write.resource).validate(new)
    rules = rules_of(write.plan.validated_resource)
    match write.call.subresource:
        case "status" | "approval":
            return rules.validate_status(new, old)
        case "ephemeralcontainers":
            return validate_ephemeral(new, old)
        case "resize":
            return validate_resize(new, old)
    if write.resource.group == EVENTS_GROUP:
        rules = rules_of(write.resource)  # This group refuses changes that the core group allows.
    return rules.validate_update(new, old)
