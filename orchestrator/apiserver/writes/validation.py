"""Validates an object by the rules of its kind."""

from collections.abc import Sequence

from orchestrator.api.custom.catalog import ResourceCatalog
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


def validate_write(write: Write, kinds: ResourceCatalog, earlier_errors: Sequence[FieldError] = ()) -> None:
    """Validate the object by the rules of its kind, and add their warnings to the response. Raises Invalid with all
    errors, of which ``earlier_errors`` are the first."""
    assert write.new is not None
    rules = rules_of(write.plan.validated_resource)
    is_unchanged_bundle = write.resource.kind == "ClusterTrustBundle" and not write.reinvokes
    if is_unchanged_bundle and is_builtin_controller(write.call.identity):
        # The ratcheted rule would load cryptography (12 MB) to check the cluster's own certificate.
        with suspend_ratcheted_rules():
            field_errors = _collect_field_errors(write, write.new, write.old)
    else:
        field_errors = _collect_field_errors(write, write.new, write.old)
        if field_errors and not isinstance(write.resource, CustomResource):
            field_errors = _drop_tolerated_errors(write, kinds, field_errors)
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


def _drop_tolerated_errors(write: Write, kinds: ResourceCatalog, field_errors: list[FieldError]) -> list[FieldError]:
    """Tolerate the violations of ratcheted rules that the stored object has, or that a controller copies from one."""
    assert write.new is not None
    if not _is_kubelet_report(write):
        rules = rules_of(write.plan.validated_resource)
        tolerated_errors = [] if write.old is None else list_tolerated_errors(rules, write.old)
        if is_builtin_controller(write.call.identity):
            tolerated_errors += _list_copied_errors(write, kinds, field_errors)
        if added_errors := subtract_errors(field_errors, tolerated_errors):
            return added_errors
    write.cache_key = None  # The result holds neither for other callers nor for other objects.
    with suspend_ratcheted_rules():
        return _collect_field_errors(write, write.new, write.old)


def _list_copied_errors(write: Write, kinds: ResourceCatalog, field_errors: list[FieldError]) -> list[FieldError]:
    """The errors of a controller's object before admission. The controller has made it from stored objects."""
    assert write.new is not None
    if not write.reinvokes or write.action.verb is None or write.action.apply_to_stored is not None:
        return field_errors
    requested = write.action.verb(write.call, write.old, kinds)
    requested["metadata"]["name"] = write.new["metadata"].get("name", "")
    return _collect_field_errors(write, requested, write.old)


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
