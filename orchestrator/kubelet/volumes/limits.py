"""Measures ``emptyDir`` volumes against their ``sizeLimit``. Blocking: call it in a thread."""

import os
from pathlib import Path

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity

BLOCK_BYTES = 512
"""The unit of ``st_blocks``."""


def check_size_limits(spec: Object, folder: Path) -> str:
    """Why a pod must be evicted; empty if its volumes, which are below ``folder``, keep their limits."""
    for volume in spec.get("volumes") or ():
        limit = (volume.get("emptyDir") or {}).get("sizeLimit")
        if not limit or os.path.ismount(folder / volume["name"]):  # The kernel limits a tmpfs.
            continue
        allowed = int(Quantity.parse(str(limit)).milli()) // 1000
        if allowed and measure_disk_usage(folder / volume["name"]) > allowed:
            return f'Usage of EmptyDir volume "{volume["name"]}" exceeds the limit "{limit}". '
    return ""


def measure_disk_usage(folder: Path) -> int:
    """The disk space of all files below ``folder``, without mounts below it. Files with several names count once."""
    total, seen_inodes = 0, set()
    for path, folders, names in os.walk(folder.resolve()):
        folders[:] = [name for name in folders if not os.path.ismount(os.path.join(path, name))]
        for name in names:
            try:
                file_stat = os.lstat(os.path.join(path, name))
            except OSError:
                continue  # The file was deleted meanwhile.
            if file_stat.st_ino not in seen_inodes:
                seen_inodes.add(file_stat.st_ino)
                total += file_stat.st_blocks * BLOCK_BYTES
    return total
