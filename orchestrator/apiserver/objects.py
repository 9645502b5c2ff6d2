"""Decoding of request bodies into objects: types, unknown fields, defaults, names."""

from typing import Any

from orchestrator.api.codec.type_check import check_and_prune
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.rules import Rules, find_rules
from orchestrator.api.schema import Resource, Type
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.limits import is_decimal
from orchestrator.apimachinery.quoting import quote, shorten_quotation
from orchestrator.apiserver.call import Call
from orchestrator.client.protocol import PatchType, Verb

SYSTEM_METADATA = ("selfLink", "deletionTimestamp", "deletionGracePeriodSeconds", "uid", "creationTimestamp")
"""Metadata that the server sets; values in a new object are ignored."""

_OF_METADATA = 'unknown field "metadata.'

STRICT = "Strict"
IGNORE = "Ignore"


def rules_of(resource: Resource) -> Rules:
    if isinstance(resource, CustomResource):
        return resource.rules
    return find_rules(resource.group, resource.kind, resource.gates, resource.minor)


def get_schema_type(kinds: ResourceCatalog, resource: Resource) -> Type:
    if isinstance(resource, CustomResource):
        return resource.type
    return kinds.type(resource.group, resource.version, resource.kind)


def decode_object(kinds: ResourceCatalog, call: Call, body: Any) -> Object:
    """The body as an object of the resource's kind: right types, unknown fields dropped, defaults set."""
    if not isinstance(body, dict):
        raise errors.bad_request("the body of the request is not an object")
    resource = call.resource
    check_kind(kinds, resource.api_version, resource.kind, body)
    obj = validate_body_types(kinds, call, body, resource)
    obj["apiVersion"], obj["kind"] = resource.api_version, resource.kind
    obj.setdefault("metadata", {})
    rules_of(resource).default(obj)
    return obj


def decode_typed_body(kinds: ResourceCatalog, call: Call, kind: tuple[str, str, str]) -> Object:
    """The body of a subresource or review: an object of ``kind`` (group, version, kind). Raises BadRequest."""
    body = call.decode_body()
    group, version, name = kind
    if body is None:
        body = {}
    if not isinstance(body, dict):
        raise errors.bad_request(f"expected an object of kind {name}, found none")
    api_version = f"{group}/{version}" if group else version
    check_kind(kinds, api_version, name, body)
    result = check_and_prune(body, kinds.type(*kind))
    title = f"{name} in version {quote(version)} cannot be handled as a {name}"
    if result.errors:
        raise errors.bad_request(f"{title}: {result.errors[0]}")
    report_unknown_fields(call, list_strict_decoding_errors(call, result.unknown), title)
    obj: Object = result.obj
    check_body_namespace(call, obj.get("metadata") or {})
    return obj | {"apiVersion": api_version, "kind": name}  # A client may leave them out, but webhooks need them.


def check_kind(kinds: ResourceCatalog, api_version: str, kind: str, body: Object) -> None:
    """Checks that the body names the expected apiVersion and kind, or none. Raises BadRequest otherwise."""
    found_version, found_kind = body.get("apiVersion") or api_version, body.get("kind") or kind
    if (found_version, found_kind) == (api_version, kind):
        return
    if not isinstance(found_version, str) or not isinstance(found_kind, str):
        raise errors.bad_request("apiVersion and kind of the body are no strings")
    if not kinds.has_type(*found_version.rpartition("/")[::2], found_kind):
        found_version, found_kind = shorten_quotation(found_version), shorten_quotation(found_kind)
    group, _, version = found_version.rpartition("/")
    title = f"{found_kind} in version {quote(version)} cannot be handled as a {kind}"
    if not kinds.has_type(group, version, found_kind):
        scheme_text = f'for version {quote(found_version)} in scheme "pkg/runtime/scheme.go:111"'
        raise errors.bad_request(f"{title}: no kind {quote(found_kind)} is registered {scheme_text}")
    if found_kind == kind:
        raise errors.bad_request(
            f"the API version in the data ({found_version}) does not match the expected API version ({api_version})"
        )
    package = api_version.rpartition("/")[0].partition(".")[0] or "core"
    raise errors.bad_request(f"{title}: converting ({version}.{found_kind}) to ({package}.{kind}): unknown conversion")


def validate_body_types(kinds: ResourceCatalog, call: Call, body: Object, resource: Resource) -> Object:
    """Check the types of the body and treat unknown fields as ``fieldValidation`` says. Raises BadRequest."""
    result = check_and_prune(body, get_schema_type(kinds, resource))
    title = f'{resource.kind} in version "{resource.version}" cannot be handled as a {resource.kind}'
    if result.errors:
        raise errors.bad_request(f"{title}: {result.errors[0]}")
    report_unknown_fields(call, list_strict_decoding_errors(call, result.unknown), title)
    obj: Object = result.obj
    return obj


def sort_unknown_field_errors(resource: Resource, unknown: list[str]) -> list[str]:
    """The unknown-field errors in upstream's order. For custom resources, errors in the metadata come first, and the
    others are sorted."""
    if not isinstance(resource, CustomResource):
        return unknown
    return sorted(unknown, key=lambda error: "" if error.startswith(_OF_METADATA) else error)


def list_strict_decoding_errors(call: Call, unknown: list[str]) -> list[str]:
    """The duplicate and unknown fields of a body, in the order in which upstream's decoder lists them."""
    duplicates = call.request.problems
    if not duplicates or not unknown or isinstance(call.resource, CustomResource):
        return [*duplicates, *sort_unknown_field_errors(call.resource, unknown)]
    # The decoder skips the values of unknown fields, with their duplicates.
    skipped = tuple(error.removeprefix("unknown")[:-1] + end for error in unknown for end in '".[')
    field_errors = [
        *(error for error in duplicates if not error.removeprefix("duplicate").startswith(skipped)),
        *unknown,
    ]
    places = {error: place for place, error in enumerate(call.request.order)}
    return sorted(field_errors, key=lambda error: places.get(error, -1 if error.startswith("yaml") else len(places)))


def report_unknown_fields(call: Call, unknown: list[str], title: str) -> None:
    if not unknown or call.options.field_validation == IGNORE:
        return
    if call.options.field_validation == STRICT:
        raise errors.bad_request(f"{title}: strict decoding error: {', '.join(unknown)}")
    call.warnings.extend(unknown)


def check_body_namespace(call: Call, metadata: Object) -> None:
    """Raises BadRequest if the body names another namespace than the path, which would mislead admission."""
    if call.resource.namespaced and (metadata.get("namespace") or call.namespace) != call.namespace:
        raise errors.bad_request(
            "the namespace of the provided object does not match the namespace sent on the request"
        )


def set_name_from_path(call: Call, metadata: Object) -> None:
    """Set namespace and name from the path. Raises BadRequest if the body names others; a namespace that the kind does
    not have is dropped."""
    if call.resource.namespaced:
        check_body_namespace(call, metadata)
        metadata["namespace"] = call.namespace
    else:
        metadata.pop("namespace", None)
    if call.name:
        name_required = call.verb is Verb.UPDATE or call.request.patch_type not in (None, PatchType.APPLY)
        resolved = metadata.get("name") or ("" if name_required else call.name)
        if not resolved:
            raise missing_name_error(call)
        if resolved != call.name:
            raise errors.bad_request(
                f"the name of the object ({resolved}) does not match the name on the URL ({call.name})"
            )
        metadata["name"] = resolved


def missing_name_error(call: Call) -> errors.StatusError:
    """The error for a body that has to repeat the name of the path."""
    return errors.bad_request(
        f"the name of the object ({call.name} based on URL) was undeterminable: name must be provided"
    )


def extract_indexed_fields(resource: Resource, obj: Object) -> dict[str, str]:
    """The fields that the store indexes for this kind."""
    kind_rules = rules_of(resource)
    if not kind_rules.indexed_fields:
        return {}
    fields = kind_rules.fields(obj)
    return {name: fields[name] for name in kind_rules.indexed_fields if fields.get(name)}


def parse_resource_version(metadata: Object) -> int:
    """The resourceVersion of a body, 0 for none. Raises BadRequest if it is not a number."""
    text = metadata.get("resourceVersion") or ""
    if not text or text == "0":
        return 0
    if not is_decimal(text):
        raise errors.bad_request(f"strconv.ParseUint: parsing {quote(shorten_quotation(text))}: invalid syntax")
    return int(text)
