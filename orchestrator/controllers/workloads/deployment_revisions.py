"""The revision history of a Deployment, stored in its ReplicaSets: hashes, annotations and rollbacks. Pure."""

import hashlib
import re
from collections.abc import Iterable, Mapping, Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.view import View

HASH_LABEL = "pod-template-hash"
REVISION = "deployment.kubernetes.io/revision"
REVISION_HISTORY = "deployment.kubernetes.io/revision-history"
DESIRED = "deployment.kubernetes.io/desired-replicas"
MAXIMUM = "deployment.kubernetes.io/max-replicas"
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
ROLLBACK_TO = "deprecated.deployment.rollback.to"
_UNCOPIED_ANNOTATIONS = frozenset((REVISION, REVISION_HISTORY, DESIRED, MAXIMUM, LAST_APPLIED, ROLLBACK_TO))
"""Annotations that are not copied from the Deployment to its ReplicaSets."""
ROLLED_BACK = "DeploymentRollback"
"""The reason of the Event about a successful rollback."""
MAX_HISTORY_CHARACTERS = 2000
MAX_FNV_BYTES = 128 * 1024
"""A longer template is first reduced to a digest, because FNV in Python takes 0.15 s for each MB. Existing revisions
are found by their templates, so their names do not depend on this limit."""
_SAFE_CHARACTERS = "bcdfghjklmnpqrstvwxz2456789"
"""Characters that cannot form words, as in apimachinery's ``rand`` package."""
_encode_canonical = msgspec.json.Encoder(order="deterministic").encode


def fnv32a(data: bytes, value: int = 0x811C9DC5) -> int:
    for byte in data:
        value = ((value ^ byte) * 0x01000193) & 0xFFFFFFFF
    return value


def template_hash(template: Object, collisions: int) -> str:
    """The name suffix of the template's ReplicaSet: the same for equal templates with equal ``collisions``."""
    text = _encode_canonical(template)
    value = fnv32a(text if len(text) <= MAX_FNV_BYTES else hashlib.sha256(text).digest())
    if collisions:
        value = fnv32a(collisions.to_bytes(4, "little"), value)
    return "".join(_SAFE_CHARACTERS[ord(digit) % len(_SAFE_CHARACTERS)] for digit in str(value))


def strip_hash_label(template: Object) -> Object:
    """The template without the label ``pod-template-hash``."""
    metadata = template.get("metadata") or {}
    labels = metadata.get("labels") or {}
    if HASH_LABEL not in labels:
        return template
    other_labels = {name: value for name, value in labels.items() if name != HASH_LABEL}
    metadata = {name: value for name, value in metadata.items() if name != "labels"}
    return {**template, "metadata": {**metadata, "labels": other_labels} if other_labels else metadata}


def is_same_template(first: Object, second: Object) -> bool:
    return _normalize_template(strip_hash_label(first)) == _normalize_template(strip_hash_label(second))


def _normalize_template(template: Object) -> Object:
    metadata = {name: value for name, value in (template.get("metadata") or {}).items() if value}
    return {"metadata": metadata, "spec": template.get("spec") or {}}


def revision_of(view: View) -> int:
    try:
        return int(view.annotations.get(REVISION, "0"))
    except ValueError:
        return 0


def newest_revision(replicasets: Iterable[View]) -> int:
    return max((revision_of(view) for view in replicasets), default=0)


def sort_by_age(replicasets: Iterable[View]) -> list[View]:
    """Oldest first, then by name."""
    return sorted(replicasets, key=lambda view: (view.meta.creationTimestamp or "", view.name))


def find_new_replicaset(deployment: View, replicasets: Sequence[View]) -> View | None:
    """The ReplicaSet with the Deployment's template; of several the oldest, as kube-controller-manager chooses."""
    template = deployment.spec.get("template") or {}
    for view in sort_by_age(replicasets):
        if is_same_template(view.spec.get("template") or {}, template):
            return view
    return None


def build_annotations(deployment: View, current: Mapping[str, str], revision: int, *, exists: bool) -> dict[str, str]:
    """The annotations of the new ReplicaSet: the Deployment's own, its revision, and its former revisions."""
    annotations = dict(current)
    annotations.update(
        {name: value for name, value in deployment.annotations.items() if name not in _UNCOPIED_ANNOTATIONS}
    )
    previous = current.get(REVISION, "")
    if revision > (int(previous) if previous.isdigit() else 0):
        annotations[REVISION] = str(revision)
        if exists and previous:
            annotations[REVISION_HISTORY] = _append_to_history(current.get(REVISION_HISTORY, ""), previous)
    return annotations


def _append_to_history(history: str, revision: str) -> str:
    entries = [entry for entry in history.split(",") if entry]
    entries.append(revision)
    while len(",".join(entries)) > MAX_HISTORY_CHARACTERS:
        del entries[0]
    return ",".join(entries)


class Rollback(msgspec.Struct, frozen=True):
    """The Deployment's next annotations and template, and the Event that explains them."""

    annotations: dict[str, str]
    template: Object
    reason: str
    message: str


def plan_rollback(deployment: View, replicasets: Sequence[View]) -> Rollback | None:
    """The rollback that the deprecated annotation requests, if any. The revision 0 stands for the previous revision."""
    requested = deployment.annotations.get(ROLLBACK_TO)
    if requested is None:
        return None
    if not re.fullmatch(r"[+-]?[0-9]{1,18}", requested) or deployment.spec.get("paused") or deployment.deleting:
        return None
    annotations = {name: value for name, value in deployment.annotations.items() if name != ROLLBACK_TO}
    template = deployment.spec.get("template") or {}
    new = find_new_replicaset(deployment, replicasets)
    old = [view for view in replicasets if view is not new]
    number = int(requested) or newest_revision(old)
    if number == max(newest_revision(old) + 1, revision_of(new) if new else 0):
        text = f'The rollback revision contains the same template as current deployment "{deployment.name}"'
        return Rollback(annotations, template, "DeploymentRollbackTemplateUnchanged", text)
    target = next((view for view in old if number and revision_of(view) == number), None)
    if target is None:
        text = "Unable to find the revision to rollback to." if number else "Unable to find last revision."
        return Rollback(annotations, template, "DeploymentRollbackRevisionNotFound", text)
    annotations = {name: value for name, value in annotations.items() if name in _UNCOPIED_ANNOTATIONS}
    annotations |= {name: value for name, value in target.annotations.items() if name not in _UNCOPIED_ANNOTATIONS}
    text = f'Rolled back deployment "{deployment.name}" to revision {number}'
    return Rollback(annotations, strip_hash_label(target.spec["template"]), ROLLED_BACK, text)
