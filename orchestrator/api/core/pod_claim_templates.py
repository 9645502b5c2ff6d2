"""Validation of the templates from which claims are made for pods: in ephemeral volumes and in StatefulSets."""

from __future__ import annotations

from orchestrator.api.core.claim_validation import check_claim_spec
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid

_ALLOWED_METADATA = ("labels", "annotations")
_NOT_A_CLAIM = "must be 'PersistentVolumeClaim' when referencing the default apiGroup"


def check_claim_template(template: Object, path: Path) -> list[FieldError]:
    """Validates the template's spec. Unlike a claim, a template keeps a data source of an unusable kind."""
    spec, place = template.get("spec") or {}, path.child("spec")
    errors = check_claim_spec(spec, place)
    for key in ("dataSource", "dataSourceRef"):
        source = spec.get(key)
        if source and not source.get("apiGroup") and source.get("kind") != "PersistentVolumeClaim":
            errors.append(invalid(place.child(key), source.get("kind") or "", _NOT_A_CLAIM))
    return errors


def check_ephemeral_template(template: Object, path: Path) -> list[FieldError]:
    """The claim gets its name, namespace and owner from the pod, so only labels and annotations may be set."""
    refused = [key for key, value in (template.get("metadata") or {}).items() if value and key not in _ALLOWED_METADATA]
    errors = [forbidden(path.child("metadata", key), "cannot be set") for key in refused]
    return errors + check_claim_template(template, path)
