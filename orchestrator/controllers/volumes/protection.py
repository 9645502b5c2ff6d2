"""Storage object in use protection: claims used by pods, bound volumes and the VolumeAttributesClasses of both are not
removed until they are free.

Admission adds the finalizers; these controllers remove them from deleted objects that are no longer in use.
"""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.api.quota_scopes import collect_attributes_classes
from orchestrator.client.kinds import (
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    VOLUMEATTRIBUTESCLASSES,
    Kind,
)
from orchestrator.client.protocol import Request, ResponseDetail
from orchestrator.client.requests import patch
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import PartDecoder, View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry
from orchestrator.controllers.framework.pods import get_pod_info
from orchestrator.controllers.volumes.matching import BY_CLAIM, list_pod_claim_keys

CLAIM_FINALIZER = "kubernetes.io/pvc-protection"
VOLUME_FINALIZER = "kubernetes.io/pv-protection"
ATTRIBUTES_FINALIZER = "kubernetes.io/vac-protection"
BY_ATTRIBUTES_CLASS = "volumeAttributesClass"
"""Index of claims and volumes: the VolumeAttributesClasses that they name."""


def is_using_volumes(view: View) -> bool:
    """Whether a pod uses its volumes: it has a node and is not finished. A pod without a node does not get one while
    its claim is being deleted, so the two would wait for each other."""
    pod_info = get_pod_info(view)
    return not pod_info.finished and bool(pod_info.node)


def build_unprotect_patch(kind: Kind, view: View, finalizer: str) -> Request | None:
    """The write that removes ``finalizer``; None unless the object is being deleted and has it."""
    if not view.deleting or finalizer not in view.meta.finalizers:
        return None
    remaining = [name for name in view.meta.finalizers if name != finalizer]
    document = {"metadata": {"finalizers": remaining or None, "resourceVersion": str(view.revision)}}
    return patch(kind, view.name, view.namespace, document, want=ResponseDetail.REVISION)


class _ProtectionController(Controller):
    async def _remove_finalizer(self, key: str, view: View, finalizer: str) -> Outcome:
        request = build_unprotect_patch(self.kind, view, finalizer)
        if request is None:
            return DONE
        failures = list_failed_writes(await self.write(key, self.kind, [request]))
        return retry(failures[0][2]) if failures and failures[0][1] != "NotFound" else DONE


class ClaimProtectionController(_ProtectionController, kind=PERSISTENTVOLUMECLAIMS):
    """Removes the finalizer of deleted claims that no pod uses."""

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(self.kind, own_keys),
            WatchedKind(
                PODS,
                IdleFilteredKeys(lambda: not len(self.cache(self.kind)), _keys_for_freed_claims),
                {BY_CLAIM: list_pod_claim_keys},
            ),
        ]

    async def reconcile(self, key: str) -> Outcome:
        claim = self.cache(self.kind).get_key(key)
        if claim is None or not claim.deleting:
            return DONE
        if any(is_using_volumes(view) for view in self.cache(PODS).by_index(BY_CLAIM, key)):
            return DONE
        parts, live = PartDecoder(), await self.client.list(PODS, claim.namespace)
        if any(
            key in list_pod_claim_keys(view) and is_using_volumes(view)
            for view in (View(item, parts) for item in live.items)
        ):
            return retry(f"{key}: a pod that uses it is not in the cache yet")
        return await self._remove_finalizer(key, claim, CLAIM_FINALIZER)


class VolumeProtectionController(_ProtectionController, kind=PERSISTENTVOLUMES):
    """Removes the finalizer of deleted volumes that are not bound."""

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(self.kind, own_keys)]

    async def reconcile(self, key: str) -> Outcome:
        volume = self.cache(self.kind).get_key(key)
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
        if attributes_class is None or any(
            self.cache(kind).by_index(BY_ATTRIBUTES_CLASS, key) for kind in REFERRING_KINDS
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


def _keys_for_freed_claims(old: View | None, new: View | None) -> Iterable[str]:
    """The claims of a pod that has stopped using them."""
    view = new or old
    if view is None or not (claims := list_pod_claim_keys(view)) or (new is not None and is_using_volumes(new)):
        return ()
    return claims
