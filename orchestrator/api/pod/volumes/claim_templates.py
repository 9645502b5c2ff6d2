"""Validation of the templates from which claims are made for pods: in ephemeral volumes and in StatefulSets."""

from orchestrator.api.groups.core.claim_validation import validate_claim_spec, validate_data_sources
from orchestrator.api.ratcheting import ratchet
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden
from orchestrator.apimachinery.meta import validate_annotations, validate_labels

_ALLOWED_METADATA = ("labels", "annotations")


def check_claim_template(template: Object, path: Path) -> list[FieldError]:
    """Validates the template's spec. Unlike a claim, a template keeps a data source of an unusable kind."""
    spec, place = template.get("spec") or {}, path.child("spec")
    return validate_claim_spec(spec, place) + validate_data_sources(spec, place)


def check_ephemeral_template(template: Object, path: Path) -> list[FieldError]:
    """Validates the claim template of an ephemeral volume.

    The claim gets its name, namespace and owner from the pod, so only labels and annotations may be set.
    """
    forbidden_keys = [
        key for key, value in (template.get("metadata") or {}).items() if value and key not in _ALLOWED_METADATA
    ]
    errors = [forbidden(path.child("metadata", key), "cannot be set") for key in forbidden_keys]
    metadata = template.get("metadata") or {}
    errors += ratchet(validate_annotations(metadata.get("annotations") or {}, path.child("metadata", "annotations")))
    errors += ratchet(validate_labels(metadata.get("labels") or {}, path.child("metadata", "labels")))
    return errors + check_claim_template(template, path)
