"""Binding of PersistentVolumeClaims and PersistentVolumes, one to one.

Binding takes three writes: the volume's ``claimRef`` (at the revision at which the volume was free, so that of two
claims only one succeeds), the claim's ``volumeName``, and the phase of both. Each reconcile does one of them, so an
interrupted binding continues from what is stored.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Any, ClassVar

import msgspec

from orchestrator.api.volumes import (
    BETA_PROVISIONER,
    BIND_COMPLETED,
    BOUND_BY_CONTROLLER,
    DEFAULT_CLASS,
    DEFAULT_CLASS_ANNOTATIONS,
    LOCAL_PROVISIONER,
    NO_PROVISIONER,
    PROVISIONED_BY,
    PROVISIONER,
    SELECTED_NODE,
    WAIT,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.meta import find_newest_default
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.kinds import NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS, STORAGECLASSES, Kind
from orchestrator.client.metrics.components import Sample
from orchestrator.client.protocol import Request, ResponseDetail
from orchestrator.client.requests import patch
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import Lookups, WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry
from orchestrator.controllers.framework.pods import get_pod_info
from orchestrator.controllers.volumes.matching import (
    BY_CLAIM,
    BY_CLAIM_REF,
    BY_PENDING_CLASS,
    BY_VOLUME_NAME,
    build_claim_ref,
    find_mismatch,
    find_reserved_volume,
    get_storage_class_name,
    has_storage_class,
    index_by_claim_ref,
    index_by_volume_name,
    index_pending_by_class,
    is_reserved_for,
    list_pod_claim_keys,
)
from orchestrator.controllers.volumes.metrics import OperationTimer, count_volumes_and_claims
from orchestrator.controllers.volumes.unbound import FreeVolumes, WaitingClaims

PRE_RESIZE_CAPACITY = "volume.alpha.kubernetes.io/pre-resize-capacity"
WITHHOLD_SECONDS = 1.0
"""The longest time for which other claims skip a volume whose reservation the cache does not show."""


class PlannedEvent(msgspec.Struct, frozen=True):
    """A Kubernetes Event to record."""

    reason: str
    message: str
    warning: bool = False


class BindingStep(msgspec.Struct, frozen=True):
    """The next write and the Event about it, both optional."""

    kind: Kind | None = None
    request: Request | None = None
    event: PlannedEvent | None = None


NO_STEP = BindingStep()


class ClaimSnapshot(msgspec.Struct, frozen=True):
    """What the next step of a claim is decided from."""

    volumes: Iterable[View]
    """The volumes that are reserved for the claim."""
    named_volume: View | None
    """The volume in the claim's ``volumeName``."""
    storage_class: View | None
    node: View | None
    """The node of the claim's first consumer, if known."""
    default_class: str = ""
    """The name of the default StorageClass; "" if there is none."""
    unscheduled_pods: Sequence[str] = ()
    """The names of the pods that use the claim and have no node yet."""


def plan_claim(claim: View, snapshot: ClaimSnapshot) -> BindingStep:
    """Pure: the next step of a claim that needs no free volume, or that no free volume suits."""
    name = claim.spec.get("volumeName")
    if BIND_COMPLETED in claim.annotations:
        return _plan_bound_claim(claim, snapshot.named_volume)
    if name:
        return _plan_prebound_claim(claim, snapshot.named_volume)
    if (reserved := find_reserved_volume(claim, snapshot.volumes)) is not None:
        return _plan_binding(claim, reserved)
    if _waits_for_consumer(snapshot):
        return BindingStep(event=_build_waiting_event(snapshot.unscheduled_pods))
    if snapshot.default_class and not has_storage_class(claim):
        return _plan_default_class(claim, snapshot.default_class)
    return _plan_provisioning(claim, snapshot.storage_class)


def _needs_free_volume(claim: View, snapshot: ClaimSnapshot) -> bool:
    has_volume = BIND_COMPLETED in claim.annotations or claim.spec.get("volumeName")
    return not (has_volume or find_reserved_volume(claim, snapshot.volumes) or _waits_for_consumer(snapshot))


def _build_waiting_event(pod_names: Sequence[str]) -> PlannedEvent:
    if not pod_names:
        return PlannedEvent(WAIT, "waiting for first consumer to be created before binding")
    noun = "pod" if len(pod_names) == 1 else "pods"
    return PlannedEvent("WaitForPodScheduled", f"waiting for {noun} {','.join(pod_names)} to be scheduled")


def _plan_default_class(claim: View, class_name: str) -> BindingStep:
    """Give the default StorageClass to a claim that was created while there was none."""
    document = {"metadata": {"resourceVersion": str(claim.revision)}, "spec": {"storageClassName": class_name}}
    return BindingStep(
        PERSISTENTVOLUMECLAIMS,
        patch(PERSISTENTVOLUMECLAIMS, claim.name, claim.namespace, document, want=ResponseDetail.REVISION),
    )


def _waits_for_consumer(snapshot: ClaimSnapshot) -> bool:
    storage_class = snapshot.storage_class
    return storage_class is not None and storage_class.rest.get("volumeBindingMode") == WAIT and snapshot.node is None


def _plan_bound_claim(claim: View, volume: View | None) -> BindingStep:
    """A bound claim is Lost while its volume is gone or belongs to another claim."""
    if not claim.spec.get("volumeName"):
        return _plan_lost_claim(
            claim, "Bound claim has lost reference to PersistentVolume. Data on the volume is lost!"
        )
    if volume is None:
        return _plan_lost_claim(claim, "Bound claim has lost its PersistentVolume. Data on the volume is lost!")
    reference = volume.spec.get("claimRef")
    if reference and not is_reserved_for(volume, claim):
        text = "Two claims are bound to the same volume, this one is bound incorrectly"
        return _plan_lost_claim(claim, text, reason="ClaimMisbound")
    if not reference or not reference.get("uid"):
        return _plan_reservation(claim, volume)
    status = _build_bound_status(claim, volume)
    return (
        NO_STEP if status.items() <= claim.status.items() else _build_status_step(PERSISTENTVOLUMECLAIMS, claim, status)
    )


def _build_bound_status(claim: View, volume: View) -> Object:
    """The status of a bound claim.

    The capacity and the VolumeAttributesClass are copied from the volume only at binding; later the driver's resizer
    updates them. Volumes of the built-in provisioner have no resizer and no file system to enlarge, so their capacity
    is always copied.
    """
    status: Object = {"phase": "Bound", "accessModes": volume.spec.get("accessModes")}
    is_binding = claim.status.get("phase") != "Bound"
    if is_binding or volume.annotations.get(PROVISIONED_BY) == LOCAL_PROVISIONER:
        status["capacity"] = volume.spec.get("capacity")
    if is_binding and PRE_RESIZE_CAPACITY in volume.annotations:  # A node has yet to expand the file system.
        with suppress(ValueError):
            status["capacity"] = {"storage": str(Quantity.parse(volume.annotations[PRE_RESIZE_CAPACITY]))}
    if is_binding and (attributes_class := volume.spec.get("volumeAttributesClassName")):
        status["currentVolumeAttributesClassName"] = attributes_class
    return status


def _plan_lost_claim(claim: View, message: str, *, reason: str = "ClaimLost") -> BindingStep:
    if claim.status.get("phase") == "Lost":
        return NO_STEP
    step = _build_status_step(PERSISTENTVOLUMECLAIMS, claim, {"phase": "Lost", "capacity": None, "accessModes": None})
    return msgspec.structs.replace(step, event=PlannedEvent(reason, message, warning=True))


def _plan_prebound_claim(claim: View, volume: View | None) -> BindingStep:
    """The next step for a claim in which the user has named the volume."""
    if volume is None:
        return BindingStep(
            event=PlannedEvent("FailedBinding", f'volume "{claim.spec["volumeName"]}" not found', warning=True)
        )
    if volume.spec.get("claimRef") and not is_reserved_for(volume, claim):
        return BindingStep(
            event=PlannedEvent(
                "FailedBinding", f'volume "{volume.name}" already bound to a different claim.', warning=True
            )
        )
    # A volume and a claim that name each other are bound without any check.
    if not volume.spec.get("claimRef") and (mismatch := find_mismatch(volume, claim)):
        text = f'Cannot bind to requested volume "{volume.name}": {mismatch}'
        return BindingStep(event=PlannedEvent("VolumeMismatch", text, warning=True))
    return _plan_binding(claim, volume)


def _plan_binding(claim: View, volume: View) -> BindingStep:
    if not (volume.spec.get("claimRef") or {}).get("uid"):
        return _plan_reservation(claim, volume)
    controller_annotation = {} if claim.spec.get("volumeName") else {BOUND_BY_CONTROLLER: "yes"}
    document: Object = {
        "metadata": {
            "annotations": {BIND_COMPLETED: "yes", **controller_annotation},
            "resourceVersion": str(claim.revision),
        },
        "spec": {"volumeName": volume.name},
    }
    return BindingStep(
        PERSISTENTVOLUMECLAIMS,
        patch(PERSISTENTVOLUMECLAIMS, claim.name, claim.namespace, document, want=ResponseDetail.REVISION),
    )


def _plan_reservation(claim: View, volume: View) -> BindingStep:
    metadata: Object = {"resourceVersion": str(volume.revision)}
    if not volume.spec.get("claimRef"):
        metadata["annotations"] = {BOUND_BY_CONTROLLER: "yes"}
    document = {"metadata": metadata, "spec": {"claimRef": build_claim_ref(claim)}}
    return BindingStep(
        PERSISTENTVOLUMES, patch(PERSISTENTVOLUMES, volume.name, "", document, want=ResponseDetail.REVISION)
    )


def _plan_provisioning(claim: View, storage_class: View | None) -> BindingStep:
    """Ask the provisioner of the StorageClass for a volume, by an annotation on the claim."""
    if storage_class is None:
        name = get_storage_class_name(claim)
        if name:
            return BindingStep(
                event=PlannedEvent(
                    "ProvisioningFailed", f'storageclass.storage.k8s.io "{name}" not found', warning=True
                )
            )
        text = "no persistent volumes available for this claim and no storage class is set"
        return BindingStep(event=PlannedEvent("FailedBinding", text))
    provisioner = storage_class.rest.get("provisioner", "")
    if provisioner == NO_PROVISIONER:
        text = f"no persistent volumes available for this claim, and {provisioner} creates none"
        return BindingStep(event=PlannedEvent("ProvisioningFailed", text, warning=True))
    if claim.annotations.get(PROVISIONER) == provisioner:
        text = f'Waiting for a volume to be created by the provisioner "{provisioner}"'
        return BindingStep(event=PlannedEvent("ExternalProvisioning", text))
    document = {"metadata": {"annotations": {PROVISIONER: provisioner, BETA_PROVISIONER: provisioner}}}
    return BindingStep(
        PERSISTENTVOLUMECLAIMS,
        patch(PERSISTENTVOLUMECLAIMS, claim.name, claim.namespace, document, want=ResponseDetail.REVISION),
    )


def plan_volume(volume: View, claim: View | None) -> BindingStep:
    """Pure: the next step of a volume. ``claim`` is the one in its ``claimRef``, None when it no longer exists."""
    reference = volume.spec.get("claimRef")
    if not reference or not reference.get("uid"):
        return _plan_volume_phase(volume, "Available")
    if claim is None or not is_reserved_for(volume, claim):
        return _plan_released_volume(volume)
    name = claim.spec.get("volumeName")
    if name == volume.name:
        return _plan_volume_phase(volume, "Bound")
    if not name:
        return NO_STEP
    if PROVISIONED_BY in volume.annotations and volume.spec.get("persistentVolumeReclaimPolicy") == "Delete":
        return _plan_released_volume(volume)
    return _plan_unreservation(volume)


def _plan_released_volume(volume: View) -> BindingStep:
    """The next step for a volume whose claim is gone.

    A provisioned volume or a CSI volume is removed by its provisioner, any other by the administrator.
    """
    policy = volume.spec.get("persistentVolumeReclaimPolicy", "Retain")
    if volume.status.get("phase") == "Failed":
        return NO_STEP
    if policy == "Retain" or PROVISIONED_BY in volume.annotations or (policy == "Delete" and "csi" in volume.spec):
        return _plan_volume_phase(volume, "Released")
    text = f"no plugin found that can {policy.lower()} this volume"
    failed = _build_status_step(PERSISTENTVOLUMES, volume, {"phase": "Failed", "message": text})
    return msgspec.structs.replace(failed, event=PlannedEvent(f"VolumeFailed{policy}", text, warning=True))


def _plan_unreservation(volume: View) -> BindingStep:
    """Frees a volume whose claim was bound to another volume. A reservation that a user made keeps the claim's name."""
    document = {
        "metadata": {"annotations": {BOUND_BY_CONTROLLER: None}, "resourceVersion": str(volume.revision)},
        "spec": {"claimRef": None if BOUND_BY_CONTROLLER in volume.annotations else {"uid": None}},
    }
    return BindingStep(
        PERSISTENTVOLUMES, patch(PERSISTENTVOLUMES, volume.name, "", document, want=ResponseDetail.REVISION)
    )


def _plan_volume_phase(volume: View, phase: str) -> BindingStep:
    same = volume.status.get("phase") == phase and not volume.status.get("message")
    return NO_STEP if same else _build_status_step(PERSISTENTVOLUMES, volume, {"phase": phase, "message": None})


def _build_status_step(kind: Kind, view: View, status: Object) -> BindingStep:
    document = {"metadata": {"resourceVersion": str(view.revision)}, "status": status}
    return BindingStep(
        kind, patch(kind, view.name, view.namespace, document, subresource="status", want=ResponseDetail.REVISION)
    )


class VolumeBinder(Controller, kind=PERSISTENTVOLUMECLAIMS):
    """Binds claims to volumes. A queue key with a slash names a claim, and one without names a volume."""

    workers: ClassVar[int] = 4

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._free_volumes = FreeVolumes()
        self._waiting_claims = WaitingClaims(self._find_consumer_node)
        self._lookups = Lookups()
        self._timer = OperationTimer()
        self._offers: dict[str, str] = {}
        """By the key of a queued claim: the free volume that goes to the next claim unless this claim takes it."""

    def collect_samples(self) -> Iterable[Sample]:
        yield from super().collect_samples()
        yield from self._timer.list_samples()
        volumes, claims = self.caches.get(PERSISTENTVOLUMES.label), self.caches.get(PERSISTENTVOLUMECLAIMS.label)
        if volumes is not None and claims is not None:
            yield from count_volumes_and_claims(volumes.list(), claims.list())

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(
                PERSISTENTVOLUMECLAIMS,
                own_keys,
                {BY_PENDING_CLASS: index_pending_by_class, BY_VOLUME_NAME: index_by_volume_name},
            ),
            WatchedKind(PERSISTENTVOLUMES, self._keys_for_volume, {BY_CLAIM_REF: index_by_claim_ref}),
            WatchedKind(STORAGECLASSES, self._keys_for_storage_class),
            WatchedKind(
                PODS, IdleFilteredKeys(self._has_no_claims, self._keys_for_pod), {BY_CLAIM: list_pod_claim_keys}
            ),
            *map(self._lookups.watch, (NODES, PERSISTENTVOLUMECLAIMS)),
        ]

    def _keys_for_volume(self, old: View | None, new: View | None) -> Iterable[str]:
        """The volume, its claims before and after the change, and the claims that name it."""
        views = [view for view in (new, old) if view is not None]
        keys = dict.fromkeys(key for view in views for key in (view.name, *index_by_claim_ref(view)))
        waiting = self.cache(PERSISTENTVOLUMECLAIMS).by_index(BY_VOLUME_NAME, views[0].name)
        self._free_volumes.set_volume(views[0].name, new)
        self._timer.observe_volume(views[0].name, new, self.context.clock.monotonic())
        return [*keys, *(claim.key for claim in waiting)]

    def _keys_for_storage_class(self, old: View | None, new: View | None) -> Iterable[str]:
        claims = self.cache(PERSISTENTVOLUMECLAIMS)
        # The class may have become the default, which the claims without a class then get.
        return [claim.key for name in (*own_keys(old, new), "") for claim in claims.by_index(BY_PENDING_CLASS, name)]

    def _has_no_claims(self) -> bool:
        return not len(self.cache(PERSISTENTVOLUMECLAIMS))

    def _keys_for_pod(self, old: View | None, new: View | None) -> Iterable[str]:
        """The claims of a pod that is new or has just got a node: they may wait for their first consumer."""
        if new is None or not (keys := list_pod_claim_keys(new)):
            return ()
        return keys if old is None or get_pod_info(old).node != get_pod_info(new).node else ()

    async def reconcile(self, key: str) -> Outcome:
        self._lookups.forget(key)
        if "/" not in key:
            return await self._reconcile_volume(key)
        offered = self._offers.pop(key, "")
        try:
            return await self._reconcile_claim(key)
        finally:
            self._offer_volume(offered)

    def _offer_volume(self, name: str) -> None:
        """If the volume is free, queue one waiting claim that it suits."""
        volume = self._free_volumes.views.get(name)
        while volume is not None and (key := self._waiting_claims.take_claim(volume)):
            self.queue.add(key, (volume.revision,))
            if self._offers.setdefault(key, name) == name:
                return

    def _refresh_free_volume(self, name: str) -> None:
        self._free_volumes.set_volume(name, self.cache(PERSISTENTVOLUMES).get_key(name))
        self._offer_volume(name)

    async def _reconcile_claim(self, key: str) -> Outcome:
        claim = self.cache(PERSISTENTVOLUMECLAIMS).get_key(key)
        self._timer.observe_claim(key, claim, self.context.clock.monotonic())
        if claim is None or claim.deleting:
            self._waiting_claims.discard_claim(key)
            return DONE
        volumes = self.cache(PERSISTENTVOLUMES)
        named_volume_view = volumes.get_key(claim.spec.get("volumeName") or "")
        if (
            named_volume_view is None
            and claim.spec.get("volumeName")
            and await self._volume_exists(claim.spec["volumeName"])
        ):
            return retry(f"{key}: its volume is not in the cache yet")
        snapshot = self._take_snapshot(claim, named_volume_view)
        if _needs_free_volume(claim, snapshot):
            if (volume := self._free_volumes.find_best_volume(claim, snapshot.node)) is not None:
                self._waiting_claims.discard_claim(key)
                return await self._reserve_free_volume(claim, volume)
            self._waiting_claims.add_claim(claim)
        else:
            self._waiting_claims.discard_claim(key)
        return await self._execute_step(key, PERSISTENTVOLUMECLAIMS, claim, plan_claim(claim, snapshot))

    async def _reserve_free_volume(self, claim: View, volume: View) -> Outcome:
        """Other claims skip the volume meanwhile, because all of them would choose it and get a conflict."""
        self._free_volumes.set_volume(volume.name, None)
        outcome = None
        try:
            outcome = await self._execute_step(claim.key, self.kind, claim, _plan_reservation(claim, volume))
        finally:
            if outcome != DONE:
                self._refresh_free_volume(volume.name)
        for key in (volume.name, claim.key):  # No event follows if the volume is gone or the state goes back.
            self.queue.add_after(key, WITHHOLD_SECONDS, ())
        return outcome

    def _take_snapshot(self, claim: View, named_volume: View | None) -> ClaimSnapshot:
        classes = self.cache(STORAGECLASSES)
        users = () if claim.spec.get("volumeName") else self.cache(PODS).by_index(BY_CLAIM, claim.key)
        defaults = () if has_storage_class(claim) else classes.list()
        return ClaimSnapshot(
            self.cache(PERSISTENTVOLUMES).by_index(BY_CLAIM_REF, claim.key),
            named_volume,
            classes.get_key(get_storage_class_name(claim)),
            self._find_consumer_node(claim),
            find_newest_default(
                ({"metadata": view.metadata} for view in defaults), DEFAULT_CLASS_ANNOTATIONS, DEFAULT_CLASS
            ),
            sorted(pod.name for pod in users if not get_pod_info(pod).node and not get_pod_info(pod).finished),
        )

    async def _reconcile_volume(self, name: str) -> Outcome:
        self._refresh_free_volume(name)
        volume = self.cache(PERSISTENTVOLUMES).get_key(name)
        if volume is None:
            return DONE
        claims = self.cache(PERSISTENTVOLUMECLAIMS)
        claim = next((self._lookups.get_object(name, claims, key) for key in index_by_claim_ref(volume)), None)
        claim_missing = claim is None or not is_reserved_for(volume, claim)
        if claim_missing and (volume.spec.get("claimRef") or {}).get("uid") and await self._claim_exists(volume):
            return retry(f"{name}: its claim is not in the cache yet")
        return await self._execute_step(name, PERSISTENTVOLUMES, volume, plan_volume(volume, claim))

    def _find_consumer_node(self, claim: View) -> View | None:
        """The node that the scheduler selected for the claim. A pod that bypasses the scheduler selects none."""
        node_name = claim.annotations.get(SELECTED_NODE, "")
        is_needed = node_name and not claim.spec.get("volumeName")
        return self._lookups.get_object(claim.key, self.cache(NODES), node_name) if is_needed else None

    async def _volume_exists(self, name: str) -> bool:
        """Ask the server: a stale cache must not make a claim Lost."""
        return await self._fetch_live_object(PERSISTENTVOLUMES, name) is not None

    async def _claim_exists(self, volume: View) -> bool:
        reference = volume.spec["claimRef"]
        if not (reference.get("name") and reference.get("namespace")):
            return False
        live_claim = await self._fetch_live_object(PERSISTENTVOLUMECLAIMS, reference["name"], reference["namespace"])
        return live_claim is not None and live_claim["metadata"]["uid"] == reference["uid"]

    async def _fetch_live_object(self, kind: Kind, name: str, namespace: str = "") -> Object | None:
        try:
            return await self.client.get(kind, name, namespace)
        except StatusError as error:
            if error.code != 404:
                raise
            return None

    async def _execute_step(self, key: str, kind: Kind, view: View, step: BindingStep) -> Outcome:
        if step.request is not None and step.kind is not None:
            failures = list_failed_writes(await self.write(key, step.kind, [step.request]))
            if failures:
                return retry(failures[0][2]) if failures[0][1] != "NotFound" else DONE
        if step.event is not None:
            self.event(kind, view, step.event.reason, step.event.message, warning=step.event.warning)
        return DONE
