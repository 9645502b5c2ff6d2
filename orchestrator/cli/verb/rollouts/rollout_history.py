"""The revisions of a workload: a Deployment keeps them in ReplicaSets, the others in ControllerRevisions."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from orchestrator.apimachinery.selectors import format_selector
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import CommandSession

Object = dict[str, Any]
REVISION_ANNOTATION = "deployment.kubernetes.io/revision"
CHANGE_CAUSE_ANNOTATION = "kubernetes.io/change-cause"
TEMPLATE_HASH_LABEL = "pod-template-hash"
KEPT_ANNOTATIONS = (
    "kubectl.kubernetes.io/last-applied-configuration",
    "deprecated.deployment.rollback.to",
    *(
        f"deployment.kubernetes.io/{name}"
        for name in ("revision", "revision-history", "desired-replicas", "max-replicas")
    ),
)
"""The annotations of a Deployment that a rollback does not take from the ReplicaSet."""


class RolloutRevision(NamedTuple):
    number: int
    cause: str
    template: Object
    annotations: Object | None = None


def list_revisions(session: CommandSession, resource: DiscoveredResource, obj: Object) -> list[RolloutRevision]:
    """The stored revisions, oldest first."""
    kind = "replicasets.apps" if resource.resource == "deployments" else "controllerrevisions.apps"
    labels = format_selector(obj["spec"].get("selector"))
    namespace = session.resolve_namespace(resource, obj)
    owned = [
        entry
        for entry in session.list(session.find_resource(kind), namespace, labels=labels)
        if is_controlled_by(entry, obj)
    ]
    parsed = [
        parse_replica_set(entry) if kind.startswith("replicasets") else parse_controller_revision(entry)
        for entry in owned
    ]
    return sorted((entry for entry in parsed if entry is not None), key=lambda entry: entry.number)


def is_controlled_by(entry: Object, owner: Object) -> bool:
    references = entry["metadata"].get("ownerReferences") or ()
    return any(reference["uid"] == owner["metadata"]["uid"] and reference.get("controller") for reference in references)


def parse_replica_set(entry: Object) -> RolloutRevision | None:
    annotations = entry["metadata"].get("annotations") or {}
    number = annotations.get(REVISION_ANNOTATION, "")
    if not number.isdigit():
        return None
    cause, template = annotations.get(CHANGE_CAUSE_ANNOTATION, ""), strip_hash_label(entry["spec"]["template"])
    others = {
        key: value for key, value in annotations.items() if key not in (*KEPT_ANNOTATIONS, CHANGE_CAUSE_ANNOTATION)
    }
    return RolloutRevision(int(number), cause, template, others or None)


def restore_annotations(deployment: Object, revision: RolloutRevision) -> Object:
    """The annotations of the Deployment after a rollback to ``revision``."""
    current = deployment["metadata"].get("annotations") or {}
    cause = {CHANGE_CAUSE_ANNOTATION: revision.cause} if revision.cause else {}
    return {key: current[key] for key in KEPT_ANNOTATIONS if key in current} | (revision.annotations or {}) | cause


def parse_controller_revision(entry: Object) -> RolloutRevision | None:
    template = dict(((entry.get("data") or {}).get("spec") or {}).get("template") or {})
    template.pop("$patch", None)
    annotations = entry["metadata"].get("annotations") or {}
    return RolloutRevision(entry["revision"], annotations.get(CHANGE_CAUSE_ANNOTATION, ""), template)


def strip_hash_label(template: Object) -> Object:
    metadata = dict(template.get("metadata") or {})
    metadata["labels"] = {
        key: value for key, value in (metadata.get("labels") or {}).items() if key != TEMPLATE_HASH_LABEL
    }
    return {**template, "metadata": metadata}


def are_templates_equal(template: Object, other: Object) -> bool:
    return bool(strip_empty_fields(template) == strip_empty_fields(other))


def strip_empty_fields(value: Any) -> Any:
    """Remove empty fields, so that ``creationTimestamp: null`` equals a missing field."""
    if isinstance(value, dict):
        return {key: strip_empty_fields(item) for key, item in value.items() if item not in (None, {}, [])}
    return [strip_empty_fields(item) for item in value] if isinstance(value, list) else value


def find_revision(history: Sequence[RolloutRevision], number: int, title: str) -> RolloutRevision:
    for entry in history:
        if entry.number == number:
            return entry
    available = ", ".join(str(entry.number) for entry in history) or "none"
    raise CommandError(f"{title} has no revision {number}; it has {available}")


def find_rollback_target(history: Sequence[RolloutRevision], number: int, title: str) -> RolloutRevision:
    """Revision ``number``, or for 0 the one before the current. Raises ``CommandError`` if it does not exist."""
    if number:
        return find_revision(history, number, title)
    if len(history) < 2:
        raise CommandError(f"{title} has no revision before this one")
    return history[-2]
