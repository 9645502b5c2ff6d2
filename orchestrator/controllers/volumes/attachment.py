"""Attaches the volumes of CSI drivers to the nodes of the pods that use them, by VolumeAttachments.

The external attacher of each driver carries them out. A volume is detached once no pod of the node uses it and the
kubelet has unmounted it, which it tells by ``volumesInUse`` in the status of its Node.
"""

import hashlib
from collections.abc import Collection, Iterable
from typing import Any

import msgspec

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    CSIDRIVERS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    VOLUMEATTACHMENTS,
)
from orchestrator.client.metrics.components import Sample
from orchestrator.client.protocol import Request, ResponseDetail
from orchestrator.client.requests import create, delete, patch
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.pods import PENDING, get_pod_info
from orchestrator.controllers.volumes.matching import BY_CLAIM, index_by_claim_ref, list_pod_claim_keys
from orchestrator.controllers.volumes.metrics import OperationTimer, count_attachments

UNMOUNT_SECONDS = 360.0
"""After a volume has been unused for this long, it is detached from an unready node that has not unmounted it."""
OUT_OF_SERVICE = "node.kubernetes.io/out-of-service"
"""The taint by which an administrator says that a node is switched off."""
SINGLE_NODE_MODES = frozenset(("ReadWriteOnce", "ReadWriteOncePod"))

NAME_PREFIX = "csi-"
"""The name prefix of this controller's VolumeAttachments. If a volume does not exist, its attachments without the
prefix are left to their creator."""

BY_VOLUME = "persistentVolumeName"
"""Index of VolumeAttachments: their volume."""


BY_NODE = "nodeName"
"""Index of VolumeAttachments: their node."""
NODE_KEY_PREFIX = "node/"
"""The prefix of the queue keys that name a node. The other keys name a volume."""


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


def describe_attachment(volume: str, attachment: View) -> tuple[str, str] | None:
    """The reason and message of the Event about an attachment; None until its attacher has reported a result."""
    if attachment.status.get("attached"):
        return "SuccessfulAttachVolume", f'AttachVolume.Attach succeeded for volume "{volume}"'
    if message := (attachment.status.get("attachError") or {}).get("message"):
        return "FailedAttachVolume", f'AttachVolume.Attach failed for volume "{volume}" : {message}'
    return None


def describe_wait(volume: str, other_pods: Collection[str]) -> tuple[str, str]:
    """The reason and message of the Event about a pod whose volume is attached to another node."""
    cause = (
        f"used by pod(s) {', '.join(sorted(other_pods))}"
        if other_pods
        else "exclusively attached to one node, waiting on detach before it can be attached to another node"
    )
    return "FailedAttachVolume", f'Waiting for detach for volume "{volume}" Volume is already {cause}'


class AttachDetachController(Controller, kind=PERSISTENTVOLUMES):
    """A volume of a driver that attaches has one VolumeAttachment for each node that uses it."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._unused_since: dict[str, dict[str, float]] = {}
        """By volume, then by node: the monotonic time since which no pod of the node has needed the attachment."""
        self._reported: dict[str, set[tuple[str, tuple[str, str]]]] = {}
        """By volume: the uids of its pods, each with the last Event that the pod got."""
        self._timer = OperationTimer()

    def collect_samples(self) -> Iterable[Sample]:
        yield from super().collect_samples()
        yield from self._timer.list_samples()
        if all(watched.kind.label in self.caches for watched in self.watches()):
            needed_volumes = (
                volume
                for volume in self.cache(PERSISTENTVOLUMES).list()
                if "csi" in volume.spec and self._requires_attachment(volume)
                for _ in {get_pod_info(pod).node for pod in self._list_consuming_pods(volume)}
            )
            yield from count_attachments(needed_volumes, self.cache(VOLUMEATTACHMENTS).list())

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(PERSISTENTVOLUMES, own_keys),
            WatchedKind(PERSISTENTVOLUMECLAIMS, _keys_for_claim),
            WatchedKind(
                VOLUMEATTACHMENTS, self._keys_for_attachment, {BY_VOLUME: index_by_volume, BY_NODE: _index_by_node}
            ),
            WatchedKind(CSIDRIVERS, self._keys_for_driver),
            WatchedKind(
                PODS, IdleFilteredKeys(self._has_no_volumes, self._keys_for_pod), {BY_CLAIM: list_pod_claim_keys}
            ),
            WatchedKind(NODES, IdleFilteredKeys(self._has_no_drivers, self._keys_for_node)),
        ]

    def _has_no_volumes(self) -> bool:
        return not len(self.cache(PERSISTENTVOLUMES))

    def _has_no_drivers(self) -> bool:
        """Whether no driver is installed."""
        return not len(self.cache(CSIDRIVERS)) and not len(self.cache(VOLUMEATTACHMENTS))

    def _keys_for_attachment(self, old: View | None, new: View | None) -> Iterable[str]:
        if (view := new or old) is None:
            return ()
        self._timer.observe_attachment(view, self.context.clock.monotonic(), is_gone=new is None)
        return (*index_by_volume(view), NODE_KEY_PREFIX + view.spec["nodeName"])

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

    def _keys_for_node(self, old: View | None, new: View | None) -> Iterable[str]:
        """The node and its attached volumes, if the node is new, is gone, or has changed in a way that affects them."""
        node = new or old
        if node is None or (old is not None and new is not None and _fingerprint_node(old) == _fingerprint_node(new)):
            return ()
        attachments = self.cache(VOLUMEATTACHMENTS).by_index(BY_NODE, node.name)
        return [NODE_KEY_PREFIX + node.name, *(name for view in attachments for name in index_by_volume(view))]

    async def reconcile(self, key: str) -> Outcome:
        if key.startswith(NODE_KEY_PREFIX):
            return await self._report_attached_volumes(key)
        volume = self.cache(PERSISTENTVOLUMES).get_key(key)
        attachments = list(self.cache(VOLUMEATTACHMENTS).by_index(BY_VOLUME, key))
        if volume is None:
            self._unused_since.pop(key, None)
            self._reported.pop(key, None)
            managed = [view for view in attachments if view.name.startswith(NAME_PREFIX) and not view.deleting]
            return await self._write_attachments(key, [_build_detach_request(view) for view in managed])
        if "csi" not in volume.spec or not self._requires_attachment(volume):
            return DONE
        users = self._list_consuming_pods(volume)
        needed_on = {get_pod_info(view).node for view in users}
        waits = self._compute_unmount_waits(key, {view.spec["nodeName"] for view in attachments} - needed_on)
        use = VolumeUse(needed_on, {name for name, wait in waits.items() if self._may_be_mounted(volume, name, wait)})
        plan = plan_attachments(volume.spec.get("accessModes") or (), use, attachments)
        self._record_pod_events(key, users, attachments, plan)
        requests = [create(VOLUMEATTACHMENTS, build_attachment(volume, node)) for node in plan.attach]
        outcome = await self._write_attachments(key, [*requests, *map(_build_detach_request, plan.detach)])
        remaining = [waits[name] for name in plan.mounted_on if waits[name] > 0]
        return requeue_after(min(remaining)) if outcome == DONE and remaining else outcome

    def _compute_unmount_waits(self, key: str, unused_on: Iterable[str]) -> dict[str, float]:
        """For each node that no longer needs the volume, the seconds until a detach may be forced."""
        now, earlier = self.context.clock.monotonic(), self._unused_since.get(key, {})
        unused_since = self._unused_since[key] = {name: earlier.get(name, now) for name in unused_on}
        return {name: since + UNMOUNT_SECONDS - now for name, since in unused_since.items()}

    def _record_pod_events(self, key: str, users: list[View], attachments: list[View], plan: AttachmentPlan) -> None:
        """Tell each pod once whether its volume is attached, cannot be attached, or is held by another node."""
        events = {view.spec["nodeName"]: describe_attachment(key, view) for view in attachments if not view.deleting}
        other_pods = [view.name for view in users if get_pod_info(view).node in events]
        events |= dict.fromkeys(plan.waiting, describe_wait(key, other_pods))
        earlier, self._reported[key] = self._reported.get(key, set()), set()
        for view in users:
            if event := events.get(get_pod_info(view).node):
                self._reported[key].add((view.uid, event))
                if (view.uid, event) not in earlier and get_pod_info(view).phase == PENDING:
                    self.event(PODS, view, *event, warning=event[0] == "FailedAttachVolume")

    async def _report_attached_volumes(self, key: str) -> Outcome:
        """Write the Node's ``volumesAttached``, on which tools wait before they remove a drained node."""
        node = self.cache(NODES).get_key(key.removeprefix(NODE_KEY_PREFIX))
        if node is None:
            return DONE
        volumes = (
            self.cache(PERSISTENTVOLUMES).get_key(name)
            for view in self.cache(VOLUMEATTACHMENTS).by_index(BY_NODE, node.name)
            if view.status.get("attached") and not view.deleting
            for name in index_by_volume(view)
        )
        names = sorted({format_unique_volume_name(view) for view in volumes if view is not None and "csi" in view.spec})
        if names == sorted(entry["name"] for entry in node.status.get("volumesAttached") or ()):
            return DONE
        change = {"status": {"volumesAttached": [{"name": name, "devicePath": ""} for name in names] or None}}
        request = patch(NODES, node.name, "", change, subresource="status", want=ResponseDetail.REVISION)
        return await self._write_or_retry(key, NODES, request)

    async def _write_attachments(self, key: str, requests: list[Request]) -> Outcome:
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

    def _may_be_mounted(self, volume: View, node_name: str, wait_seconds: float) -> bool:
        """Whether the detach has to wait until the node reports that it has unmounted the volume."""
        node = self.cache(NODES).get_key(node_name)
        if node is None or OUT_OF_SERVICE in _list_taint_keys(node):
            return False
        is_in_use = format_unique_volume_name(volume) in _get_volumes_in_use(node)
        return is_in_use and (wait_seconds > 0 or _is_node_ready(node))


def _fingerprint_node(node: View) -> tuple[object, ...]:
    return _get_volumes_in_use(node), node.status.get("volumesAttached"), _list_taint_keys(node), _is_node_ready(node)


def _is_node_ready(node: View) -> bool:
    return conditions.is_true(node.status.get("conditions") or (), "Ready")


def _index_by_node(attachment: View) -> tuple[str, ...]:
    return (attachment.spec["nodeName"],)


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
