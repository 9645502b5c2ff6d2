"""Storage object in use protection: claims used by pods, bound volumes and the VolumeAttributesClasses of both are not
removed until they are free.

Admission adds the finalizers; these controllers restore them, and remove them from deleted objects that are no longer
in use.

A bound claim also gets the condition ``Unused``, whose transition time tells since when no pod has needed the claim.
"""

from collections.abc import Iterable

from orchestrator.api.quota_scopes import collect_attributes_classes
from orchestrator.apimachinery import conditions
from orchestrator.client.kinds import (
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    VOLUMEATTRIBUTESCLASSES,
    Kind,
)
from orchestrator.client.protocol import Options, Request, ResponseDetail
from orchestrator.client.requests import list_, patch
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, retry
from orchestrator.controllers.framework.pods import get_pod_info
from orchestrator.controllers.volumes.matching import BY_CLAIM, iter_claim_users, list_pod_claim_keys

CLAIM_FINALIZER = "kubernetes.io/pvc-protection"
VOLUME_FINALIZER = "kubernetes.io/pv-protection"
ATTRIBUTES_FINALIZER = "kubernetes.io/vac-protection"
UNUSED = "Unused"
UNUSED_REASON = ("NoPodsUsingPVC", "No pods are currently referencing this PVC")
IN_USE_REASON = ("PodUsingPVC", "A pod is currently referencing this PVC")
CATCH_UP_DELAYS_SECONDS = (0.001, 0.01, 0.1)
BY_ATTRIBUTES_CLASS = "volumeAttributesClass"
"""Index of claims and volumes: the VolumeAttributesClasses that they name."""


def is_holding_claim(pod: View, claim: View) -> bool:
    """Whether a pod that refers to the claim prevents its removal, as even a finished pod on a node does.

    A pod without a node does not get one while its claim is being deleted, so the two would wait for each other. So
    would an ephemeral claim and its pod, if the pod has stopped and waits for its dependents.
    """
    if not get_pod_info(pod).node:
        return False
    has_stopped = pod.deleting and pod.metadata.get("deletionGracePeriodSeconds") == 0
    return _names_claim(pod, claim) or (_owns_claim(pod, claim) and not has_stopped)


def _names_claim(pod: View, claim: View) -> bool:
    sources = (volume.get("persistentVolumeClaim") or {} for volume in pod.spec.get("volumes") or ())
    return any(source.get("claimName") == claim.name for source in sources)


def _owns_claim(pod: View, claim: View) -> bool:
    return claim.owner is not None and claim.owner.uid == pod.uid


def build_unused_patch(claim: View, pods: Iterable[View], now: float) -> Request | None:
    """The write that updates the condition ``Unused`` of a bound claim; None if the condition is correct."""
    is_unused = not any(
        not get_pod_info(pod).finished and (_names_claim(pod, claim) or _owns_claim(pod, claim)) for pod in pods
    )
    reason, message = UNUSED_REASON if is_unused else IN_USE_REASON
    current = claim.status.get("conditions") or []
    if claim.status.get("phase") != "Bound" or (conditions.find(current, UNUSED) or {}).get("reason") == reason:
        return None
    status = {"conditions": conditions.put(current, conditions.make(UNUSED, is_unused, reason, message, now))}
    document = {"metadata": {"resourceVersion": str(claim.revision)}, "status": status}
    return patch(
        PERSISTENTVOLUMECLAIMS,
        claim.name,
        claim.namespace,
        document,
        subresource="status",
        want=ResponseDetail.REVISION,
    )


def build_unprotect_patch(kind: Kind, view: View, finalizer: str) -> Request | None:
    """The write that removes ``finalizer``; None unless the object is being deleted and has it."""
    if not view.deleting or finalizer not in view.meta.finalizers:
        return None
    remaining = [name for name in view.meta.finalizers if name != finalizer]
    document = {"metadata": {"finalizers": remaining or None, "resourceVersion": str(view.revision)}}
    return patch(kind, view.name, view.namespace, document, want=ResponseDetail.REVISION)


class _ProtectionController(Controller):
    async def _restore_finalizer(self, key: str, view: View, finalizer: str) -> Outcome:
        if finalizer in view.meta.finalizers:
            return DONE
        metadata = {"finalizers": [*view.meta.finalizers, finalizer], "resourceVersion": str(view.revision)}
        request = patch(self.kind, view.name, view.namespace, {"metadata": metadata}, want=ResponseDetail.REVISION)
        return await self._write_or_retry(key, self.kind, request)

    async def _remove_finalizer(self, key: str, view: View, finalizer: str) -> Outcome:
        return await self._write_or_retry(key, self.kind, build_unprotect_patch(self.kind, view, finalizer))


class ClaimProtectionController(_ProtectionController, kind=PERSISTENTVOLUMECLAIMS):
    """Removes the finalizer of deleted claims that no pod uses, and maintains the condition ``Unused``."""

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(self.kind, own_keys),
            WatchedKind(
                PODS,
                IdleFilteredKeys(lambda: not len(self.cache(self.kind)), _keys_for_pod),
                {BY_CLAIM: list_pod_claim_keys},
            ),
        ]

    async def reconcile(self, key: str) -> Outcome:
        claim = self.cache(self.kind).get_key(key)
        if claim is None:
            return DONE
        pods = iter_claim_users(self.cache(PODS), key)
        if not claim.deleting and CLAIM_FINALIZER not in claim.meta.finalizers:
            return await self._restore_finalizer(key, claim, CLAIM_FINALIZER)
        if not claim.deleting:
            return await self._write_or_retry(key, self.kind, build_unused_patch(claim, pods, self.now()))
        if any(is_holding_claim(pod, claim) for pod in pods):
            return DONE
        if not await self._catch_up_with_pods(claim.namespace):
            return retry(f"{key}: a pod that uses it may not be in the cache yet")
        if any(is_holding_claim(pod, claim) for pod in iter_claim_users(self.cache(PODS), key)):
            return DONE
        return await self._remove_finalizer(key, claim, CLAIM_FINALIZER)

    async def _catch_up_with_pods(self, namespace: str) -> bool:
        """Wait briefly until the cache has every pod that the server has now. Returns whether it does."""
        response, pods = await self.client.request(list_(PODS, namespace, Options(limit=1))), self.cache(PODS)
        if not response.items:
            return True
        for delay in CATCH_UP_DELAYS_SECONDS:
            if pods.revision < response.revision:
                self.informers.request_progress(PODS)
                await self.context.clock.sleep(delay)
        return pods.synced and pods.revision >= response.revision


class VolumeProtectionController(_ProtectionController, kind=PERSISTENTVOLUMES):
    """Removes the finalizer of deleted volumes that are not bound."""

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(self.kind, own_keys)]

    async def reconcile(self, key: str) -> Outcome:
        volume = self.cache(self.kind).get_key(key)
        if volume is not None and not volume.deleting:
            return await self._restore_finalizer(key, volume, VOLUME_FINALIZER)
        if volume is None or volume.status.get("phase") == "Bound":
            return DONE
        return await self._remove_finalizer(key, volume, VOLUME_FINALIZER)


class AttributesClassProtectionController(_ProtectionController, kind=VOLUMEATTRIBUTESCLASSES):
    """Removes the finalizer of deleted VolumeAttributesClasses that no claim or volume names."""

    def watches(self) -> list[WatchedKind]:
        released = IdleFilteredKeys(lambda: not len(self.cache(self.kind)), _keys_for_released_classes)
        return [
            WatchedKind(self.kind, own_keys),
            *(
                WatchedKind(kind, released, {BY_ATTRIBUTES_CLASS: index_by_attributes_class})
                for kind in REFERRING_KINDS
            ),
        ]

    async def reconcile(self, key: str) -> Outcome:
        attributes_class = self.cache(self.kind).get_key(key)
        if attributes_class is not None and not attributes_class.deleting:
            return await self._restore_finalizer(key, attributes_class, ATTRIBUTES_FINALIZER)
        if attributes_class is None or any(
            self.cache(kind).count(BY_ATTRIBUTES_CLASS, key) for kind in REFERRING_KINDS
        ):
            return DONE
        return await self._remove_finalizer(key, attributes_class, ATTRIBUTES_FINALIZER)


REFERRING_KINDS = (PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES)


def index_by_attributes_class(view: View) -> Iterable[str]:
    """The VolumeAttributesClasses of a claim or volume."""
    return collect_attributes_classes(view.spec, view.status)


def _keys_for_released_classes(old: View | None, new: View | None) -> Iterable[str]:
    """The VolumeAttributesClasses that a claim or volume has stopped naming."""
    before = set(index_by_attributes_class(old)) if old is not None else set()
    return before.difference(index_by_attributes_class(new) if new is not None else ())


def _keys_for_pod(old: View | None, new: View | None) -> Iterable[str]:
    """The claims of a pod that has appeared, finished or is going away."""
    if old is not None and new is not None and old.uid == new.uid:
        keys = list_pod_claim_keys(new)
        return keys if keys and (new.deleting or get_pod_info(new).finished) else ()
    return [key for view in (old, new) if view is not None for key in list_pod_claim_keys(view)]
