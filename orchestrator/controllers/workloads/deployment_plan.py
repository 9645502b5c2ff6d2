"""Decides the next step of a Deployment. Each step is planned from the result of the one before. Pure."""

from collections.abc import Sequence

import msgspec

from orchestrator.api.reason import Reason
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.view import View
from orchestrator.controllers.workloads import deployment_revisions as revisions
from orchestrator.controllers.workloads import deployment_status as statuses
from orchestrator.controllers.workloads.rollout import (
    RolloutBounds,
    ScaleChange,
    compute_bounds,
    has_size_changed,
    new_replicaset_size,
    read_status_count,
    rescale_replicasets,
    scale_down_old_replicasets,
    scale_new_replicaset,
    scale_old_to_zero,
    spec_replicas,
    total_replicas,
)

MAX_NAME_CHARACTERS = 253
HISTORY_LIMIT = 10
"""The default of ``revisionHistoryLimit``: how many old ReplicaSets are kept."""


class ReplicaSetChange(msgspec.Struct):
    """New values for annotations and spec fields of a ReplicaSet."""

    view: View
    annotations: dict[str, str] = {}
    spec: Object = {}


class DeploymentPlan(msgspec.Struct, frozen=True):
    create: Object | None = None
    """The ReplicaSet for a new template."""
    changes: tuple[ReplicaSetChange, ...] = ()
    scales: tuple[ScaleChange, ...] = ()
    """The size changes among ``changes``, for Events."""
    delete: tuple[View, ...] = ()
    revision: str = ""
    """The new revision annotation of the Deployment; "" if it stays."""
    status: Object = {}
    reason: Reason | None = None
    """Why the plan does not proceed; None if nothing holds it back."""


def plan_deployment(deployment: View, replicasets: Sequence[View], *, old_pods_run: bool, now: float) -> DeploymentPlan:
    """Return the next step of a Deployment. Pure.

    ``replicasets`` are the ReplicaSets that the Deployment owns. ``old_pods_run`` says whether pods of an older
    template still run.
    """
    planned = plan_step(deployment, replicasets, old_pods_run=old_pods_run, now=now)
    if planned.create is not None or planned.scales:
        return planned
    return msgspec.structs.replace(planned, reason=_explain_waiting(deployment, replicasets, old_pods_run))


def _explain_waiting(deployment: View, replicasets: Sequence[View], old_pods_run: bool) -> Reason | None:
    """Why a plan without steps leaves the rollout unfinished; None if the rollout needs no further step."""
    bounds, new = compute_bounds(deployment), revisions.find_new_replicaset(deployment, replicasets)
    old_replicas = total_replicas([view for view in replicasets if view is not new])
    is_finished = not old_replicas and (spec_replicas(new) if new else 0) == bounds.replicas
    if is_finished:
        return None
    if deployment.spec.get("paused"):
        remedy = f"kubectl rollout resume -n {deployment.namespace} deployment/{deployment.name}"
        return Reason("is paused (spec.paused), so its new template is not rolled out", "spec.paused", remedy=remedy)
    if not bounds.rolling:
        text = "starts a new pod only when the old one is gone (spec.strategy.type Recreate)"
        return Reason(text, "spec.strategy.type") if old_pods_run else None
    is_serving = any(read_status_count(view, "readyReplicas") for view in replicasets if view is not new)
    text = (
        f"has not finished its rollout{', and older pods still serve' if is_serving else ''} (maxUnavailable keeps "
        f"{bounds.min_available} available, maxSurge allows {bounds.max_replicas} in total)"
    )
    return Reason(text, "maxUnavailable", awaited=f"replicaset/{new.name}" if new else "")


def plan_step(deployment: View, replicasets: Sequence[View], *, old_pods_run: bool, now: float) -> DeploymentPlan:
    """The plan without its ``reason``, which only a diagnosis needs."""
    rollout_bounds = compute_bounds(deployment)
    new = revisions.find_new_replicaset(deployment, replicasets)
    old = [view for view in replicasets if view is not new]
    collisions = deployment.status.get("collisionCount", 0)
    status = statuses.compute_status(deployment, rollout_bounds, new, old, collisions=collisions, now=now)
    if deployment.deleting:
        return DeploymentPlan(status=status)
    if deployment.spec.get("paused") or has_size_changed(deployment, replicasets):
        scales = rescale_replicasets(deployment, rollout_bounds, new, old)
        to_delete = _surplus_replicasets(deployment, old) if deployment.spec.get("paused") else []
        return _plan_scaling(deployment, rollout_bounds, new, old, scales, to_delete, status)
    if not rollout_bounds.rolling and (scale_downs := scale_old_to_zero(old)):
        return _plan_scaling(deployment, rollout_bounds, new, old, scale_downs, [], status)
    if not rollout_bounds.rolling and old_pods_run and (new is None or spec_replicas(new) == 0):
        return _plan_scaling(deployment, rollout_bounds, new, old, [], [], status)
    if new is None:
        return _plan_creation(deployment, rollout_bounds, old, status, now)
    scales = scale_new_replicaset(rollout_bounds, new, old) or (
        scale_down_old_replicasets(rollout_bounds, new, old) if rollout_bounds.rolling else []
    )
    to_delete = _surplus_replicasets(deployment, old) if statuses.is_complete(deployment, status) else []
    return _plan_scaling(deployment, rollout_bounds, new, old, scales, to_delete, status)


def _plan_creation(
    deployment: View, bounds: RolloutBounds, old: Sequence[View], status: Object, now: float
) -> DeploymentPlan:
    revision = revisions.newest_revision(old) + 1
    replicaset = build_replicaset(deployment, bounds, revision, new_replicaset_size(bounds, total_replicas(old), 0))
    if statuses.has_deadline(deployment):
        text = f'Created new replica set "{replicaset["metadata"]["name"]}"'
        progressing = statuses.make_condition("Progressing", "True", "NewReplicaSetCreated", text, now)
        status = {**status, "conditions": statuses.set_condition(status["conditions"], progressing)}
    return DeploymentPlan(
        create=replicaset, revision=_get_revision_if_changed(deployment, str(revision)), status=status
    )


def build_replicaset(deployment: View, bounds: RolloutBounds, revision: int, replicas: int) -> Object:
    spec = deployment.spec
    template: Object = spec.get("template") or {}
    suffix = revisions.template_hash(template, deployment.status.get("collisionCount", 0))
    metadata = template.get("metadata") or {}
    labels = {**(metadata.get("labels") or {}), revisions.HASH_LABEL: suffix}
    annotations = revisions.build_annotations(deployment, {}, revision, exists=False)
    annotations |= _size_annotations(bounds)
    selector: Object = spec.get("selector") or {}
    replicaset_spec: Object = {
        "replicas": replicas,
        "selector": {**selector, "matchLabels": {**(selector.get("matchLabels") or {}), revisions.HASH_LABEL: suffix}},
        "template": {**template, "metadata": {**metadata, "labels": labels}},
    }
    if spec.get("minReadySeconds"):
        replicaset_spec["minReadySeconds"] = spec["minReadySeconds"]
    return {
        "apiVersion": "apps/v1",
        "kind": "ReplicaSet",
        "metadata": {
            "name": f"{deployment.name[: MAX_NAME_CHARACTERS - len(suffix) - 1]}-{suffix}",
            "namespace": deployment.namespace,
            "labels": labels,
            "annotations": annotations,
        },
        "spec": replicaset_spec,
    }


def _plan_scaling(
    deployment: View,
    bounds: RolloutBounds,
    new: View | None,
    old: Sequence[View],
    scales: Sequence[ScaleChange],
    to_delete: Sequence[View],
    status: Object,
) -> DeploymentPlan:
    changes: dict[str, ReplicaSetChange] = {}
    revision = ""
    if new is not None:
        new_revision = max(revisions.newest_revision(old) + 1, revisions.revision_of(new))
        annotations = revisions.build_annotations(deployment, new.annotations, new_revision, exists=True)
        if annotations != new.annotations:
            changes[new.name] = ReplicaSetChange(new, annotations)
        revision = _get_revision_if_changed(deployment, annotations[revisions.REVISION])
        _sync_min_ready_seconds(deployment, new, changes)
    for scale in scales:
        change = changes.setdefault(scale.view.name, ReplicaSetChange(scale.view))
        change.spec["replicas"] = scale.replicas
        change.annotations = change.annotations | _size_annotations(bounds)
    all_changes = tuple(changes.values())
    return DeploymentPlan(
        changes=all_changes, scales=tuple(scales), delete=tuple(to_delete), revision=revision, status=status
    )


def _sync_min_ready_seconds(deployment: View, new: View, changes: dict[str, ReplicaSetChange]) -> None:
    wanted = deployment.spec.get("minReadySeconds", 0)
    if new.spec.get("minReadySeconds", 0) != wanted:
        changes.setdefault(new.name, ReplicaSetChange(new)).spec["minReadySeconds"] = wanted


def _size_annotations(bounds: RolloutBounds) -> dict[str, str]:
    return {revisions.DESIRED: str(bounds.replicas), revisions.MAXIMUM: str(bounds.max_replicas)}


def _get_revision_if_changed(deployment: View, wanted: str) -> str:
    return wanted if deployment.annotations.get(revisions.REVISION) != wanted else ""


def _surplus_replicasets(deployment: View, old: Sequence[View]) -> list[View]:
    """The oldest ReplicaSets beyond the history limit, if they have no replicas and their status confirms it."""
    limit = deployment.spec.get("revisionHistoryLimit", HISTORY_LIMIT)
    retained = [view for view in old if not view.deleting]
    surplus = len(retained) - limit
    if surplus <= 0:
        return []
    return [view for view in sorted(retained, key=revisions.revision_of)[:surplus] if _is_empty(view)]


def _is_empty(view: View) -> bool:
    observed_generation = view.status.get("observedGeneration", 0)
    return (
        spec_replicas(view) == 0 and read_status_count(view, "replicas") == 0 and view.generation <= observed_generation
    )
