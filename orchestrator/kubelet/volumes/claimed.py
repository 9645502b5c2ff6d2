"""Prepares the directories of PersistentVolumes for the pods of one node."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import NamedTuple

from actors.log import Log
from orchestrator.api.volumes import LOCAL_PROVISIONER, PROVISIONED_BY
from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.ownership import Regroup, is_owned, own
from orchestrator.kubelet.volumes.readers import Readers
from orchestrator.kubelet.volumes.sources import Sources

log = Log(name="orchestrator.kubelet")


class Place(NamedTuple):
    """Where a PersistentVolume is. ``managed``: ``fsGroup`` applies, which it never does to a hostPath of a user."""

    path: Path
    managed: bool
    provisioned: bool
    block: bool = False
    """Whether the volume is a block device, which containers use without a file system."""


class ClaimedVolumes:
    """The claimed volumes of a node's pods.

    As with local volumes in Kubernetes, only the first of several pods that use a volume applies its ``fsGroup``.
    """

    def __init__(self, sources: Sources, regroup: Regroup | None = None) -> None:
        self._sources = sources
        self._regroup = regroup
        self._users: dict[Path, set[str]] = {}
        """The UIDs of the pods that use each directory."""

    async def prepare(self, pod: Pod, volume: Object, readers: Readers) -> None:
        place = await self._place(pod, volume)
        if place.block:
            if not await asyncio.to_thread(place.path.is_block_device):
                raise RuntimeFailure("FailedMount", f"expected a block device, found none at {place.path}")
            return
        users = self._users.setdefault(place.path, set())
        if pod.uid in users:
            return
        group = readers.group if place.managed else None
        await asyncio.to_thread(_create, place)
        if group is not None and not users:
            read_only = bool((volume.get("persistentVolumeClaim") or {}).get("readOnly"))
            await asyncio.to_thread(_own, place.path, group, read_only=read_only, on_mismatch=readers.on_mismatch)
            if self._regroup is not None and not (
                readers.on_mismatch and await asyncio.to_thread(is_owned, place.path, group, read_only=read_only)
            ):
                await self._regroup(place.path, group, read_only)
        elif group is not None and place.path.stat().st_gid != group:
            log.warning("the volume is in use with another fsGroup", pod=pod.title, volume=volume["name"], group=group)
        users.add(pod.uid)

    async def find(self, pod: Pod, volume: Object) -> Path:
        return (await self._place(pod, volume)).path

    async def _place(self, pod: Pod, volume: Object) -> Place:
        """The directory of the PersistentVolume that the claim is bound to. It must be a path on this node."""
        bound = await self._sources.claimed(pod, volume)
        found = await self._sources.volume(bound) or {}
        source = found.get("spec", {})
        path = (source.get("hostPath") or source.get("local") or {}).get("path")
        if not path:
            raise RuntimeFailure("FailedMount", f'persistentvolume "{bound}" has no path on this node')
        marks = found.get("metadata", {}).get("annotations") or {}
        provisioned = marks.get(PROVISIONED_BY) == LOCAL_PROVISIONER
        block = source.get("volumeMode") == "Block"
        return Place(Path(path), provisioned or "local" in source, provisioned, block)

    def forget(self, pod_uid: str) -> None:
        for path, users in list(self._users.items()):
            users.discard(pod_uid)
            if not users:
                del self._users[path]


def _create(place: Place) -> None:
    """Create a missing directory. A provisioned volume is world-writable, because a claim does not name a user."""
    if place.managed and not place.provisioned and not place.path.exists():
        raise RuntimeFailure("FailedMount", f'path "{place.path}" does not exist')
    try:
        place.path.mkdir(parents=True)
    except FileExistsError:
        return
    if place.provisioned:
        place.path.chmod(0o777)


def _own(path: Path, group: int, *, read_only: bool, on_mismatch: bool) -> None:
    if not (on_mismatch and is_owned(path, group, read_only=read_only)):
        own(path, group, read_only=read_only)
