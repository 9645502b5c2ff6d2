"""Binding of PersistentVolumeClaims and PersistentVolumes, one to one.

Binding takes three writes: the volume's ``claimRef`` (at the revision at which the volume was free, so that of two
claims only one succeeds), the claim's ``volumeName``, and the phase of both. Each reconcile does one of them, so an
interrupted binding continues from what is stored.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import ClassVar

import msgspec

from orchestrator.api.volumes import (
    BIND_COMPLETED,
    BOUND_BY_CONTROLLER,
    LOCAL_PROVISIONER,
    NO_PROVISIONER,
    PROVISIONED_BY,
    PROVISIONER,
    SELECTED_NODE,
    WAIT,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.cache import Index
from orchestrator.client.kinds import NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS, STORAGECLASSES, Kind
from orchestrator.client.protocol import Request, Want
from orchestrator.client.requests import patch
from orchestrator.client.subscription import KeysUnless
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, retry
from orchestrator.controllers.machinery.pods import pod
from orchestrator.controllers.volumes.matching import (
    CONSUMED,
    NAMED,
    PENDING,
    REFERRED,
    choose,
    class_of,
    consumed,
    is_for,
    named_volume,
    pending,
    reference_to,
    referred,
    suits,
)


class Event(msgspec.Struct, frozen=True):
    """A Kubernetes Event to record."""

    reason: str
    message: str
    warning: bool = False


class Step(msgspec.Struct, frozen=True):
    """The next write and the Event about it, both optional."""

    kind: Kind | None = None
    request: Request | None = None
    event: Event | None = None


NOTHING = Step()


class Snapshot(msgspec.Struct, frozen=True):
    """What the next step of a claim is decided from."""

    volumes: Iterable[View]
    named: View | None
    """The volume in the claim's ``volumeName``."""
    storage_class: View | None
    node: View | None
    """The node of the claim's first consumer, if known."""


def plan_claim(claim: View, snapshot: Snapshot) -> Step:
    """Pure: the next step of a claim."""
    name = claim.spec.get("volumeName")
    if BIND_COMPLETED in claim.annotations and name:
        return _check_bound(claim, snapshot.named)
    if name:
        return _prebound(claim, snapshot.named)
    if _waits_for_consumer(snapshot) and not any(is_for(volume, claim) for volume in snapshot.volumes):
        return Step(event=Event(WAIT, "waiting for first consumer to be created before binding"))
    found = choose(claim, snapshot.volumes, snapshot.node)
    if found is not None:
        return _bind(claim, found)
    return _provision(claim, snapshot.storage_class)


def _waits_for_consumer(snapshot: Snapshot) -> bool:
    held = snapshot.storage_class
    return held is not None and held.rest.get("volumeBindingMode") == WAIT and snapshot.node is None


def _check_bound(claim: View, volume: View | None) -> Step:
    """A bound claim becomes Lost, for good, when its volume is gone or belongs to another claim."""
    if volume is None:
        return _mark_lost(claim, "Bound claim has lost its PersistentVolume. Data on the volume is lost!")
    reference = volume.spec.get("claimRef")
    if reference and not is_for(volume, claim):
        return _mark_lost(claim, "Bound claim has lost reference to PersistentVolume. Data on the volume is lost!")
    if not reference or not reference.get("uid"):
        return _reserve(claim, volume)
    status = _bound_status(claim, volume)
    return NOTHING if status.items() <= claim.status.items() else _phase(PERSISTENTVOLUMECLAIMS, claim, status)


def _bound_status(claim: View, volume: View) -> Object:
    """The status of a bound claim.

    The capacity and the VolumeAttributesClass are copied from the volume only at binding; later the driver's resizer
    updates them. Volumes of the built-in provisioner have no resizer and no file system to enlarge, so their capacity
    is always copied.
    """
    status: Object = {"phase": "Bound", "accessModes": volume.spec.get("accessModes")}
    binds = claim.status.get("phase") != "Bound"
    if binds or volume.annotations.get(PROVISIONED_BY) == LOCAL_PROVISIONER:
        status["capacity"] = volume.spec.get("capacity")
    if binds and (held := volume.spec.get("volumeAttributesClassName")):
        status["currentVolumeAttributesClassName"] = held
    return status


def _mark_lost(claim: View, message: str) -> Step:
    if claim.status.get("phase") == "Lost":
        return NOTHING
    step = _phase(PERSISTENTVOLUMECLAIMS, claim, {"phase": "Lost", "capacity": None, "accessModes": None})
    return msgspec.structs.replace(step, event=Event("ClaimLost", message, warning=True))


def _prebound(claim: View, volume: View | None) -> Step:
    """The next step for a claim in which the user has named the volume."""
    if volume is None:
        return Step(event=Event("FailedBinding", f'volume "{claim.spec["volumeName"]}" not found', warning=True))
    if volume.spec.get("claimRef") and not is_for(volume, claim):
        return Step(
            event=Event("FailedBinding", f'volume "{volume.name}" already bound to a different claim.', warning=True)
        )
    if not suits(volume, claim):
        return Step(event=Event("VolumeMismatch", f'volume "{volume.name}" does not fit the claim', warning=True))
    return _bind(claim, volume)


def _bind(claim: View, volume: View) -> Step:
    if not (volume.spec.get("claimRef") or {}).get("uid"):
        return _reserve(claim, volume)
    by_us = {} if claim.spec.get("volumeName") else {BOUND_BY_CONTROLLER: "yes"}
    document: Object = {
        "metadata": {"annotations": {BIND_COMPLETED: "yes", **by_us}, "resourceVersion": str(claim.revision)},
        "spec": {"volumeName": volume.name},
    }
    return Step(
        PERSISTENTVOLUMECLAIMS,
        patch(PERSISTENTVOLUMECLAIMS, claim.name, claim.namespace, document, want=Want.REVISION),
    )


def _reserve(claim: View, volume: View) -> Step:
    metadata: Object = {"resourceVersion": str(volume.revision)}
    if not volume.spec.get("claimRef"):
        metadata["annotations"] = {BOUND_BY_CONTROLLER: "yes"}
    document = {"metadata": metadata, "spec": {"claimRef": reference_to(claim)}}
    return Step(PERSISTENTVOLUMES, patch(PERSISTENTVOLUMES, volume.name, "", document, want=Want.REVISION))


def _provision(claim: View, storage_class: View | None) -> Step:
    """Ask the provisioner of the StorageClass for a volume, by an annotation on the claim."""
    if storage_class is None:
        name = class_of(claim)
        if name:
            return Step(
                event=Event("ProvisioningFailed", f'storageclass.storage.k8s.io "{name}" not found', warning=True)
            )
        text = "no persistent volumes available for this claim and no storage class is set"
        return Step(event=Event("FailedBinding", text))
    provisioner = storage_class.rest.get("provisioner", "")
    if provisioner == NO_PROVISIONER:
        return Step(event=Event("FailedBinding", "no persistent volumes available for this claim", warning=True))
    if claim.annotations.get(PROVISIONER) == provisioner:
        text = f'Waiting for a volume to be created by the provisioner "{provisioner}"'
        return Step(event=Event("ExternalProvisioning", text))
    document = {"metadata": {"annotations": {PROVISIONER: provisioner}}}
    return Step(
        PERSISTENTVOLUMECLAIMS,
        patch(PERSISTENTVOLUMECLAIMS, claim.name, claim.namespace, document, want=Want.REVISION),
    )


def plan_volume(volume: View, claim: View | None) -> Step:
    """Pure: the next step of a volume. ``claim`` is the one in its ``claimRef``, None when it no longer exists."""
    reference = volume.spec.get("claimRef")
    if not reference or not reference.get("uid"):
        return _to_phase(volume, "Available")
    if claim is None or not is_for(volume, claim):
        return _released(volume)
    name = claim.spec.get("volumeName")
    if name == volume.name:
        return _to_phase(volume, "Bound")
    if name and BOUND_BY_CONTROLLER in volume.annotations:
        return _unreserve(volume)
    return _released(volume) if name and PROVISIONED_BY in volume.annotations else NOTHING


def _released(volume: View) -> Step:
    """The next step for a volume whose claim is gone.

    A provisioned volume is removed by its provisioner, any other by the administrator.
    """
    policy = volume.spec.get("persistentVolumeReclaimPolicy", "Retain")
    if volume.status.get("phase") == "Failed":
        return NOTHING
    if policy == "Retain" or PROVISIONED_BY in volume.annotations:
        return _to_phase(volume, "Released")
    text = f"no plugin found that can {policy.lower()} this volume"
    failed = _phase(PERSISTENTVOLUMES, volume, {"phase": "Failed", "message": text})
    return msgspec.structs.replace(failed, event=Event(f"VolumeFailed{policy}", text, warning=True))


def _unreserve(volume: View) -> Step:
    """Clears the ``claimRef`` of a volume whose claim was bound to another volume, so that it is available again."""
    document = {
        "metadata": {"annotations": {BOUND_BY_CONTROLLER: None}, "resourceVersion": str(volume.revision)},
        "spec": {"claimRef": None},
    }
    return Step(PERSISTENTVOLUMES, patch(PERSISTENTVOLUMES, volume.name, "", document, want=Want.REVISION))


def _to_phase(volume: View, phase: str) -> Step:
    same = volume.status.get("phase") == phase and not volume.status.get("message")
    return NOTHING if same else _phase(PERSISTENTVOLUMES, volume, {"phase": phase, "message": None})


def _phase(kind: Kind, view: View, status: Object) -> Step:
    document = {"metadata": {"resourceVersion": str(view.revision)}, "status": status}
    return Step(kind, patch(kind, view.name, view.namespace, document, subresource="status", want=Want.REVISION))


class VolumeBinder(Controller, kind=PERSISTENTVOLUMECLAIMS):
    """Binds claims to volumes. A queue key with a slash names a claim, and one without names a volume."""

    workers: ClassVar[int] = 4

    def watches(self) -> list[Watched]:
        return [
            Watched(PERSISTENTVOLUMECLAIMS, _claim_keys, {PENDING: pending, NAMED: named_volume}),
            Watched(PERSISTENTVOLUMES, self._volume_keys, {REFERRED: referred}),
            Watched(STORAGECLASSES, self._class_keys),
            Watched(PODS, KeysUnless(self._no_claims, self._pod_keys), {CONSUMED: consumed}),
        ]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {NODES: {}}

    def _volume_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        """The volume, its claims before and after the change, and if it is free the claims that may bind to it."""
        views = [view for view in (new, old) if view is not None]
        keys = dict.fromkeys(key for view in views for key in (view.name, *referred(view)))
        claims = self.cache(PERSISTENTVOLUMECLAIMS)
        waiting = list(claims.by_index(NAMED, views[0].name))
        if new is not None and not new.spec.get("claimRef"):
            waiting += claims.by_index(PENDING, class_of(new))
        return [*keys, *(claim.key for claim in waiting)]

    def _class_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        if new is None:
            return ()
        return [claim.key for claim in self.cache(PERSISTENTVOLUMECLAIMS).by_index(PENDING, new.name)]

    def _no_claims(self) -> bool:
        return not len(self.cache(PERSISTENTVOLUMECLAIMS))

    def _pod_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        """The claims of a pod that has just been bound to a node: they may wait for their first consumer."""
        if new is None or not (keys := consumed(new)):
            return ()
        return keys if pod(new).node and (old is None or not pod(old).node) else ()

    async def reconcile(self, key: str) -> Outcome:
        if "/" not in key:
            return await self._volume(key)
        claim = self.cache(PERSISTENTVOLUMECLAIMS).get_key(key)
        if claim is None or claim.deleting:
            return DONE
        volumes = self.cache(PERSISTENTVOLUMES)
        named = volumes.get_key(claim.spec.get("volumeName") or "")
        if named is None and claim.spec.get("volumeName") and await self._volume_exists(claim.spec["volumeName"]):
            return retry(f"{key}: its volume is not in the cache yet")
        held = self.cache(STORAGECLASSES).get_key(class_of(claim))
        return await self._execute(
            key,
            PERSISTENTVOLUMECLAIMS,
            claim,
            plan_claim(claim, Snapshot(volumes.list(), named, held, self._node(claim))),
        )

    async def _volume(self, name: str) -> Outcome:
        volume = self.cache(PERSISTENTVOLUMES).get_key(name)
        if volume is None:
            return DONE
        claim = next((self.cache(PERSISTENTVOLUMECLAIMS).get_key(key) for key in referred(volume)), None)
        gone = claim is None or not is_for(volume, claim)
        if gone and (volume.spec.get("claimRef") or {}).get("uid") and await self._claim_exists(volume):
            return retry(f"{name}: its claim is not in the cache yet")
        return await self._execute(name, PERSISTENTVOLUMES, volume, plan_volume(volume, claim))

    def _node(self, claim: View) -> View | None:
        """The node that the scheduler selected for the claim, or else the node of a pod that uses it."""
        named = claim.annotations.get(SELECTED_NODE, "")
        if not named:
            users = self.cache(PODS).by_index(CONSUMED, claim.key)
            named = next((pod(user).node for user in users if pod(user).node), "")
        return self.cache(NODES).get_key(named) if named else None

    async def _volume_exists(self, name: str) -> bool:
        """Ask the server: a stale cache must not make a claim Lost."""
        return await self._read(PERSISTENTVOLUMES, name) is not None

    async def _claim_exists(self, volume: View) -> bool:
        reference = volume.spec["claimRef"]
        held = await self._read(PERSISTENTVOLUMECLAIMS, reference["name"], reference["namespace"])
        return held is not None and held["metadata"]["uid"] == reference["uid"]

    async def _read(self, kind: Kind, name: str, namespace: str = "") -> Object | None:
        try:
            return await self.client.get(kind, name, namespace)
        except StatusError as refusal:
            if refusal.code != 404:
                raise
            return None

    async def _execute(self, key: str, kind: Kind, view: View, step: Step) -> Outcome:
        if step.request is not None and step.kind is not None:
            refused = refusals(await self.write(key, step.kind, [step.request]))
            if refused:
                return retry(refused[0][2]) if refused[0][1] != "NotFound" else DONE
        if step.event is not None:
            self.event(kind, view, step.event.reason, step.event.message, warning=step.event.warning)
        return DONE


def _claim_keys(old: View | None, new: View | None) -> Iterable[str]:
    """The claim and the volume that it names."""
    views = [view for view in (new, old) if view is not None]
    return dict.fromkeys([views[0].key, *(name for view in views for name in named_volume(view))])
