"""The options of a delete: those of the query, overridden by the ``DeleteOptions`` in the body."""

from typing import Any

from orchestrator.api.codec.type_check import check_and_prune
from orchestrator.api.features.gates import list_default_gates
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote, shorten_quotation
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.go_types import TYPE_META, go_type_name
from orchestrator.client.protocol import Options, Verb

ORPHAN = "orphan"
FOREGROUND = "foregroundDeletion"
FINALIZER_BY_POLICY = {"Orphan": ORPHAN, "Foreground": FOREGROUND, "Background": ""}
"""Propagation policies and the finalizer that stands for each."""
EMPTY_PRECONDITION = '""'
"""Stands for a precondition that is present but empty, which no object meets. In ``Options``, empty means absent."""
UNSAFE_OPTION = "ignoreStoreReadErrorWithClusterBreakingPotential"
MAX_OPTIONS_BYTES = 64 * 1024
"""The maximum size of DeleteOptions as MessagePack. They are checked on the event loop, and have few fields."""


def parse_delete_options(call: Call) -> Options:
    """The options of the query, overridden by those of the body. Raises BadRequest, Invalid."""
    options = call.options
    if len(call.request.body) > MAX_OPTIONS_BYTES:
        raise errors.too_large(f"limit for DeleteOptions is {MAX_OPTIONS_BYTES}")
    body = call.decode_body()
    if body is not None:
        body = validate_delete_options(body)
        if body.get(UNSAFE_OPTION):
            _refuse_unsafe_deletion(call, body)
        options = merge_body_options(options, body)
    if options.propagation_policy and options.propagation_policy not in FINALIZER_BY_POLICY:
        raise _build_unknown_policy_error(options.propagation_policy)
    return options


def _build_unknown_policy_error(policy: str) -> errors.StatusError:
    message = f'Unsupported value: {quote(policy)}: supported values: "Foreground", "Background", "Orphan", "nil"'
    return _build_invalid_options_error("propagationPolicy", "NotSupported", message)


def validate_delete_options(body: Any) -> Object:
    """The body as DeleteOptions. Raises BadRequest for wrong types, Invalid for options that exclude each other."""
    if not isinstance(body, dict):
        detail = f"json: cannot unmarshal {go_type_name(body)} into {TYPE_META}"
        raise errors.bad_request(f"couldn't get version/kind; json parse error: {detail}")
    kind, version = body.get("kind") or "DeleteOptions", body.get("apiVersion") or "v1"
    if kind != "DeleteOptions":
        kind, version = shorten_quotation(str(kind)), shorten_quotation(str(version))
        scheme_text = f'for version "{version}" in scheme "pkg/runtime/scheme.go:111"'
        raise errors.bad_request(f'no kind "{kind}" is registered {scheme_text}')
    result = check_and_prune(body, load_schema().type("", "v1", "DeleteOptions"))
    if result.errors:
        raise errors.bad_request(result.errors[0])
    options: Object = result.obj
    dry_run = options.get("dryRun")
    if dry_run and any(value != "All" for value in dry_run):
        value_text = f"[{' '.join(quote(value) for value in dry_run)}]"
        raise _build_invalid_options_error(
            "dryRun", "NotSupported", f'Unsupported value: {value_text}: supported values: "All"'
        )
    if options.get("propagationPolicy") == "":
        raise _build_unknown_policy_error("")
    if options.get("orphanDependents") is not None and options.get("propagationPolicy"):
        value_text = quote(options["propagationPolicy"])
        message = f"Invalid value: {value_text}: orphanDependents and deletionPropagation cannot be both set"
        raise _build_invalid_options_error("propagationPolicy", "Invalid", message)
    return options


def _refuse_unsafe_deletion(call: Call, body: Object) -> None:
    """The option is only for objects that cannot be decrypted or decoded, and the store has no such objects."""
    if "AllowUnsafeMalformedObjectDeletion" not in (call.resource.gates or list_default_gates()):
        return
    for field in ("propagationPolicy", "orphanDependents", "gracePeriodSeconds", "preconditions"):
        if body.get(field) is not None:
            message = f"Invalid value: true: cannot be set together with .{field}"
            raise _build_invalid_options_error(UNSAFE_OPTION, "Invalid", message)
    if call.verb is Verb.DELETECOLLECTION:
        message = "Invalid value: true: is not allowed with DELETECOLLECTION, try again after removing the option"
        raise _build_invalid_options_error(UNSAFE_OPTION, "Invalid", message)
    reason = "unsafe deletion is not allowed because the object is decodable from storage"
    raise errors.conflict(call.resource.group, call.resource.plural, call.name, reason)


def _build_invalid_options_error(field: str, reason: str, message: str) -> errors.StatusError:
    cause = {"reason": f"FieldValue{reason}", "message": message, "field": field}
    details = {"group": "meta.k8s.io", "kind": "DeleteOptions", "causes": [cause]}
    return errors.status(422, "Invalid", f'DeleteOptions.meta.k8s.io "" is invalid: {field}: {message}', details)


def merge_body_options(options: Options, body: Object) -> Options:
    changes: Object = {}
    if body.get("gracePeriodSeconds") is not None:
        changes["grace_period_seconds"] = body["gracePeriodSeconds"]
    if body.get("propagationPolicy"):
        changes["propagation_policy"] = body["propagationPolicy"]
    elif body.get("orphanDependents") is not None:
        changes["propagation_policy"] = "Orphan" if body["orphanDependents"] else "Background"
    if body.get("dryRun"):
        changes["dry_run"] = True
    preconditions = body.get("preconditions") or {}
    for name, field in (("uid", "precondition_uid"), ("resourceVersion", "precondition_resource_version")):
        if preconditions.get(name) is not None:
            changes[field] = preconditions[name] or EMPTY_PRECONDITION
    query_values = {field: getattr(options, field) for field in options.__struct_fields__}
    return Options(**(query_values | changes))
