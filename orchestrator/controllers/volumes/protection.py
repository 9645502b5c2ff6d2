"""Storage object in use protection: claims used by pods, bound volumes and the VolumeAttributesClasses of both are not
removed until they are free.

Admission adds the finalizers; these controllers remove them from deleted objects that are no longer in use.
"""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.api.quota_scopes import attributes_classes
from orchestrator.client.kinds import (
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    VOLUMEATTRIBUTESCLASSES,
    Kind,
)
from orchestrator.client.protocol import Request, Want
from orchestrator.client.requests import patch
from orchestrator.client.subscription import KeysUnless
from orchestrator.client.view import Parts, View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched, own_keys
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, retry
from orchestrator.controllers.machinery.pods import pod
from orchestrator.controllers.volumes.matching import CONSUMED, consumed

CLAIM_FINALIZER = "kubernetes.io/pvc-protection"
VOLUME_FINALIZER = "kubernetes.io/pv-protection"
ATTRIBUTES_FINALIZER = "kubernetes.io/vac-protection"
ATTRIBUTES = "volumeAttributesClass"
"""Index of claims and volumes: the VolumeAttributesClasses that they name."""


def uses(view: View) -> bool:
    """Whether a pod uses its volumes: it has a node and is not finished. A pod without a node does not get one while
    its claim is being deleted, so the two would wait for each other."""
    held = pod(view)
    return not held.finished and bool(held.node)


def unprotect(kind: Kind, view: View, finalizer: str) -> Request | None:
    """The write that removes ``finalizer``; None unless the object is being deleted and has it."""
    if not view.deleting or finalizer not in view.meta.finalizers:
        return None
    kept = [held for held in view.meta.finalizers if held != finalizer]
    document = {"metadata": {"finalizers": kept or None, "resourceVersion": str(view.revision)}}
    return patch(kind, view.name, view.namespace, document, want=Want.REVISION)


class _Protection(Controller):
    async def _unprotect(self, key: str, view: View, finalizer: str) -> Outcome:
        request = unprotect(self.kind, view, finalizer)
        if request is None:
            return DONE
        refused = refusals(await self.write(key, self.kind, [request]))
        return retry(refused[0][2]) if refused and refused[0][1] != "NotFound" else DONE


class ClaimProtection(_Protection, kind=PERSISTENTVOLUMECLAIMS):
    """Removes the finalizer of deleted claims that no pod uses."""

    def watches(self) -> list[Watched]:
        return [
            Watched(self.kind, own_keys),
            Watched(PODS, KeysUnless(lambda: not len(self.cache(self.kind)), _freed), {CONSUMED: consumed}),
        ]

    async def reconcile(self, key: str) -> Outcome:
        claim = self.cache(self.kind).get_key(key)
        if claim is None or not claim.deleting:
            return DONE
        if any(uses(view) for view in self.cache(PODS).by_index(CONSUMED, key)):
            return DONE
        parts, live = Parts(), await self.client.list(PODS, claim.namespace)
        if any(key in consumed(view) and uses(view) for view in (View(item, parts) for item in live.items)):
            return retry(f"{key}: a pod that uses it is not in the cache yet")
        return await self._unprotect(key, claim, CLAIM_FINALIZER)


class VolumeProtection(_Protection, kind=PERSISTENTVOLUMES):
    """Removes the finalizer of deleted volumes that are not bound."""

    def watches(self) -> list[Watched]:
        return [Watched(self.kind, own_keys)]

    async def reconcile(self, key: str) -> Outcome:
        volume = self.cache(self.kind).get_key(key)
        if volume is None or volume.status.get("phase") == "Bound":
            return DONE
        return await self._unprotect(key, volume, VOLUME_FINALIZER)


class AttributesProtection(_Protection, kind=VOLUMEATTRIBUTESCLASSES):
    """Removes the finalizer of deleted VolumeAttributesClasses that no claim or volume names."""

    def watches(self) -> list[Watched]:
        released = KeysUnless(lambda: not len(self.cache(self.kind)), _released)
        return [
            Watched(self.kind, own_keys),
            *(Watched(kind, released, {ATTRIBUTES: named_attributes}) for kind in USERS),
        ]

    async def reconcile(self, key: str) -> Outcome:
        held = self.cache(self.kind).get_key(key)
        if held is None or any(self.cache(kind).by_index(ATTRIBUTES, key) for kind in USERS):
            return DONE
        return await self._unprotect(key, held, ATTRIBUTES_FINALIZER)


USERS = (PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES)


def named_attributes(view: View) -> Iterable[str]:
    """The VolumeAttributesClasses of a claim or volume."""
    return attributes_classes(view.spec, view.status)


def _released(old: View | None, new: View | None) -> Iterable[str]:
    """The VolumeAttributesClasses that a claim or volume has stopped naming."""
    before = set(named_attributes(old)) if old is not None else set()
    return before.difference(named_attributes(new) if new is not None else ())


def _freed(old: View | None, new: View | None) -> Iterable[str]:
    """The claims of a pod that has stopped using them."""
    view = new or old
    if view is None or not (claims := consumed(view)) or (new is not None and uses(new)):
        return ()
    return claims
