"""Attaches the volumes of CSI drivers to the nodes of the pods that use them, by VolumeAttachments.

The external attacher of each driver carries them out. A volume is detached once no pod of the node uses it and the
kubelet has unmounted it, which it tells by ``volumesInUse`` in the status of its Node.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterable

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.kinds import (
    CSIDRIVERS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    VOLUMEATTACHMENTS,
)
from orchestrator.client.protocol import Request, ResponseDetail
from orchestrator.client.requests import create, delete
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.pods import get_pod_info
from orchestrator.controllers.volumes.matching import BY_CLAIM, index_by_claim_ref, list_pod_claim_keys

UNMOUNT_SECONDS = 360.0
"""After this long a volume is detached from a node that is not ready, whatever its last status said."""
OUT_OF_SERVICE = "node.kubernetes.io/out-of-service"
"""The taint by which an administrator says that a node is switched off."""
SINGLE_NODE_MODES = frozenset(("ReadWriteOnce", "ReadWriteOncePod"))

NAME_PREFIX = "csi-"
"""The name prefix of this controller's VolumeAttachments. If a volume does not exist, its attachments without the
prefix are left to their creator."""

BY_VOLUME = "persistentVolumeName"
"""Index of VolumeAttachments: their volume."""


class VolumeUse(msgspec.Struct, frozen=True):
    """The nodes that need a volume (``needed_on``), and those that may still have it mounted (``mounted_on``)."""

    needed_on: Collection[str]
    mounted_on: Collection[str]


class AttachmentPlan(msgspec.Struct, frozen=True):
    """The next changes for one volume. ``waiting`` lists the nodes whose pods must wait until the volume is detached
    from another node."""

    attach: tuple[str, ...] = ()
    detach: tuple[View, ...] = ()
    waiting: tuple[str, ...] = ()
    mounted_on: tuple[str, ...] = ()


def plan_attachments(modes: Collection[str], use: VolumeUse, attachments: Iterable[View]) -> AttachmentPlan:
    """Pure: the next changes for one volume. ``attachments`` are its own."""
    present = {view.spec["nodeName"]: view for view in attachments}
    missing = sorted(set(use.needed_on) - present.keys())
    unused = [view for name, view in sorted(present.items()) if name not in use.needed_on]
    detach = tuple(view for view in unused if view.spec["nodeName"] not in use.mounted_on and not view.deleting)
    still_mounted = tuple(view.spec["nodeName"] for view in unused if view.spec["nodeName"] in use.mounted_on)
    if SINGLE_NODE_MODES.issuperset(modes):
        attachable = () if present else tuple(missing[:1])
        return AttachmentPlan(
            attachable, detach, tuple(name for name in missing if name not in attachable), still_mounted
        )
    return AttachmentPlan(tuple(missing), detach, (), still_mounted)


def build_attachment(volume: View, node: str) -> Object:
    source = volume.spec["csi"]
    name = hashlib.sha256(f"{source['volumeHandle']}{source['driver']}{node}".encode()).hexdigest()
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "VolumeAttachment",
        "metadata": {"name": f"{NAME_PREFIX}{name}"},
        "spec": {"attacher": source["driver"], "nodeName": node, "source": {"persistentVolumeName": volume.name}},
    }


def format_unique_volume_name(volume: View) -> str:
    """The name under which a CSI volume appears in a Node's ``status.volumesInUse``."""
    source = volume.spec["csi"]
    return f"kubernetes.io/csi/{source['driver']}^{source['volumeHandle']}"


def index_by_volume(view: View) -> tuple[str, ...]:
    name = view.spec["source"].get("persistentVolumeName")
    return (name,) if name else ()


class AttachDetachController(Controller, kind=PERSISTENTVOLUMES):
    """A volume of a driver that attaches has one VolumeAttachment for each node that uses it."""

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(PERSISTENTVOLUMES, own_keys),
            WatchedKind(PERSISTENTVOLUMECLAIMS, _keys_for_claim),
            WatchedKind(VOLUMEATTACHMENTS, _keys_for_attachment, {BY_VOLUME: index_by_volume}),
            WatchedKind(CSIDRIVERS, self._keys_for_driver),
            WatchedKind(
                PODS, IdleFilteredKeys(self._has_no_drivers, self._keys_for_pod), {BY_CLAIM: list_pod_claim_keys}
            ),
            WatchedKind(NODES, IdleFilteredKeys(self._has_no_drivers, self._volume_keys_for_node)),
        ]

    def _has_no_drivers(self) -> bool:
        """Whether no driver is installed."""
        return not len(self.cache(CSIDRIVERS)) and not len(self.cache(VOLUMEATTACHMENTS))

    def _keys_for_driver(self, old: View | None, new: View | None) -> Iterable[str]:
        name = (new or old).name  # type: ignore[union-attr]
        volumes = self.cache(PERSISTENTVOLUMES).list()
        return [view.name for view in volumes if (view.spec.get("csi") or {}).get("driver") == name]

    def _keys_for_pod(self, old: View | None, new: View | None) -> Iterable[str]:
        view = new or old
        if view is None or not (claims := list_pod_claim_keys(view)):
            return ()
        if (
            old is not None
            and new is not None
            and (get_pod_info(old).node, get_pod_info(old).finished)
            == (
                get_pod_info(new).node,
                get_pod_info(new).finished,
            )
        ):
            return ()
        claim_views = (self.cache(PERSISTENTVOLUMECLAIMS).get_key(key) for key in claims)
        return [name for claim in claim_views if claim is not None for name in _keys_for_claim(None, claim)]

    def _volume_keys_for_node(self, old: View | None, new: View | None) -> Iterable[str]:
        """The volumes that are attached to a node that is gone, or that has unmounted some."""
        if old is None or (
            new is not None
            and _get_volumes_in_use(old) == _get_volumes_in_use(new)
            and _list_taint_keys(old) == _list_taint_keys(new)
        ):
            return ()
        attachments = self.cache(VOLUMEATTACHMENTS).list()
        return [name for view in attachments if view.spec["nodeName"] == old.name for name in index_by_volume(view)]

    async def reconcile(self, key: str) -> Outcome:
        volume = self.cache(PERSISTENTVOLUMES).get_key(key)
        attachments = list(self.cache(VOLUMEATTACHMENTS).by_index(BY_VOLUME, key))
        if volume is None:
            managed = [view for view in attachments if view.name.startswith(NAME_PREFIX) and not view.deleting]
            return await self._write_or_retry(key, [_build_detach_request(view) for view in managed])
        if "csi" not in volume.spec or not self._requires_attachment(volume):
            return DONE
        users = self._list_consuming_pods(volume)
        use = VolumeUse({get_pod_info(view).node for view in users}, self._find_mounting_nodes(volume, attachments))
        plan = plan_attachments(volume.spec.get("accessModes") or (), use, attachments)
        for view in users:
            if get_pod_info(view).node in plan.waiting:
                attached_nodes = ", ".join(attachment.spec["nodeName"] for attachment in attachments)
                text = (
                    f'Multi-Attach error for volume "{key}" Volume is already exclusively attached to {attached_nodes}'
                )
                self.event(PODS, view, "FailedAttachVolume", text, warning=True)
        requests = [create(VOLUMEATTACHMENTS, build_attachment(volume, node)) for node in plan.attach]
        outcome = await self._write_or_retry(key, [*requests, *map(_build_detach_request, plan.detach)])
        return requeue_after(UNMOUNT_SECONDS) if outcome == DONE and plan.mounted_on else outcome

    async def _write_or_retry(self, key: str, requests: list[Request]) -> Outcome:
        if not requests:
            return DONE
        failures = list_failed_writes(await self.write(key, VOLUMEATTACHMENTS, requests))
        errors = [message for _, reason, message in failures if reason not in ("NotFound", "AlreadyExists")]
        return retry(errors[0]) if errors else DONE

    def _requires_attachment(self, volume: View) -> bool:
        """Whether the volume's driver requires attachment. A driver without a CSIDriver object does."""
        driver = self.cache(CSIDRIVERS).get_key(volume.spec["csi"]["driver"])
        return driver is None or bool(driver.spec.get("attachRequired", True))

    def _list_consuming_pods(self, volume: View) -> list[View]:
        """The pods on nodes that use the volume and have not finished."""
        pods = []
        for key in index_by_claim_ref(volume):
            claim = self.cache(PERSISTENTVOLUMECLAIMS).get_key(key)
            if claim is not None and claim.spec.get("volumeName") == volume.name:
                pods += [view for view in self.cache(PODS).by_index(BY_CLAIM, key) if _is_running_on_node(view)]
        return pods

    def _find_mounting_nodes(self, volume: View, attachments: Iterable[View]) -> set[str]:
        """The nodes that may still have the volume mounted."""
        node_names, volume_name = set(), format_unique_volume_name(volume)
        for view in attachments:
            node = self.cache(NODES).get_key(view.spec["nodeName"])
            if node is not None and volume_name in _get_volumes_in_use(node) and not self._is_node_lost(node):
                node_names.add(node.name)
        return node_names

    def _is_node_lost(self, node: View) -> bool:
        if OUT_OF_SERVICE in _list_taint_keys(node):
            return True
        ready = next(
            (condition for condition in node.status.get("conditions") or () if condition["type"] == "Ready"), None
        )
        if ready is None or ready["status"] == "True":
            return False
        return self.now() - self.correct_timestamp(parse_time(ready["lastTransitionTime"])) >= UNMOUNT_SECONDS


def _is_running_on_node(view: View) -> bool:
    pod_info = get_pod_info(view)
    return bool(pod_info.node) and not pod_info.finished


def _get_volumes_in_use(node: View) -> list[str]:
    return node.status.get("volumesInUse") or []


def _list_taint_keys(node: View) -> list[str]:
    return [taint["key"] for taint in node.spec.get("taints") or ()]


def _build_detach_request(view: View) -> Request:
    return delete(VOLUMEATTACHMENTS, view.name, uid=view.uid, want=ResponseDetail.REVISION)


def _keys_for_claim(old: View | None, new: View | None) -> Iterable[str]:
    """The volumes of a claim."""
    names = [view.spec.get("volumeName") for view in (new, old) if view is not None]
    return dict.fromkeys(name for name in names if name)


def _keys_for_attachment(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    return index_by_volume(view) if view is not None else ()
