"""Validates an object by the rules of its kind."""

from __future__ import annotations

from collections.abc import Sequence

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.ratcheting import list_tolerated_errors, subtract_errors, suspend_ratcheted_rules
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError
from orchestrator.apiserver.authorization.authorizer import NODES
from orchestrator.apiserver.authorization.components import is_builtin_controller
from orchestrator.apiserver.objects import rules_of
from orchestrator.apiserver.registry.ephemeral import validate_ephemeral
from orchestrator.apiserver.registry.resize import validate_resize
from orchestrator.apiserver.writes.write import Write

EVENTS_GROUP = "events.k8s.io"


def validate_write(write: Write, earlier_errors: Sequence[FieldError] = ()) -> None:
    """Validate the object by the rules of its kind, and add their warnings to the response. Raises Invalid with all
    errors, of which ``earlier_errors`` are the first."""
    assert write.new is not None
    rules = rules_of(write.plan.validated_resource)
    if write.old is None and write.cache_key is None and is_builtin_controller(write.call.identity):
        # Ratcheted rules do not apply to controllers. For the trust bundle, they would load cryptography (12 MB).
        with suspend_ratcheted_rules():
            field_errors = _collect_field_errors(write, write.new, None)
    else:
        field_errors = _collect_field_errors(write, write.new, write.old)
        if field_errors and not isinstance(write.resource, CustomResource):
            field_errors = _drop_tolerated_errors(write, write.new, field_errors)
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


def _drop_tolerated_errors(write: Write, new: Object, field_errors: list[FieldError]) -> list[FieldError]:
    """Tolerate the violations of ratcheted rules that the stored object has, or that a controller copies from one."""
    if not is_builtin_controller(write.call.identity) and not _is_kubelet_report(write):
        if write.old is None:
            return field_errors
        tolerated_errors = list_tolerated_errors(rules_of(write.plan.validated_resource), write.old)
        if added_errors := subtract_errors(field_errors, tolerated_errors):
            return added_errors
    write.cache_key = None  # The result holds neither for other callers nor for other objects.
    with suspend_ratcheted_rules():
        return _collect_field_errors(write, new, write.old)


def _is_kubelet_report(write: Write) -> bool:
    """A kubelet, which may be of an earlier release, must be able to report what happened to its pods."""
    return write.call.subresource == "status" and write.resource.kind == "Pod" and NODES in write.call.identity.groups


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
