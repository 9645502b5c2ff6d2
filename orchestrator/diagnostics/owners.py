"""Adapts the advice about a pod to the workload that owns the pod, and to that workload's current template."""

from collections.abc import Sequence

from msgspec.structs import replace

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import controller_of
from orchestrator.client.kinds import (
    CRONJOBS,
    DAEMONSETS,
    DEPLOYMENTS,
    JOBS,
    PODS,
    REPLICASETS,
    REPLICATIONCONTROLLERS,
    STATEFULSETS,
    Kind,
)
from orchestrator.controllers.workloads.controller_revisions import HASH_LABEL
from orchestrator.controllers.workloads.daemonset_pod import GENERATION_ANNOTATION, GENERATION_LABEL
from orchestrator.diagnostics.search import RootCause, Search, get_object
from orchestrator.diagnostics.text import format_namespace_flag, get_labels, is_condition_true, object_title

OWNER_KINDS = {
    kind.kind: kind
    for kind in (CRONJOBS, DAEMONSETS, DEPLOYMENTS, JOBS, REPLICASETS, REPLICATIONCONTROLLERS, STATEFULSETS)
}
SPEC_ADVICE = ("Correct ", "Raise the limit", "Let the program", "Remove the field", "Choose another hostPort")
"""The beginnings of the advice that asks for a change of the pod's spec."""
Owned = tuple[Kind, Object]


def adapt_advice(kind: Kind, obj: Object, cause: RootCause) -> Search[RootCause]:
    """Adapt the advice of ``cause``, which explains ``obj``, if the cause lies in a pod or a Job that has an owner."""
    title = object_title(kind, obj)
    namespace = obj["metadata"].get("namespace") or obj["metadata"]["name"]
    culprit_kind, _, name = (cause.path or (title,))[-1].partition("/")
    if culprit_kind not in ("pod", "job") or not cause.is_known:
        return cause
    kind = PODS if culprit_kind == "pod" else JOBS
    culprit = obj if title == f"{culprit_kind}/{name}" else (yield from get_object(kind, name, namespace))
    if culprit is None or culprit["metadata"].get("deletionTimestamp"):
        return cause
    lineage = yield from _list_lineage(kind, culprit)
    if len(lineage) == 1:
        return cause
    if _is_outdated(lineage[-2][1], *lineage[-1]):
        return replace(cause, next=_advise_on_newer_template(title, lineage) or cause.next)
    if kind == JOBS:
        has_failed = is_condition_true(culprit, "Failed")
        return replace(cause, next=f"Correct the template of {object_title(*lineage[-1])}.") if has_failed else cause
    if cause.next.startswith(SPEC_ADVICE) and cause.next.endswith("."):
        return replace(cause, next=f"{cause.next} {_locate_template(title, lineage)}".rstrip())
    return cause


def _list_lineage(kind: Kind, obj: Object) -> Search[list[Owned]]:
    """The object, its controller, and the controller of that, as far as they are workloads that can be read."""
    lineage = [(kind, obj)]
    for _ in range(2):
        meta = lineage[-1][1]["metadata"]
        reference = controller_of(meta)
        if reference is None or reference["kind"] not in OWNER_KINDS:
            break
        owner = yield from get_object(OWNER_KINDS[reference["kind"]], reference["name"], meta["namespace"])
        if owner is None or owner["metadata"]["uid"] != reference["uid"]:
            break
        lineage.append((OWNER_KINDS[reference["kind"]], owner))
    return lineage


def _is_outdated(dependent: Object, kind: Kind, owner: Object) -> bool:
    """Whether ``owner`` would now replace ``dependent`` by an object with another pod spec."""
    spec, labels = owner["spec"], get_labels(dependent)
    if kind in (CRONJOBS, DEPLOYMENTS):
        template = (spec["jobTemplate"]["spec"] if kind == CRONJOBS else spec)["template"]
        return bool((dependent["spec"].get("template") or template)["spec"] != template["spec"])
    if kind == STATEFULSETS:
        partition = ((spec.get("updateStrategy") or {}).get("rollingUpdate") or {}).get("partition", 0)
        ordinal = dependent["metadata"]["name"].rpartition("-")[2]
        is_updatable = ordinal.isdecimal() and int(ordinal) - (spec.get("ordinals") or {}).get("start", 0) >= partition
        return is_updatable and labels.get(HASH_LABEL) != (owner.get("status") or {}).get("updateRevision")
    if kind == DAEMONSETS:
        generation = (owner["metadata"].get("annotations") or {}).get(GENERATION_ANNOTATION)
        return labels.get(GENERATION_LABEL, generation) != generation
    if kind == JOBS or "containers" not in dependent["spec"]:
        return False
    current = {container["name"]: container for container in spec["template"]["spec"]["containers"]}
    return any(
        current.get(container["name"], container).get(field) != container.get(field)
        for container in dependent["spec"]["containers"]
        for field in ("image", "command", "args")
    )


def _advise_on_newer_template(asked: str, lineage: Sequence[Owned]) -> str:
    """The advice for an outdated pod or Job; "" if the diagnosis of the owner's rollout has given it."""
    (dependent_kind, dependent), (kind, owner) = lineage[-2:]
    old, title, flag = object_title(dependent_kind, dependent), object_title(kind, owner), format_namespace_flag(owner)
    newer = f"{title} has a newer template than {old}."
    if kind == DEPLOYMENTS:
        return "" if asked == title else f"{newer} See how far its rollout is: podium why{flag} {title}"
    if kind == CRONJOBS and is_condition_true(dependent, "Failed"):
        return f"{newer} Wait for the next Job, or try it now: kubectl create job{flag} NAME --from={title}"
    return f"{newer} If that corrects the problem: kubectl delete{flag} {old}"


def _locate_template(asked: str, lineage: Sequence[Owned]) -> str:
    """Say where the spec of the pod can be changed; "" if that is the object that the user asked about."""
    titles = [object_title(*entry) for entry in lineage]
    if lineage[-1][0] == JOBS:
        return f"The template of {titles[-1]} cannot be changed, so delete the Job and create it again."
    if lineage[-1][0] == CRONJOBS and not is_condition_true(lineage[-2][1], "Failed"):
        return f"Change the template of {titles[-1]}, then delete {titles[-2]}."
    return "" if asked == titles[-1] else f"The pod's spec comes from the template of {titles[-1]}."
