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
from orchestrator.client.protocol import Request, Want
from orchestrator.client.requests import create, delete
from orchestrator.client.subscription import KeysUnless
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched, own_keys
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, requeue_after, retry
from orchestrator.controllers.machinery.pods import pod
from orchestrator.controllers.volumes.matching import CONSUMED, consumed, referred

UNMOUNT_SECONDS = 360.0
"""After this long a volume is detached from a node that is not ready, whatever its last status said."""
OUT_OF_SERVICE = "node.kubernetes.io/out-of-service"
"""The taint by which an administrator says that a node is switched off."""
ONE_NODE = frozenset(("ReadWriteOnce", "ReadWriteOncePod"))

PREFIX = "csi-"
"""The name prefix of this controller's VolumeAttachments. If a volume does not exist, its attachments without the
prefix are left to their creator."""

ATTACHED = "persistentVolumeName"
"""Index of VolumeAttachments: their volume."""


class Use(msgspec.Struct, frozen=True):
    """The nodes that need a volume (``wanted``), and those that may still have it mounted (``held``)."""

    wanted: Collection[str]
    held: Collection[str]


class Plan(msgspec.Struct, frozen=True):
    """The next changes for one volume. ``waiting`` lists the nodes whose pods must wait until the volume is detached
    from another node."""

    attach: tuple[str, ...] = ()
    detach: tuple[View, ...] = ()
    waiting: tuple[str, ...] = ()
    held: tuple[str, ...] = ()


def plan_attachments(modes: Collection[str], use: Use, attachments: Iterable[View]) -> Plan:
    """Pure: the next changes for one volume. ``attachments`` are its own."""
    present = {view.spec["nodeName"]: view for view in attachments}
    missing = sorted(set(use.wanted) - present.keys())
    unused = [view for name, view in sorted(present.items()) if name not in use.wanted]
    detach = tuple(view for view in unused if view.spec["nodeName"] not in use.held and not view.deleting)
    held = tuple(view.spec["nodeName"] for view in unused if view.spec["nodeName"] in use.held)
    if ONE_NODE.issuperset(modes):
        free = () if present else tuple(missing[:1])
        return Plan(free, detach, tuple(name for name in missing if name not in free), held)
    return Plan(tuple(missing), detach, (), held)


def attachment_for(volume: View, node: str) -> Object:
    source = volume.spec["csi"]
    name = hashlib.sha256(f"{source['volumeHandle']}{source['driver']}{node}".encode()).hexdigest()
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "VolumeAttachment",
        "metadata": {"name": f"{PREFIX}{name}"},
        "spec": {"attacher": source["driver"], "nodeName": node, "source": {"persistentVolumeName": volume.name}},
    }


def unique_name(volume: View) -> str:
    """The name under which a CSI volume appears in a Node's ``status.volumesInUse``."""
    source = volume.spec["csi"]
    return f"kubernetes.io/csi/{source['driver']}^{source['volumeHandle']}"


def attached(view: View) -> tuple[str, ...]:
    name = view.spec["source"].get("persistentVolumeName")
    return (name,) if name else ()


class VolumeAttachments(Controller, kind=PERSISTENTVOLUMES):
    """A volume of a driver that attaches has one VolumeAttachment for each node that uses it."""

    def watches(self) -> list[Watched]:
        return [
            Watched(PERSISTENTVOLUMES, own_keys),
            Watched(PERSISTENTVOLUMECLAIMS, _named),
            Watched(VOLUMEATTACHMENTS, _attached_keys, {ATTACHED: attached}),
            Watched(CSIDRIVERS, self._driver_keys),
            Watched(PODS, KeysUnless(self._idle, self._pod_keys), {CONSUMED: consumed}),
            Watched(NODES, KeysUnless(self._idle, self._node_keys)),
        ]

    def _idle(self) -> bool:
        """Whether no driver is installed."""
        return not len(self.cache(CSIDRIVERS)) and not len(self.cache(VOLUMEATTACHMENTS))

    def _driver_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        name = (new or old).name  # type: ignore[union-attr]
        volumes = self.cache(PERSISTENTVOLUMES).list()
        return [view.name for view in volumes if (view.spec.get("csi") or {}).get("driver") == name]

    def _pod_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        view = new or old
        if view is None or not (claims := consumed(view)):
            return ()
        if (
            old is not None
            and new is not None
            and (pod(old).node, pod(old).finished)
            == (
                pod(new).node,
                pod(new).finished,
            )
        ):
            return ()
        held = (self.cache(PERSISTENTVOLUMECLAIMS).get_key(key) for key in claims)
        return [name for claim in held if claim is not None for name in _named(None, claim)]

    def _node_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        """The volumes that are attached to a node that is gone, or that has unmounted some."""
        if old is None or (new is not None and _in_use(old) == _in_use(new) and _taints(old) == _taints(new)):
            return ()
        attachments = self.cache(VOLUMEATTACHMENTS).list()
        return [name for view in attachments if view.spec["nodeName"] == old.name for name in attached(view)]

    async def reconcile(self, key: str) -> Outcome:
        volume = self.cache(PERSISTENTVOLUMES).get_key(key)
        attachments = list(self.cache(VOLUMEATTACHMENTS).by_index(ATTACHED, key))
        if volume is None:
            own = [view for view in attachments if view.name.startswith(PREFIX) and not view.deleting]
            return await self._write(key, [_detach(view) for view in own])
        if "csi" not in volume.spec or not self._attaches(volume):
            return DONE
        users = self._users(volume)
        use = Use({pod(view).node for view in users}, self._held(volume, attachments))
        plan = plan_attachments(volume.spec.get("accessModes") or (), use, attachments)
        for view in users:
            if pod(view).node in plan.waiting:
                there = ", ".join(one.spec["nodeName"] for one in attachments)
                text = f'Multi-Attach error for volume "{key}" Volume is already exclusively attached to {there}'
                self.event(PODS, view, "FailedAttachVolume", text, warning=True)
        requests = [create(VOLUMEATTACHMENTS, attachment_for(volume, node)) for node in plan.attach]
        outcome = await self._write(key, [*requests, *map(_detach, plan.detach)])
        return requeue_after(UNMOUNT_SECONDS) if outcome == DONE and plan.held else outcome

    async def _write(self, key: str, requests: list[Request]) -> Outcome:
        if not requests:
            return DONE
        refused = refusals(await self.write(key, VOLUMEATTACHMENTS, requests))
        problems = [message for _, reason, message in refused if reason not in ("NotFound", "AlreadyExists")]
        return retry(problems[0]) if problems else DONE

    def _attaches(self, volume: View) -> bool:
        """Whether the volume's driver requires attachment. A driver without a CSIDriver object does."""
        driver = self.cache(CSIDRIVERS).get_key(volume.spec["csi"]["driver"])
        return driver is None or bool(driver.spec.get("attachRequired", True))

    def _users(self, volume: View) -> list[View]:
        """The pods on nodes that use the volume and have not finished."""
        found = []
        for key in referred(volume):
            claim = self.cache(PERSISTENTVOLUMECLAIMS).get_key(key)
            if claim is not None and claim.spec.get("volumeName") == volume.name:
                found += [view for view in self.cache(PODS).by_index(CONSUMED, key) if _runs(view)]
        return found

    def _held(self, volume: View, attachments: Iterable[View]) -> set[str]:
        """The nodes that may still have the volume mounted."""
        held, wanted = set(), unique_name(volume)
        for view in attachments:
            node = self.cache(NODES).get_key(view.spec["nodeName"])
            if node is not None and wanted in _in_use(node) and not self._is_lost(node):
                held.add(node.name)
        return held

    def _is_lost(self, node: View) -> bool:
        if OUT_OF_SERVICE in _taints(node):
            return True
        ready = next((one for one in node.status.get("conditions") or () if one["type"] == "Ready"), None)
        if ready is None or ready["status"] == "True":
            return False
        return self.now() - parse_time(ready["lastTransitionTime"]) >= UNMOUNT_SECONDS


def _runs(view: View) -> bool:
    held = pod(view)
    return bool(held.node) and not held.finished


def _in_use(node: View) -> list[str]:
    return node.status.get("volumesInUse") or []


def _taints(node: View) -> list[str]:
    return [taint["key"] for taint in node.spec.get("taints") or ()]


def _detach(view: View) -> Request:
    return delete(VOLUMEATTACHMENTS, view.name, uid=view.uid, want=Want.REVISION)


def _named(old: View | None, new: View | None) -> Iterable[str]:
    """The volumes of a claim."""
    names = [view.spec.get("volumeName") for view in (new, old) if view is not None]
    return dict.fromkeys(name for name in names if name)


def _attached_keys(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    return attached(view) if view is not None else ()
