"""Validates what a CustomResourceDefinition says besides its schemas: conversion, columns, approval ... Pure.

The paths are those of Kubernetes' messages, which name some fields as its internal type does.
"""

import base64
import binascii
from collections.abc import Iterator, Mapping
from typing import NamedTuple
from urllib.parse import urlsplit

from orchestrator.api.groups.admissionregistration import validate_client_config
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    duplicate,
    enumerate_repeats,
    forbidden,
    invalid,
    not_supported,
    required,
    too_many,
)
from orchestrator.apimachinery.names import check_dns_1035_label
from orchestrator.apimachinery.quoting import quote

REVIEW_VERSIONS = ("v1", "v1beta1")
"""The versions of ``ConversionReview``."""
COLUMN_TYPES = ("boolean", "date", "integer", "number", "string")
COLUMN_FORMATS = ("byte", "date", "date-time", "double", "float", "int32", "int64", "password")
MAX_SELECTABLE_FIELDS = 8
MAX_WARNING_CHARACTERS = 256
APPROVED = "api-approved.kubernetes.io"
"""The annotation by which definitions in the groups of Kubernetes' community are approved."""
_SELECTABLE = ("string", "boolean", "integer")


def validate_conversion(conversion: Object, path: Path) -> Iterator[FieldError]:
    """The errors in ``spec.conversion``, except in its certificates, which ``validate_ca_bundle`` validates."""
    strategy, webhook = conversion.get("strategy") or "", conversion.get("webhook") or {}
    client, versions = webhook.get("clientConfig"), webhook.get("conversionReviewVersions") or []
    client_path, versions_path = path.child("webhookClientConfig"), path.child("conversionReviewVersions")
    if not strategy:
        yield required(path.child("strategy"))
    elif strategy not in ("None", "Webhook"):
        yield not_supported(path.child("strategy"), strategy, ("None", "Webhook"))
    if strategy == "Webhook":
        if client is None:
            yield required(client_path, "required when strategy is set to Webhook")
        else:
            yield from validate_client_config(client, client_path)
        yield from _validate_review_versions(versions, versions_path)
        return
    text = "should not be set when strategy is not set to Webhook"
    if client is not None:
        yield forbidden(client_path, text)
    if versions:
        yield forbidden(versions_path, text)


def _validate_review_versions(versions: list[str], path: Path) -> Iterator[FieldError]:
    if not versions:
        yield required(path)
        return
    for position, version, is_repeat in enumerate_repeats(versions):
        if is_repeat:
            yield invalid(path.index(position), version, "duplicate version")
        else:
            yield from (invalid(path.index(position), version, text) for text in check_dns_1035_label(version))
    if not set(versions) & set(REVIEW_VERSIONS):
        yield invalid(path, versions, f"must include at least one of {', '.join(REVIEW_VERSIONS)}")


def validate_ca_bundle(conversion: Object, path: Path) -> Iterator[FieldError]:
    """The errors in the ``caBundle`` of the conversion webhook."""
    bundle = ((conversion.get("webhook") or {}).get("clientConfig") or {}).get("caBundle")
    if bundle and not _has_certificate(bundle):
        text = "unable to load root certificates: unable to parse bytes as PEM block"
        yield invalid(path.child("webhookClientConfig", "caBundle"), bundle, text)


def _has_certificate(bundle: str) -> bool:
    try:
        text = base64.b64decode(bundle).decode("ascii", "replace")
        _, start, rest = text.partition("-----BEGIN CERTIFICATE-----")
        body, end, _ = rest.partition("-----END CERTIFICATE-----")
        return bool(start and end and base64.b64decode("".join(body.split()), validate=True))
    except binascii.Error:
        return False


def validate_definition_version(version: Object, path: Path) -> Iterator[FieldError]:
    """The errors in an entry of ``spec.versions``, except in its name and schema."""
    warning = version.get("deprecationWarning")
    if warning is not None:
        yield from (
            invalid(path.child("deprecationWarning"), warning, text) for text in _check_deprecation_warning(version)
        )
    yield from _validate_scale_paths((version.get("subresources") or {}).get("scale"), path.child("subresources"))
    for position, column in enumerate(version.get("additionalPrinterColumns") or ()):
        yield from _validate_printer_column(column, path.child("additionalPrinterColumns").index(position))
    yield from _validate_selectable_fields(version, path.child("selectableFields"))


def _check_deprecation_warning(version: Object) -> Iterator[str]:
    warning = version["deprecationWarning"]
    if not version.get("deprecated"):
        yield "can only be set for deprecated versions"
        return
    if len(warning.encode()) > MAX_WARNING_CHARACTERS:
        yield f"must be <= {MAX_WARNING_CHARACTERS} characters long"
    if not warning:
        yield "must not be an empty string"
    place = next((place for place, character in enumerate(warning) if not character.isprintable()), None)
    if place is not None:
        text = "must only contain printable UTF-8 characters; non-printable character found at index"
        yield f"{text} {len(warning[:place].encode())}"


def _validate_scale_paths(scale: Object | None, path: Path) -> Iterator[FieldError]:
    if scale is None:
        return
    for name, prefix in (("specReplicasPath", ".spec."), ("statusReplicasPath", ".status.")):
        place, json_path = path.child(f"scale.{name}"), scale.get(name) or ""
        if not json_path:
            yield required(place)
        elif not json_path.startswith("."):
            yield invalid(place, json_path, "must be a simple json path starting with .")
        elif not json_path.startswith(prefix):
            yield invalid(place, json_path, f"should be a json path under {prefix[:-1]}")
    place, json_path = path.child("scale.labelSelectorPath"), scale.get("labelSelectorPath") or ""
    if json_path and not json_path.startswith("."):
        yield invalid(place, json_path, "must be a simple json path starting with .")
    elif json_path and not json_path.startswith((".spec.", ".status.")):
        yield invalid(place, json_path, "should be a json path under either .spec or .status")


def _validate_printer_column(column: Object, path: Path) -> Iterator[FieldError]:
    if not column.get("name"):
        yield required(path.child("name"))
    kind, place = column.get("type") or "", path.child("type")
    text = f"must be one of {','.join(COLUMN_TYPES)}"
    if not kind:
        yield required(place, text)
    elif kind not in COLUMN_TYPES:
        yield invalid(place, kind, text)
    column_format = column.get("format") or ""
    if column_format and column_format not in COLUMN_FORMATS:
        yield invalid(path.child("format"), column_format, f"must be one of {','.join(COLUMN_FORMATS)}")
    json_path = column.get("jsonPath") or ""
    if not json_path:
        yield required(path.child("JSONPath"))
    elif not json_path.startswith("."):
        yield invalid(path.child("JSONPath"), json_path, "must be a simple json path starting with .")


def _validate_selectable_fields(version: Object, path: Path) -> Iterator[FieldError]:
    schema, seen = (version.get("schema") or {}).get("openAPIV3Schema") or {}, set()
    for position, field in enumerate(version.get("selectableFields") or ()):
        place, json_path = path.index(position).child("jsonPath"), field.get("jsonPath") or ""
        if not json_path:
            yield required(place)
            continue
        steps = json_path.removeprefix(".").split(".")
        field_schema, missing = _resolve_field_schema(schema, steps)
        if missing:
            yield invalid(place, json_path, f"is an invalid path: does not refer to a valid field: {missing}")
            continue
        if steps[0] == "metadata":
            yield invalid(place, json_path, "must not point to fields in metadata")
        if field_schema.get("type") not in _SELECTABLE:
            text = "must point to a field of type string, boolean or integer. "
            yield invalid(place, json_path, f"{text}Enum string fields and strings with formats are allowed.")
        if json_path in seen:
            yield duplicate(place, json_path)
        seen.add(json_path)
    if len(seen) > MAX_SELECTABLE_FIELDS:
        yield too_many(path, len(seen), MAX_SELECTABLE_FIELDS)


def _resolve_field_schema(schema: Object, steps: list[str]) -> tuple[Object, str]:
    """The schema of the field at the path, and the path up to the first field that is not declared."""
    for position, step in enumerate(steps):
        if position == 0 and step in ("metadata", "apiVersion", "kind"):
            return {"type": "string"}, ""
        child_schema = (schema.get("properties") or {}).get(step)
        if child_schema is None:
            return {}, ".".join(steps[: position + 1])
        schema = child_schema
    return schema, ""


class ApiApproval(NamedTuple):
    """The approval state of a definition in a Kubernetes community group, read from its approval annotation."""

    approved: bool
    reason: str
    """The reason of the condition ``KubernetesAPIApprovalPolicyConformant``."""
    message: str


def is_protected_group(group: str) -> bool:
    """Whether the definitions of the group need an approval."""
    return f".{group}".endswith((".k8s.io", ".kubernetes.io"))


def read_approval(annotations: Mapping[str, str]) -> ApiApproval:
    annotation = annotations.get(APPROVED) or ""
    start = f"protected groups must have approval annotation {quote(APPROVED)}"
    source = "see https://github.com/kubernetes/enhancements/pull/1111"
    if not annotation:
        return ApiApproval(False, "MissingAnnotation", f"{start}, {source}")
    if annotation.startswith("unapproved"):
        return ApiApproval(False, "UnapprovedAnnotation", f"not approved: {quote(annotation)}")
    parts = urlsplit(annotation)
    if parts.scheme and parts.netloc:
        return ApiApproval(True, "ApprovedAnnotation", f"approved in {annotation}")
    message = f'{start} with either a URL or a reason starting with "unapproved", {source}'
    return ApiApproval(False, "InvalidAnnotation", message)


def validate_approval(new: Object, old: Object | None) -> Iterator[FieldError]:
    """Validates the approval annotation. An update may keep the old approval state, even an invalid one."""
    if not is_protected_group((new.get("spec") or {}).get("group") or ""):
        return
    annotations = new["metadata"].get("annotations") or {}
    approval = read_approval(annotations)
    if old is not None and read_approval(old["metadata"].get("annotations") or {}).reason == approval.reason:
        return
    path = Path("metadata").child("annotations").key(APPROVED)
    if approval.reason == "MissingAnnotation":
        yield required(path, approval.message)
    elif approval.reason == "InvalidAnnotation":
        yield invalid(path, annotations[APPROVED], approval.message)
