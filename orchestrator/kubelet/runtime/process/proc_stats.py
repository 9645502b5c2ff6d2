"""Reads the resource usage of sessions and the size of this machine from /proc. Blocking: call it in a thread."""

import mmap
import os
import platform
import shutil
from pathlib import Path

from orchestrator.apimachinery.architectures import name_architecture
from orchestrator.client.nodes.usage import FilesystemStats, MachineUsage
from orchestrator.kubelet.runtime.runtime import MachineInfo
from orchestrator.process_status import read_status_fields

INITIAL_UID_MAP = ["0", "0", "4294967295"]
"""The content of ``uid_map`` outside of any user namespace."""
PAGE_BYTES = mmap.PAGESIZE
PROC = Path("/proc")


def start_ticks(pid: int) -> int:
    """The start time of a process (field 22), 0 if there is none. With the pid it identifies the process for ever."""
    fields = read_status_fields(pid)
    return int(fields[19]) if fields and fields[0] != b"Z" else 0


def has_process_ended(pid: int, ticks: int) -> bool:
    """Whether the process that started at ``ticks`` has ended. A zombie lives on as long as it has other threads."""
    fields = read_status_fields(pid)
    return not fields or int(fields[19]) != ticks or (fields[0] == b"Z" and int(fields[17]) <= 1)


def session_usage(leaders: set[int]) -> dict[int, tuple[int, int]]:
    """CPU nanoseconds and resident bytes of the sessions with these leaders, by the leader's pid."""
    usage: dict[int, tuple[int, int]] = {}
    for name in os.listdir(PROC):
        if not name.isdigit():
            continue
        fields = read_status_fields(int(name))
        if not fields or int(fields[3]) not in leaders:
            continue
        leader = int(fields[3])
        cpu, memory = usage.get(leader, (0, 0))
        cpu += sum(map(int, fields[11:15])) * _read_tick_nanoseconds() or _subtick_cpu_time(int(name))
        usage[leader] = (cpu, memory + int(fields[21]) * PAGE_BYTES)
    return usage


def _subtick_cpu_time(pid: int) -> int:
    """The CPU nanoseconds of a process that used less than a clock tick. metrics-server drops pods that report 0."""
    fields = _read_text_or_empty(f"/proc/{pid}/schedstat").split()
    return int(fields[0]) if fields else 0


def machine_usage(folder: Path) -> MachineUsage | None:
    """The usage of this machine, and of the disk with ``folder``. None if the system has no /proc."""
    stat = dict(line.partition(" ")[::2] for line in _read_text_or_empty("/proc/stat").splitlines())
    memory = dict(line.partition(":")[::2] for line in _read_text_or_empty("/proc/meminfo").splitlines())
    if "cpu" not in stat or "MemTotal" not in memory:
        return None
    user, nice, system, _, _, *interrupts = map(int, stat["cpu"].split()[:8])
    total, free, cache = (int(memory.get(key, "0").split()[0]) for key in ("MemTotal", "MemFree", "Inactive(file)"))
    return MachineUsage(
        cpu_nanoseconds=(user + nice + system + sum(interrupts)) * _read_tick_nanoseconds(),
        memory_bytes=max(total - free - cache, 0) * 1024,
        cores=os.cpu_count() or 1,
        memory_capacity_bytes=total * 1024,
        started_at=float(stat.get("btime", "0")),
        disk=disk_usage(folder),
        memory_available_bytes=int(memory["MemAvailable"].split()[0]) * 1024 if "MemAvailable" in memory else None,
        inactive_file_bytes=cache * 1024,
        rss_bytes=int(memory.get("AnonPages", "0").split()[0]) * 1024,
        pressure=_read_machine_pressure(),
    )


def pid_availability() -> tuple[int, int] | None:
    """How many ids for processes and threads are free, and how many there are. None if the system does not tell."""
    try:
        limit = min(int(_read_text_or_empty(f"/proc/sys/kernel/{name}")) for name in ("pid_max", "threads-max"))
        return max(limit - int(_read_text_or_empty("/proc/loadavg").split()[3].partition("/")[2]), 0), limit
    except IndexError, ValueError:
        return None


def disk_usage(folder: Path) -> FilesystemStats:
    stats = os.statvfs(folder)
    size = stats.f_frsize
    used = (stats.f_blocks - stats.f_bfree) * size
    return FilesystemStats(stats.f_blocks * size, stats.f_bavail * size, used, stats.f_files, stats.f_ffree)


def _read_text_or_empty(path: str) -> str:
    try:
        return Path(path).read_text().strip()
    except OSError:
        return ""


def _os_name() -> str:
    try:
        return platform.freedesktop_os_release()["PRETTY_NAME"]
    except OSError:
        return "Linux"


def read_machine_info(folder: Path, runtime_version: str) -> MachineInfo:
    """This machine as a node. Its storage is that of the disk with ``folder``."""
    return MachineInfo(
        cpu_millis=(os.cpu_count() or 1) * 1000,
        memory_bytes=os.sysconf("SC_PHYS_PAGES") * PAGE_BYTES,
        storage_bytes=shutil.disk_usage(folder).total,
        runtime_version=runtime_version,
        architecture=name_architecture(platform.machine()),
        operating_system=platform.system().lower(),
        kernel_version=platform.release(),
        os_image=_os_name(),
        machine_id=_read_text_or_empty("/etc/machine-id"),
        boot_id=_read_text_or_empty("/proc/sys/kernel/random/boot_id"),
        swap_bytes=sum(int(row.split()[2]) for row in _read_text_or_empty("/proc/swaps").splitlines()[1:]) * 1024,
        in_user_namespace=_read_text_or_empty("/proc/self/uid_map").split() not in ([], INITIAL_UID_MAP),
    )


def parse_pressure(text: str) -> dict[str, dict[str, float]]:
    """The lines ``some`` and ``full`` of a file with pressure stall information, each with its values by name."""
    return {
        kind: {name: float(value) for name, _, value in (field.partition("=") for field in fields)}
        for kind, *fields in map(str.split, text.splitlines())
    }


def _read_machine_pressure() -> dict[str, dict[str, dict[str, float]]]:
    texts = {resource: _read_text_or_empty(f"/proc/pressure/{resource}") for resource in ("cpu", "memory", "io")}
    return {resource: parse_pressure(text) for resource, text in texts.items() if text}


def _read_tick_nanoseconds() -> int:
    return 1_000_000_000 // os.sysconf("SC_CLK_TCK")
