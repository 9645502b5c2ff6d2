"""The built-in provisioner ``podium.io/local``: gives each claim a directory below one base path, and lets it grow.

The volume's name is derived from the claim's uid, so that a claim never gets two volumes. The directory is removed
before the volume, so that no directory is left without a volume.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any

from orchestrator.api.volumes import LOCAL_PROVISIONER, PROVISIONED_BY, PROVISIONER, SELECTED_NODE
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import compare_quantities
from orchestrator.client.cache import Index
from orchestrator.client.kinds import NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS, STORAGECLASSES, Kind
from orchestrator.client.protocol import Options, ResponseDetail
from orchestrator.client.requests import create, delete, list_, patch
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry
from orchestrator.controllers.framework.pods import get_pod_info
from orchestrator.controllers.volumes.matching import (
    BY_CLAIM,
    build_claim_ref,
    get_storage_class_name,
    list_pod_claim_keys,
)

DEFAULT_CLASS = "standard"
HOSTNAME_LABEL = "kubernetes.io/hostname"

RemoveDirectory = Callable[[str], Awaitable[None]]


def build_default_storage_class() -> Object:
    """The StorageClass ``standard`` of a new cluster."""
    metadata = {"name": DEFAULT_CLASS, "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": metadata,
        "provisioner": LOCAL_PROVISIONER,
        "reclaimPolicy": "Delete",
        "volumeBindingMode": "Immediate",
    }


def needs_provisioning(claim: View) -> bool:
    return (
        not claim.deleting
        and not claim.spec.get("volumeName")
        and claim.annotations.get(PROVISIONER) == LOCAL_PROVISIONER
    )


def needs_expansion(claim: View) -> bool:
    """Whether a bound claim requests more storage than it has.

    Admission accepts such a request only if the StorageClass allows expansion.
    """
    if (
        claim.deleting
        or claim.status.get("phase") != "Bound"
        or claim.annotations.get(PROVISIONER) != LOCAL_PROVISIONER
    ):
        return False
    return compare_quantities(get_requested_size(claim), (claim.status.get("capacity") or {}).get("storage", "0")) > 0


def get_requested_size(claim: View) -> str:
    size: str = claim.spec["resources"]["requests"]["storage"]
    return size


def build_volume(claim: View, storage_class: View, base_path: str, node: str) -> Object:
    """A volume reserved for the claim; only ``node`` can use it, or any node if that is ""."""
    name = f"pvc-{claim.uid}"
    spec: Object = {
        "accessModes": claim.spec.get("accessModes") or [],
        "capacity": {"storage": get_requested_size(claim)},
        "claimRef": build_claim_ref(claim),
        "hostPath": {"path": f"{base_path}/{claim.namespace}-{claim.name}-{name}", "type": "DirectoryOrCreate"},
        "persistentVolumeReclaimPolicy": storage_class.rest.get("reclaimPolicy", "Delete"),
        "storageClassName": get_storage_class_name(claim),
        "volumeMode": "Filesystem",
    }
    if node:
        term = {"matchExpressions": [{"key": HOSTNAME_LABEL, "operator": "In", "values": [node]}]}
        spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [term]}}
    metadata = {"name": name, "annotations": {PROVISIONED_BY: LOCAL_PROVISIONER}}
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec}


def should_reclaim(volume: View) -> bool:
    """Whether the volume was provisioned here, has lost its claim, and has the reclaim policy Delete."""
    return (
        volume.annotations.get(PROVISIONED_BY) == LOCAL_PROVISIONER
        and volume.spec.get("persistentVolumeReclaimPolicy") == "Delete"
        and volume.status.get("phase") in ("Released", "Failed")
        and not volume.deleting
    )


class VolumeProvisioner(Controller, kind=PERSISTENTVOLUMECLAIMS):
    """Provisions directory volumes. A queue key with a slash names a claim, and one without names a volume.

    If ``remove_directory`` is None, directories are never removed.
    """

    def __init__(
        self, *args: Any, base_path: str, remove_directory: RemoveDirectory | None = None, **options: Any
    ) -> None:
        super().__init__(*args, **options)
        self._base_path = base_path.rstrip("/")
        self._remove_directory = remove_directory

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(PERSISTENTVOLUMECLAIMS, _keys_for_claim), WatchedKind(PERSISTENTVOLUMES, own_keys)]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {STORAGECLASSES: {}, PODS: {BY_CLAIM: list_pod_claim_keys}}

    async def reconcile(self, key: str) -> Outcome:
        if "/" not in key:
            return await self._reclaim_volume(key)
        claim = self.cache(PERSISTENTVOLUMECLAIMS).get_key(key)
        if claim is not None and needs_expansion(claim):
            return await self._expand_volume(claim)
        if claim is None or not needs_provisioning(claim):
            return DONE
        storage_class = self.cache(STORAGECLASSES).get_key(get_storage_class_name(claim))
        if storage_class is None or f"pvc-{claim.uid}" in self.cache(PERSISTENTVOLUMES):
            return DONE
        if error := _describe_unsupported_claim(claim):
            self.event(PERSISTENTVOLUMECLAIMS, claim, "ProvisioningFailed", error, warning=True)
            return DONE
        volume = build_volume(claim, storage_class, self._base_path, await self._find_consumer_node(claim))
        failures = list_failed_writes(await self.write(key, PERSISTENTVOLUMES, [create(PERSISTENTVOLUMES, volume)]))
        if failures and failures[0][1] != "AlreadyExists":
            text = f'failed to provision volume with StorageClass "{storage_class.name}": {failures[0][2]}'
            self.event(PERSISTENTVOLUMECLAIMS, claim, "ProvisioningFailed", text, warning=True)
            return retry(failures[0][2])
        text = f"Successfully provisioned volume {volume['metadata']['name']}"
        self.event(PERSISTENTVOLUMECLAIMS, claim, "ProvisioningSucceeded", text)
        return DONE

    async def _expand_volume(self, claim: View) -> Outcome:
        """Record the larger size in the volume; the binder copies it to the claim. The directory has no size."""
        volume = self.cache(PERSISTENTVOLUMES).get_key(claim.spec.get("volumeName", ""))
        if volume is None or volume.annotations.get(PROVISIONED_BY) != LOCAL_PROVISIONER:
            return DONE
        size = get_requested_size(claim)
        if compare_quantities(size, volume.spec["capacity"]["storage"]) <= 0:
            return DONE
        change = {"metadata": {"resourceVersion": str(volume.revision)}, "spec": {"capacity": {"storage": size}}}
        failures = list_failed_writes(
            await self.write(claim.key, PERSISTENTVOLUMES, [patch(PERSISTENTVOLUMES, volume.name, "", change)])
        )
        if failures:
            return retry(failures[0][2])
        self.event(PERSISTENTVOLUMECLAIMS, claim, "VolumeResizeSuccessful", "Resize volume succeeded")
        return DONE

    async def _find_consumer_node(self, claim: View) -> str:
        """The node of the claim's first consumer; "" in a cluster of one node, where volumes need no affinity."""
        response = await self.client.request(list_(NODES, options=Options(limit=2)))
        if len(response.items or ()) < 2:
            return ""
        users = self.cache(PODS).by_index(BY_CLAIM, claim.key)
        placed = next((get_pod_info(user).node for user in users if get_pod_info(user).node), "")
        return claim.annotations.get(SELECTED_NODE, placed)

    async def _reclaim_volume(self, name: str) -> Outcome:
        volume = self.cache(PERSISTENTVOLUMES).get_key(name)
        if volume is None or not should_reclaim(volume):
            return DONE
        if self._remove_directory is not None:
            try:
                await self._remove_directory(volume.spec["hostPath"]["path"])
            except OSError as failure:
                self.event(PERSISTENTVOLUMES, volume, "VolumeFailedDelete", str(failure), warning=True)
                return retry(str(failure))
        request = delete(PERSISTENTVOLUMES, name, uid=volume.uid, want=ResponseDetail.REVISION)
        failures = list_failed_writes(await self.write(name, PERSISTENTVOLUMES, [request]))
        return retry(failures[0][2]) if failures and failures[0][1] != "NotFound" else DONE


def _describe_unsupported_claim(claim: View) -> str:
    if claim.spec.get("selector"):
        return "claim.spec.selector is not supported: expected none for a provisioned volume"
    if claim.spec.get("volumeMode", "Filesystem") != "Filesystem":
        return f"expected volumeMode Filesystem, found {claim.spec['volumeMode']}"
    return ""


def _keys_for_claim(old: View | None, new: View | None) -> Iterable[str]:
    return (new.key,) if new is not None and (needs_provisioning(new) or needs_expansion(new)) else ()
