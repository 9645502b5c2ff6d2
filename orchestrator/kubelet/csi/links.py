"""Shows pods and their data in ``/var/lib/kubelet/pods``, where backup programs such as Velero look.

Volumes appear as symbolic links instead of mounts, so that deleting the node's directory never deletes a volume.
"""

import asyncio
import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from actors.log import Log

log = Log(name="orchestrator.kubelet")

EMPTY_DIRS = "volumes/kubernetes.io~empty-dir"
LOCAL_DIRECTORIES = "volumes/podium.dev~local-directory"
"""Kubernetes' directory for local volumes has the disks, and each of its entries is unmounted when the pod ends."""


class VolumeLinks:
    """Writes nothing until ``folder`` exists, which the node creates for the first pod that mounts that folder."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._pending: dict[str, dict[str, Path]] = {}
        self._lock = asyncio.Lock()

    async def add_pod(self, pod_uid: str, targets: Mapping[str, Path]) -> None:
        self._pending.setdefault(pod_uid, {}).update(targets)
        async with self._lock:
            while self._pending and os.path.isdir(self._folder):  # noqa: ASYNC240
                uid, links = self._pending.popitem()
                try:
                    await asyncio.to_thread(_create_links, self._folder / uid, links)
                except OSError as failure:  # The pod itself needs no links.
                    log.warning("backup programs will not find the volumes of a pod", uid=uid, reason=str(failure))

    async def remove_pod(self, pod_uid: str) -> None:
        self._pending.pop(pod_uid, None)
        async with self._lock:
            await asyncio.to_thread(_remove_links, self._folder / pod_uid)


def _create_links(pod_folder: Path, targets: Mapping[str, Path]) -> None:
    """The links are relative, so that they also work in a pod that mounts the node's root."""
    pod_folder.mkdir(parents=True, exist_ok=True)
    for name, target in targets.items():
        link = pod_folder / name
        if not link.is_symlink():
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(os.path.relpath(target, link.parent))


def _remove_links(pod_folder: Path) -> None:
    """A directory that still has a mount point stays."""
    folders = [pod_folder / EMPTY_DIRS, pod_folder / LOCAL_DIRECTORIES]
    for link in [entry for folder in folders for entry in folder.glob("*") if entry.is_symlink()]:
        link.unlink(missing_ok=True)
    for folder in (*pod_folder.glob("volumes/*"), pod_folder / "volumes", pod_folder):
        with suppress(OSError):
            folder.rmdir()
