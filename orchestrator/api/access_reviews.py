"""Validation of SubjectAccessReviews, including the local ones and those about the caller."""

from collections.abc import Iterator

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid, required
from orchestrator.apimachinery.selectors import validate_selector_expression

_SPEC = Path("spec")


def validate_access_review(kind: str, review: Object, namespace: str) -> Iterator[FieldError]:
    """``namespace`` is that of a LocalSubjectAccessReview, and otherwise empty."""
    spec = review.get("spec") or {}
    resource, non_resource = spec.get("resourceAttributes"), spec.get("nonResourceAttributes")
    if (resource is None) == (non_resource is None):
        yield invalid(_SPEC, None, "exactly one of nonResourceAttributes or resourceAttributes must be specified")
    if kind != "SelfSubjectAccessReview" and not spec.get("user") and not spec.get("groups"):
        yield invalid(_SPEC.child("user"), "", "at least one of user or group must be specified")
    for key in ("fieldSelector", "labelSelector"):
        if resource and resource.get(key) is not None:
            yield from _validate_selector(resource[key], key)
    if metadata := {
        key: value for key, value in review["metadata"].items() if value and key not in ("managedFields", "namespace")
    }:
        yield invalid("metadata", metadata, "must be empty except for namespace" if namespace else "must be empty")
    if namespace and resource is not None and resource.get("namespace") != namespace:
        yield invalid(
            "spec.resourceAttributes.namespace", resource.get("namespace", ""), "must match metadata.namespace"
        )
    if namespace and non_resource is not None:
        yield invalid(_SPEC.child("nonResourceAttributes"), non_resource, "disallowed on this kind of request")


def _validate_selector(selector: Object, key: str) -> Iterator[FieldError]:
    path, text, requirements = (
        _SPEC.child("resourceAttributes", key),
        selector.get("rawSelector"),
        selector.get("requirements"),
    )
    if text and requirements:
        yield invalid(path.child("rawSelector"), text, "may not specified at the same time as requirements")
    if not text and not requirements:
        yield required(path.child("requirements"), f"when {path} is specified, requirements or rawSelector is required")
    for position, requirement in enumerate(requirements or ()):
        place = path.child("requirements").index(position)
        errors: list[FieldError] = []
        validate_selector_expression(requirement, place, errors)
        if key == "labelSelector":  # A newer client may know more operators.
            yield from (error for error in errors if error.field != str(place.child("operator")))
            continue
        if not requirement.get("key"):
            yield required(place.child("key"), "must be specified")
        yield from (error for error in errors if error.field == str(place.child("values")))
