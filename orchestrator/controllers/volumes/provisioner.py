"""The built-in provisioner ``podium.io/local``: gives each claim a directory on one machine, and lets it grow.

The node that holds a volume creates and removes its directory at the provisioner's request. A volume gets its node
affinity only after the directory exists, and kubelets never create the directory. So a volume with an affinity but
without a directory has lost its data, and its pods do not start. While several machines could hold a volume and no pod
uses it, the volume has neither directory nor affinity. Simulated nodes store no files, so only a volume that is
ReadWriteOnce gets an affinity there.

The volume's name is derived from the claim's uid, so that a claim never gets two volumes. The directory is removed
before the volume, so that no directory is left without a volume.

After the state has gone back, a claim can have a directory that the state does not know. So before a claim from before
the daemon's start gets a directory, every machine must have answered that it has none. That includes the machines that
joined after the time of the state, as far as the daemon remembers them.
"""

from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any

from actors import ActorError, Refused
from orchestrator.api.volumes import (
    FOLLOWS_FIRST_POD,
    HOSTNAME_LABEL,
    LOCAL_PROVISIONER,
    PROVISIONED_BY,
    PROVISIONER,
    SELECTED_NODE,
    VOLUME_TYPE,
    build_node_affinity,
    format_directory_prefix,
    get_volume_path,
    has_provisioned_directory,
    is_legacy_volume,
    list_volume_nodes,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import compare_quantities
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.cache import Index
from orchestrator.client.kinds import (
    DEPLOYMENTS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    STORAGECLASSES,
    Kind,
)
from orchestrator.client.nodes.volumes import DirectoryAction, ManageVolumeDirectory, VolumeDirectory
from orchestrator.client.protocol import ResponseDetail
from orchestrator.client.requests import create, delete, patch
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import Lookups, WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.pods import PENDING, get_pod_info
from orchestrator.controllers.volumes.local_path import (
    BY_PROVISIONER,
    LOCAL_PATH_PROVISIONER,
    asks_for_local_type,
    index_by_provisioner,
)
from orchestrator.controllers.volumes.matching import (
    BY_CLAIM,
    build_claim_ref,
    get_storage_class_name,
    iter_claim_users,
    list_pod_claim_keys,
)
from orchestrator.controllers.volumes.placement import choose_holders, may_be_unused

NODE_PATH_REFUSAL = (
    "the class has the parameter nodePath, but the built-in provisioner keeps volumes in the data directory: "
    "install local-path-provisioner, or use a class without that parameter"
)
SHARED_MODES = frozenset({"ReadWriteMany", "ReadOnlyMany"})
NODE_RETRY_SECONDS = 5.0
"""The delay after a node did not answer or refused. It does not grow, so a node that returns is served at once."""

AskNode = Callable[[View, ManageVolumeDirectory], Awaitable[VolumeDirectory]]
"""Sends a request to the kubelet of a Node. Raises ``ActorError``."""


class PlacementError(Exception):
    """The directory of a volume cannot be created, found or removed at present."""


def needs_provisioning(claim: View) -> bool:
    return (
        not claim.deleting
        and not claim.spec.get("volumeName")
        and claim.annotations.get(PROVISIONER) in (LOCAL_PROVISIONER, LOCAL_PATH_PROVISIONER)
    )


def needs_expansion(claim: View) -> bool:
    """Whether a bound claim requests more storage than it has.

    Admission accepts such a request only if the StorageClass allows expansion.
    """
    if claim.deleting or claim.status.get("phase") != "Bound":
        return False
    return compare_quantities(get_requested_size(claim), (claim.status.get("capacity") or {}).get("storage", "0")) > 0


def get_requested_size(claim: View) -> str:
    size: str = claim.spec["resources"]["requests"]["storage"]
    return size


def build_volume_path(claim: View, base_path: str) -> str:
    return f"{base_path}/{format_directory_prefix(claim.namespace, claim.name)}-pvc-{claim.uid}"


def build_volume(claim: View, storage_class: View, path: str, nodes: tuple[str, ...]) -> Object:
    """A volume reserved for the claim. Only ``nodes`` can use it; it has no place yet if there are none."""
    spec: Object = {
        "accessModes": claim.spec.get("accessModes") or [],
        "capacity": {"storage": get_requested_size(claim)},
        "claimRef": build_claim_ref(claim),
        "hostPath": {"path": path, "type": "Directory"},
        "persistentVolumeReclaimPolicy": storage_class.rest.get("reclaimPolicy", "Delete"),
        "storageClassName": get_storage_class_name(claim),
        "volumeMode": "Filesystem",
    }
    if options := storage_class.rest.get("mountOptions"):
        spec["mountOptions"] = options
    if nodes:
        spec["nodeAffinity"] = build_node_affinity(nodes)
        if asks_for_local_type(claim, storage_class):  # Such a volume is valid only with a node affinity.
            spec["local"] = {"path": spec.pop("hostPath")["path"]}
    annotations = {PROVISIONED_BY: LOCAL_PROVISIONER} | ({VOLUME_TYPE: "local"} if "local" in spec else {})
    metadata = {"name": f"pvc-{claim.uid}", "annotations": annotations}
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec}


def is_local_volume(volume: View) -> bool:
    return has_provisioned_directory(volume.annotations, volume.spec)


def needs_placement(volume: View) -> bool:
    return is_local_volume(volume) and not volume.spec.get("nodeAffinity")


def should_reclaim(volume: View) -> bool:
    """Whether the volume was provisioned here, has lost its claim, and has the reclaim policy Delete."""
    return (
        is_local_volume(volume)
        and volume.spec.get("persistentVolumeReclaimPolicy") == "Delete"
        and volume.status.get("phase") in ("Released", "Failed")
        and not volume.deleting
    )


class VolumeProvisioner(Controller, kind=PERSISTENTVOLUMECLAIMS):
    """Provisions directory volumes. A queue key with a slash names a claim, and one without names a volume.

    ``base_path`` is the directory of the volumes on the provisioner's own machine. ``started_at`` is when the daemon
    started, in Unix seconds. ``list_missing_nodes`` returns the former nodes that may have used a claim of a given age.
    With ``serves_local_path``, it also provisions the claims of ``rancher.io/local-path`` until that is installed.
    """

    def __init__(
        self,
        *args: Any,
        base_path: str,
        ask_node: AskNode,
        started_at: float = 0.0,
        list_missing_nodes: Callable[[float], Iterable[str]] = lambda created: (),
        serves_local_path: bool = False,
        has_real_pods: bool = True,
        **options: Any,
    ) -> None:
        super().__init__(*args, **options)
        self._base_path = base_path.rstrip("/")
        self._placed_volumes: set[str] = set()
        """The volumes that have just got their node affinity, until their misplaced pods are deleted."""
        self._ask_node = ask_node
        self._lookups = Lookups()
        self._serves_local_path = serves_local_path
        self._has_real_pods = has_real_pods
        self._started_at = started_at
        self._list_missing_nodes = list_missing_nodes

    def watches(self) -> list[WatchedKind]:
        pod_keys = IdleFilteredKeys(lambda: not len(self.cache(PERSISTENTVOLUMES)), self._keys_for_pod)
        return [
            WatchedKind(PERSISTENTVOLUMECLAIMS, _keys_for_claim),
            WatchedKind(PERSISTENTVOLUMES, own_keys),
            WatchedKind(PODS, pod_keys, {BY_CLAIM: list_pod_claim_keys}),
            *map(self._lookups.watch, (STORAGECLASSES, PERSISTENTVOLUMES)),
        ]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {NODES: {}} | ({DEPLOYMENTS: {BY_PROVISIONER: index_by_provisioner}} if self._serves_local_path else {})

    def _keys_for_pod(self, old: View | None, new: View | None) -> Iterable[str]:
        """The volumes of a pod that has just been bound to a node."""
        if new is None or not (claim_keys := list_pod_claim_keys(new)):
            return ()
        if not get_pod_info(new).node or (old is not None and get_pod_info(old).node):
            return ()
        claims = filter(None, map(self.cache(PERSISTENTVOLUMECLAIMS).get_key, claim_keys))
        return [claim.spec.get("volumeName") or f"pvc-{claim.uid}" for claim in claims]

    async def reconcile(self, key: str) -> Outcome:
        if "/" not in key:
            return await self._reconcile_volume(key)
        self._lookups.forget(key)
        claim = self.cache(PERSISTENTVOLUMECLAIMS).get_key(key)
        if claim is not None and needs_expansion(claim):
            return await self._expand_volume(claim)
        if claim is None or not needs_provisioning(claim):
            return DONE
        storage_class = self._lookups.get_object(key, self.cache(STORAGECLASSES), get_storage_class_name(claim))
        volume = self._lookups.get_object(key, self.cache(PERSISTENTVOLUMES), f"pvc-{claim.uid}")
        if storage_class is None or volume is not None:
            return DONE
        if claim.annotations[PROVISIONER] == LOCAL_PATH_PROVISIONER:
            if not self._serves_local_path:
                return DONE
            if not self.cache(DEPLOYMENTS).empty(BY_PROVISIONER):
                return requeue_after(NODE_RETRY_SECONDS)  # It may be uninstalled before it acts.
            parameters = storage_class.rest.get("parameters") or {}
            if "nodePath" in parameters:
                self.event(PERSISTENTVOLUMECLAIMS, claim, "ProvisioningFailed", NODE_PATH_REFUSAL, warning=True)
                return DONE
            if parameters:
                text = f"the built-in provisioner ignores the parameters {', '.join(sorted(parameters))} of the class"
                self.event(PERSISTENTVOLUMECLAIMS, claim, "IgnoredParameters", text, warning=True)
        if error := _describe_unsupported_claim(claim):
            self.event(PERSISTENTVOLUMECLAIMS, claim, "ProvisioningFailed", error, warning=True)
            return DONE
        try:
            return await self._provision_volume(claim, storage_class)
        except PlacementError as failure:
            self.event(PERSISTENTVOLUMECLAIMS, claim, "ProvisioningFailed", str(failure), warning=True)
            return requeue_after(NODE_RETRY_SECONDS)

    async def _provision_volume(self, claim: View, storage_class: View) -> Outcome:
        key, path, nodes = claim.key, build_volume_path(claim, self._base_path), tuple[str, ...]()
        selected_node = claim.annotations.get(SELECTED_NODE, "")
        if node := selected_node or await self._choose_node(key, path):
            directory = await self._find_earlier_directory(claim, path)
            directory = directory or await self._request_action(node, "create", path)
            path, machine_nodes = directory.path or path, directory.nodes or (node,)
            nodes = (node,) if selected_node in machine_nodes else machine_nodes
        volume = build_volume(claim, storage_class, path, nodes)
        if not (nodes or self._has_real_pods) and SHARED_MODES.isdisjoint(volume["spec"]["accessModes"]):
            volume["metadata"]["annotations"][FOLLOWS_FIRST_POD] = "true"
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
            if claim.annotations.get(PROVISIONER) != LOCAL_PROVISIONER:
                text = "waiting for an external controller to expand this PVC"
                self.event(PERSISTENTVOLUMECLAIMS, claim, "ExternalExpanding", text)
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

    def _list_consumers(self, claim_key: str) -> list[View]:
        """The pods that use the claim and have a node."""
        return [pod for pod in self.cache(PODS).by_index(BY_CLAIM, claim_key) if get_pod_info(pod).node]

    async def _choose_node(self, claim_key: str, path: str) -> str:
        """The node of the claim's first consumer, or else a node of the cluster's only machine, or else ""."""
        for pod in iter_claim_users(self.cache(PODS), claim_key):
            if node := get_pod_info(pod).node:
                return node
        nodes = self.cache(NODES)
        first_node = next(nodes.keys(), "")
        if len(nodes) < 2:
            return first_node
        try:
            directory = await self._request_action(first_node, "inspect", path)
        except PlacementError:
            return ""  # The claim does not have to wait for this node: its first consumer decides.
        return first_node if len({name for name in directory.nodes if name in nodes}) == len(nodes) else ""

    async def _request_action(
        self, node: str, action: DirectoryAction, path: str, *, legacy: bool = False
    ) -> VolumeDirectory:
        """Ask a node to act on a directory. Raises ``PlacementError``."""
        node_view = self.cache(NODES).get_key(node)
        if node_view is None:
            raise PlacementError(f"cannot {action} the volume's directory: node {node} is not in the cluster")
        try:
            return await self._ask_node(node_view, ManageVolumeDirectory(action, path, legacy))
        except ActorError as error:
            reason = error.message if isinstance(error, Refused) else "its kubelet does not answer"
            raise PlacementError(f"node {node} cannot {action} the volume's directory: {reason}") from error

    async def _request_from_all_machines(
        self, action: DirectoryAction, path: str, *, legacy: bool
    ) -> tuple[list[VolumeDirectory], list[PlacementError]]:
        """Send the request to one node of each machine. Returns the responses and the errors."""
        directories, errors, answered = [], [], set[str]()
        for node in self.cache(NODES).list():
            if node.name not in answered:
                try:
                    directories.append(await self._request_action(node.name, action, path, legacy=legacy))
                    answered.update(directories[-1].nodes)
                except PlacementError as error:
                    errors.append(error)
        return directories, errors

    async def _reconcile_volume(self, name: str) -> Outcome:
        volume = self.cache(PERSISTENTVOLUMES).get_key(name)
        if volume is None:
            self._placed_volumes.discard(name)
            return DONE
        reclaim = should_reclaim(volume)
        try:
            if reclaim:
                return await self._reclaim_volume(volume)
            if needs_placement(volume):
                return await self._place_volume(volume)
            return await self._delete_misplaced_pods(volume) if name in self._placed_volumes else DONE
        except PlacementError as failure:
            reason = "VolumeFailedDelete" if reclaim else "VolumeFailedPlacement"
            self.event(PERSISTENTVOLUMES, volume, reason, str(failure), warning=True)
            if not reclaim and (claim := self.cache(PERSISTENTVOLUMECLAIMS).get_key(_get_claim_key(volume))):
                self.event(PERSISTENTVOLUMECLAIMS, claim, reason, str(failure), warning=True)
            return requeue_after(NODE_RETRY_SECONDS)

    async def _place_volume(self, volume: View) -> Outcome:
        """Give a volume its node affinity, as soon as a machine holds its directory."""
        claim_key, path = _get_claim_key(volume), get_volume_path(volume.spec)
        if is_legacy_volume(volume.spec):
            directory = await self._find_legacy_directory(volume)
        else:
            directory = await self._find_earlier_directory(self.cache(PERSISTENTVOLUMECLAIMS).get_key(claim_key), path)
        if directory is None and (node := await self._choose_node(claim_key, path)):
            directory = await self._request_action(node, "create", path)
        nodes = directory.nodes if directory else ()
        if not nodes and FOLLOWS_FIRST_POD in volume.annotations:
            nodes = self._find_first_host(claim_key)
        if not nodes:
            return DONE
        change = {"metadata": {"uid": volume.uid}, "spec": {"nodeAffinity": build_node_affinity(nodes)}}
        self._placed_volumes.add(volume.name)
        return await self._write_or_retry(
            volume.key, PERSISTENTVOLUMES, patch(PERSISTENTVOLUMES, volume.name, "", change)
        )

    def _find_first_host(self, claim_key: str) -> tuple[str, ...]:
        """The host name of the first consumer's node. A node that the user has created may lack that label."""
        nodes = (self.cache(NODES).get_key(get_pod_info(pod).node) for pod in self._list_consumers(claim_key))
        return next(((node.labels[HOSTNAME_LABEL],) for node in nodes if node and HOSTNAME_LABEL in node.labels), ())

    async def _find_earlier_directory(self, claim: View | None, path: str) -> VolumeDirectory | None:
        """The directory that the claim got before the state went back; None if there is none. Raises
        ``PlacementError`` unless the answer is certain."""
        certain_since = int(max(self._started_at, self.cache(PERSISTENTVOLUMECLAIMS).relisted_at))
        created = None if claim is None else claim.meta.creationTimestamp
        if created is None or parse_time(created) >= certain_since:
            return None
        missing = [node for node in self._list_missing_nodes(parse_time(created)) if node not in self.cache(NODES)]
        directories, errors = await self._request_from_all_machines("inspect", path, legacy=False)
        holders = _require_single_holder(choose_holders(directories, ()))
        if any(holder.has_files for holder in holders):
            return holders[0]
        if errors:
            raise PlacementError(f"{errors[0]}; it may have files of this claim, so start the node or delete its Node")
        if missing:
            raise PlacementError(
                f"node {missing[0]} was in the cluster before its state went back, and may have files of this claim; "
                "let that machine join again, or delete and create the claim to get an empty volume"
            )
        return holders[0] if holders else None

    async def _find_legacy_directory(self, volume: View) -> VolumeDirectory | None:
        """The directory that an earlier release created; None if no pod has used the volume yet. Raises
        ``PlacementError`` unless the answer is certain."""
        directories, errors = await self._request_from_all_machines(
            "inspect", get_volume_path(volume.spec), legacy=True
        )
        consumers = self._list_consumers(_get_claim_key(volume))
        consumer_nodes = {get_pod_info(pod).node for pod in consumers}
        holders = _require_single_holder(choose_holders(directories, consumer_nodes))
        is_in_use = any(holder.has_files and not consumer_nodes.isdisjoint(holder.nodes) for holder in holders)
        if errors and not is_in_use:
            raise errors[0]
        if holders:
            return holders[0]
        paths = [directory.path for directory in directories if directory.path]
        if paths and not may_be_unused(get_volume_path(volume.spec), self._base_path, consumers):
            raise PlacementError(f"no node has the volume's directory; restore or create {paths[0]}")
        return None

    async def _delete_misplaced_pods(self, volume: View) -> Outcome:
        """Let controllers replace the pods that were scheduled to other machines before the volume had a place."""
        nodes = list_volume_nodes(volume.spec)
        for pod in self._list_consumers(_get_claim_key(volume)):
            if pod.owner is not None and get_pod_info(pod).node not in nodes and get_pod_info(pod).phase == PENDING:
                outcome = await self._write_or_retry(
                    volume.key, PODS, delete(PODS, pod.name, pod.namespace, uid=pod.uid)
                )
                if outcome.retry:
                    return outcome
        self._placed_volumes.discard(volume.name)
        return DONE

    async def _reclaim_volume(self, volume: View) -> Outcome:
        name, legacy = volume.name, is_legacy_volume(volume.spec)
        if holders := list_volume_nodes(volume.spec):
            node = next((holder for holder in holders if holder in self.cache(NODES)), holders[0])
            await self._request_action(node, "remove", get_volume_path(volume.spec), legacy=legacy)
        elif legacy or volume.spec.get("nodeAffinity"):
            _, errors = await self._request_from_all_machines("remove", get_volume_path(volume.spec), legacy=legacy)
            if errors:
                raise errors[0]
        request = delete(PERSISTENTVOLUMES, name, uid=volume.uid, want=ResponseDetail.REVISION)
        return await self._write_or_retry(name, PERSISTENTVOLUMES, request)


def _require_single_holder(holders: list[VolumeDirectory]) -> list[VolumeDirectory]:
    if len(holders) > 1:
        names = " and ".join(holder.nodes[0] for holder in holders)
        raise PlacementError(f"nodes {names} have different files for this volume; set its nodeAffinity to choose")
    return holders


def _get_claim_key(volume: View) -> str:
    reference = volume.spec.get("claimRef") or {}
    return f"{reference.get('namespace', '')}/{reference.get('name', '')}"


def _describe_unsupported_claim(claim: View) -> str:
    if claim.spec.get("selector"):
        return "claim.spec.selector is not supported: expected none for a provisioned volume"
    if claim.spec.get("volumeMode", "Filesystem") != "Filesystem":
        return f"expected volumeMode Filesystem, found {claim.spec['volumeMode']}"
    return ""


def _keys_for_claim(old: View | None, new: View | None) -> Iterable[str]:
    """A claim that no longer needs a volume is queued too, so that its lookups are forgotten."""
    return {view.key for view in (old, new) if view is not None and (needs_provisioning(view) or needs_expansion(view))}
