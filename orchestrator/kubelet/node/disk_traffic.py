"""Reads the disk traffic of containers from their control groups, for each device. Blocking.

Engines name a container's control group after the container's id, wherever they put the group. Their statistics are no
substitute: CRI has no disk traffic, and Docker counts no operations with cgroup v2.
"""

import os
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

from orchestrator.client.nodes.usage import DiskStats

SYSFS = Path("/sys")
CONTAINER_GROUP = re.compile(r"(?!.*conmon)(?:.*[-:])?([0-9a-f]{64})(?:\.scope)?")
"""The name of a container's group. Podman and CRI-O also have a group for each container's monitor, conmon."""
LEGACY_FILES = {"blkio.throttle.io_serviced_recursive": "ios", "blkio.throttle.io_service_bytes_recursive": "bytes"}
LEGACY_DIRECTIONS = {"Read": "r", "Write": "w"}


def read_disk_traffic(container_ids: Collection[str], sysfs: Path = SYSFS) -> dict[str, tuple[DiskStats, ...]]:
    """The traffic by container id. A container that has no control group on this machine is left out."""
    root, traffic = sysfs / "fs/cgroup", {}
    is_unified = (root / "cgroup.controllers").exists()
    for container_id, group in _find_container_groups(root if is_unified else root / "blkio"):
        if container_id in container_ids:
            with suppress(OSError):  # The container has just ended, or its group has no I/O controller.
                counters = _read_unified_counters(group) if is_unified else _read_legacy_counters(group)
                traffic[container_id] = tuple(
                    DiskStats(name, values["rios"], values["wios"], values["rbytes"], values["wbytes"])
                    for device, values in counters.items()
                    if (name := _find_device_name(sysfs, device))
                )
    return traffic


def _find_container_groups(root: Path) -> Iterator[tuple[str, Path]]:
    for parent, names, _ in os.walk(root):
        for name in list(names):
            if match := CONTAINER_GROUP.fullmatch(name):
                names.remove(name)
                yield match[1], Path(parent, name)


def _read_unified_counters(group: Path) -> dict[str, Counter[str]]:
    """Parse lines such as ``8:0 rbytes=4096 wbytes=0 rios=1 wios=0``."""
    return {
        line.partition(" ")[0]: Counter({name: int(value) for name, value in re.findall(r"(\w+)=(\d+)", line)})
        for line in (group / "io.stat").read_text().splitlines()
    }


def _read_legacy_counters(group: Path) -> dict[str, Counter[str]]:
    """Parse lines such as ``8:0 Read 4096``, into the names of cgroup v2."""
    counters: defaultdict[str, Counter[str]] = defaultdict(Counter)
    for file, unit in LEGACY_FILES.items():
        for device, direction, value in re.findall(r"(\S+) (Read|Write) (\d+)", (group / file).read_text()):
            counters[device][LEGACY_DIRECTIONS[direction] + unit] = int(value)
    return counters


def _find_device_name(sysfs: Path, number: str) -> str:
    """``/dev/sda`` for ``8:0``; "" if the device is gone."""
    try:
        return f"/dev/{(sysfs / 'dev/block' / number).readlink().name}"
    except OSError:
        return ""
