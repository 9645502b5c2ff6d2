"""Finds and measures the file system on which a container engine keeps its images."""

import os
import re
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.client.nodes.usage import FilesystemStats
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.runtime.docker.tool import run_tool
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.proc_stats import disk_usage

if TYPE_CHECKING:
    import aiodocker

WRITABLE_LAYER = re.compile(r"^(?:\S+ ){4}/ .*upperdir=([^,]+)/snapshots/", re.MULTILINE)
"""The directory of containerd's snapshots, in the ``mountinfo`` of a container."""
MEASURING = BackgroundWork(
    "image-disk",
    "the disk of the image store is not measured, so it may fill up",
    "check that Docker can start containers and uses the snapshotter overlayfs; then restart the cluster",
    min_failures=1,
    min_seconds=0,
)


async def find_snapshot_folder(docker: aiodocker.Docker) -> str:
    """Where the containerd image store keeps files, which only a container's mounts reveal; "" if that is unknown."""
    try:
        mounts = os.fsdecode((await run_tool(docker, ["/bin/cat", "/proc/self/mountinfo"])).output)
    except RuntimeFailure as failure:
        MEASURING.report_failure(failure.message)
        return ""
    if (layer := WRITABLE_LAYER.search(mounts)) is None:
        MEASURING.report_failure("the mounts of a container do not show the directory")
        return ""
    MEASURING.report_success()
    return layer[1].replace("\\040", " ")


def measure_folder_disk(folder: str) -> FilesystemStats | None:
    """The usage of the file system of ``folder``; None if this machine lacks the folder. Blocking."""
    with suppress(OSError):
        for path in (Path(folder), *Path(folder).parents) if folder else ():
            with suppress(PermissionError):  # An ordinary user can measure the engine's root, but may not enter it.
                return disk_usage(path)
    return None
