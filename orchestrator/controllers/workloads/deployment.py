"""Deployment: moves all replicas to the ReplicaSet with the current template, within the limits of the strategy.

``deployment_plan`` decides, with ``rollout``, ``deployment_revisions`` and ``deployment_status``; this module executes.
"""

from collections.abc import Iterable
from typing import ClassVar

import msgspec

from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.apimachinery.selectors import Selector, from_label_selector
from orchestrator.client.cache import OWNER
from orchestrator.client.kinds import DEPLOYMENTS, PODS, REPLICASETS
from orchestrator.client.protocol import PatchType, Request, Response, ResponseDetail
from orchestrator.client.requests import create, delete, patch, update_status
from orchestrator.client.view import View
from orchestrator.controllers.framework.adoption import change_owners
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, owner_key, workload_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.ownership import (
    ORPHANS,
    build_controller_reference,
    claim_objects,
    index_orphans,
)
from orchestrator.controllers.framework.pods import get_pod_info
from orchestrator.controllers.workloads import deployment_revisions as revisions
from orchestrator.controllers.workloads import deployment_status as statuses
from orchestrator.controllers.workloads.deployment_plan import DeploymentPlan, ReplicaSetChange, plan_step
from orchestrator.controllers.workloads.rollout import ROLLING, has_lost_availability, spec_replicas


def get_deployment_selector(view: View) -> Selector:
    return from_label_selector(view.spec.get("selector") or {})


def _is_recreated(deployment: View) -> bool:
    return bool((deployment.spec.get("strategy") or {}).get("type", ROLLING) != ROLLING)


class DeploymentController(Controller, kind=DEPLOYMENTS):
    """Creates, scales and deletes the ReplicaSets of Deployments."""

    workers: ClassVar[int] = 64

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(self.kind, self._final_statuses.list_own_keys),
            WatchedKind(
                REPLICASETS,
                workload_keys(self.kind, lambda: self.cache(self.kind), get_deployment_selector),
                {ORPHANS: index_orphans},
            ),
            WatchedKind(PODS, self._keys_for_pod),
        ]

    def _keys_for_pod(self, old: View | None, new: View | None) -> Iterable[str]:
        """A Recreate rollout waits until all old pods have ended, so the end of a pod triggers a reconcile."""
        if old is None or (new is not None and not get_pod_info(new).finished):
            return ()
        owner = self.cache(REPLICASETS).get_key(owner_key(old, REPLICASETS))
        deployment = self.cache(self.kind).get_key(owner_key(owner, self.kind)) if owner is not None else None
        if deployment is None or not _is_recreated(deployment):
            return ()
        return (deployment.key,)

    async def reconcile(self, key: str) -> Outcome:
        deployment = self.cache(self.kind).get_key(key)
        if deployment is None:
            self.status_pacer.forget(key)
            self.queue.cancel_delay(key)
            return DONE
        owned, claimed = claim_objects(self.cache(REPLICASETS), deployment, deployment.memoize(get_deployment_selector))
        if claimed.adopt or claimed.release:
            return await change_owners(self, key, REPLICASETS, deployment, claimed)
        if rollback := revisions.plan_rollback(deployment, owned):
            return await self._roll_back(key, deployment, rollback)
        now = self.now()
        old_pods_run = _is_recreated(deployment) and self._has_running_old_pods(deployment, owned)
        planned = plan_step(self._include_waiting_status(deployment), owned, old_pods_run=old_pods_run, now=now)
        return await self._execute_plan(key, deployment, planned, now)

    def _include_waiting_status(self, deployment: View) -> View:
        status = self.status_pacer.find_waiting_status(deployment)
        if status is None:
            return deployment
        encoded = msgspec.structs.replace(deployment.encoded, status=encode_part(status))
        return View(encoded, deployment.parts, deployment)

    def _has_running_old_pods(self, deployment: View, replicasets: list[View]) -> bool:
        new = revisions.find_new_replicaset(deployment, replicasets)
        pods = self.cache(PODS)
        old = [view for view in replicasets if view is not new]
        old_pods = (pods.get_key(key) for view in old for key in pods.index(OWNER).get(view.uid, ()))
        return any(pod is not None and not get_pod_info(pod).finished for pod in old_pods)

    async def _roll_back(self, key: str, deployment: View, rollback: revisions.Rollback) -> Outcome:
        operations: list[Object] = [
            {"op": "test", "path": "/metadata/generation", "value": deployment.generation},
            {"op": "replace", "path": "/metadata/annotations", "value": rollback.annotations},
            {"op": "replace", "path": "/spec/template", "value": rollback.template},
        ]
        request = patch(self.kind, deployment.name, deployment.namespace, operations, patch_type=PatchType.JSON)
        if failures := list_failed_writes(await self.write(key, self.kind, [request])):
            return retry(failures[0][2])
        has_failed = rollback.reason != revisions.ROLLED_BACK
        self.event(self.kind, deployment, rollback.reason, rollback.message, warning=has_failed)
        return DONE

    async def _execute_plan(self, key: str, deployment: View, planned: DeploymentPlan, now: float) -> Outcome:
        writes = self._build_replica_set_writes(deployment, planned)
        if writes:
            responses = await self.write(key, REPLICASETS, writes)
            self._record_events(deployment, planned, responses)
            if planned.create is not None and responses[0].code == 409:
                return await self._resolve_collision(key, deployment, planned.create)
            failures = list_failed_writes(responses)
            if failures and planned.create is not None:
                return await self._report_failed_create(key, deployment, planned, failures[0][2], now)
            if failures:
                return retry(failures[0][2])
        # The stored status of an earlier rollout is outdated, whereas a new Deployment has none that could mislead.
        replaces_rollout = (planned.create is not None or bool(planned.revision)) and bool(deployment.status)
        return await self._write_status(
            key, deployment, planned.status, now, revision=planned.revision, urgent=replaces_rollout
        )

    def _build_replica_set_writes(self, deployment: View, planned: DeploymentPlan) -> list[Request]:
        writes: list[Request] = []
        if planned.create is not None:
            metadata = {**planned.create["metadata"], "ownerReferences": [build_controller_reference(deployment)]}
            manifest = {**planned.create, "metadata": metadata}
            writes.append(create(REPLICASETS, manifest, want=ResponseDetail.REVISION))
        writes += [build_change_patch(change) for change in planned.changes]
        writes += [delete(REPLICASETS, view.name, view.namespace, uid=view.uid) for view in planned.delete]
        return writes

    def _record_events(self, deployment: View, planned: DeploymentPlan, responses: list[Response]) -> None:
        if planned.create is not None and responses[0].code < 400:
            name, replicas = planned.create["metadata"]["name"], planned.create["spec"]["replicas"]
            if replicas:
                self._record_scaling(deployment, name, 0, replicas)
        for scale in planned.scales:
            if spec_replicas(scale.view) != scale.replicas:
                self._record_scaling(deployment, scale.view.name, spec_replicas(scale.view), scale.replicas)

    def _record_scaling(self, deployment: View, name: str, before: int, after: int) -> None:
        direction = "up" if after > before else "down"
        text = f"Scaled {direction} replica set {name} from {before} to {after}"
        self.event(self.kind, deployment, "ScalingReplicaSet", text)

    async def _resolve_collision(self, key: str, deployment: View, manifest: Object) -> Outcome:
        """Handle a ReplicaSet name that is taken: by our own ReplicaSet, not cached yet, or by a hash collision."""
        live = await self.client.get(REPLICASETS, manifest["metadata"]["name"], deployment.namespace)
        owners = live["metadata"].get("ownerReferences", [])
        is_owned = any(owner["uid"] == deployment.uid and owner.get("controller") for owner in owners)
        if is_owned and revisions.is_same_template(live["spec"]["template"], manifest["spec"]["template"]):
            if live["metadata"].get("deletionTimestamp"):  # Without its labels, it is neither claimed nor released.
                return retry(f"the name {manifest['metadata']['name']} is taken by a terminating ReplicaSet")
            self.expect(key, REPLICASETS, int(live["metadata"]["resourceVersion"]))
            return requeue_after(0.0)
        status = {**deployment.status, "collisionCount": deployment.status.get("collisionCount", 0) + 1}
        await self.write(key, self.kind, [update_status(self.kind, deployment, status)])
        return retry(f"the name {manifest['metadata']['name']} is taken by another ReplicaSet")

    async def _report_failed_create(
        self, key: str, deployment: View, planned: DeploymentPlan, message: str, now: float
    ) -> Outcome:
        self.event(self.kind, deployment, "ReplicaSetCreateError", message, warning=True)
        failed = statuses.make_condition("Progressing", "False", "ReplicaSetCreateError", message, now)
        status = {**planned.status, "conditions": statuses.set_condition(planned.status["conditions"], failed)}
        await self._write_status(key, deployment, status, now, urgent=True)
        return retry(message)

    async def _write_status(
        self, key: str, deployment: View, status: Object, now: float, *, revision: str = "", urgent: bool = False
    ) -> Outcome:
        """Write a changed status and a new ``revision`` annotation in one update, which keeps the generation."""
        if revision or status != deployment.status:
            is_complete = statuses.is_complete(deployment, status)
            is_urgent = urgent or is_complete or has_lost_availability(deployment, status)
            if delay := self.status_pacer.compute_delay(deployment, status, is_urgent=is_urgent):
                return requeue_after(delay)
            if is_complete and statuses.reports_success(status):
                self._final_statuses.expect(deployment, status)
            annotations = {revisions.REVISION: revision} if revision else None
            request = update_status(self.kind, deployment, status, annotations=annotations)
            failures = list_failed_writes(await self.write(key, self.kind, [request]))
            if failures and failures[0][1] != "NotFound":
                return retry(failures[0][2])
        else:
            self.status_pacer.forget(key)
        stuck = statuses.seconds_until_deadline(deployment, status, now)
        return requeue_after(stuck) if stuck is not None else DONE


def build_change_patch(change: ReplicaSetChange) -> Request:
    """A JSON patch that applies only if the ReplicaSet's spec is still the one that was read.

    So a late write cannot revert a newer one. kube-controller-manager requires the same ``resourceVersion`` instead;
    that also changes with every status update, which is no reason to plan again.
    """
    view = change.view
    operations: list[Object] = [
        {"op": "test", "path": "/metadata/uid", "value": view.uid},
        {"op": "test", "path": "/metadata/generation", "value": view.generation},
    ]
    if change.annotations and not view.annotations:
        operations.append({"op": "add", "path": "/metadata/annotations", "value": {}})
    for name, value in change.annotations.items():
        if view.annotations.get(name) != value:
            operations.append({"op": "add", "path": f"/metadata/annotations/{name.replace('/', '~1')}", "value": value})
    operations += [{"op": "add", "path": f"/spec/{name}", "value": value} for name, value in change.spec.items()]
    return patch(
        REPLICASETS, view.name, view.namespace, operations, patch_type=PatchType.JSON, want=ResponseDetail.REVISION
    )
