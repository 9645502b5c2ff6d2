"""Enforces the memory limit of a container, by a control group or else by sampling its processes.

May import only the modules that ``shim`` may import.
"""

import time

from orchestrator.kubelet.runtime.process.memory_cgroup import MemoryCgroup
from orchestrator.kubelet.runtime.process.shim_tree import children_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

CGROUP_CHECK_SECONDS = 0.25
"""cgroup v1 kills only one process. The shim ends the rest of the container at its next check."""
MIN_SAMPLE_SECONDS, MAX_SAMPLE_SECONDS = 0.01, 1.0
GROWTH_BYTES_PER_SECOND = 2**31
"""About how fast a program can fill new memory. The next sample is due when the program could reach its limit."""
MAX_CPU_SHARE = 0.02
"""The share of a core that sampling may take, which matters for a container with many processes or threads."""
RESIDENT_FIELDS = (b"RssAnon", b"RssShmem", b"VmSwap")
PROPORTIONAL_FIELDS = (b"Pss_Anon", b"Pss_Shmem", b"SwapPss")
"""Mapped files do not count, because the kernel would reclaim their pages instead of killing the container."""


class MemoryLimit:
    """The limit of one container; 0 means no limit."""

    def __init__(self, limit_bytes: int) -> None:
        self.limit_bytes = limit_bytes
        self.cgroup: MemoryCgroup | None = None
        self.next_check = 0.0
        """The monotonic time at which ``check`` is due."""
        self.exceeded = False

    def create_cgroup(self, folder: str) -> None:
        """Let the kernel enforce the limit, if this process may create control groups."""
        cgroup = MemoryCgroup(folder)
        try:
            cgroup.create(self.limit_bytes)
        except OSError:
            cgroup.remove()
        else:
            self.cgroup = cgroup

    def resize(self, limit_bytes: int) -> None:
        if self.cgroup is not None:
            self.cgroup.set_limit(limit_bytes)
        self.limit_bytes, self.next_check = limit_bytes, 0.0

    def check(self, list_roots: Callable[[], Iterable[int]]) -> None:
        """Update ``exceeded``. The container consists of the processes from ``list_roots`` and their descendants."""
        if self.cgroup is not None:
            self.exceeded |= self.cgroup.has_oom_kill()
            self.next_check = time.monotonic() + CGROUP_CHECK_SECONDS
            return
        cpu_before = time.process_time()
        free_bytes = self.limit_bytes - _measure_usage(list_roots(), self.limit_bytes)
        self.exceeded |= free_bytes < 0
        affordable_seconds = (time.process_time() - cpu_before) / MAX_CPU_SHARE
        seconds = max(free_bytes / GROWTH_BYTES_PER_SECOND, affordable_seconds, MIN_SAMPLE_SECONDS)
        self.next_check = time.monotonic() + min(seconds, MAX_SAMPLE_SECONDS)

    def release(self) -> None:
        """Update ``exceeded`` for the last time, after the container's processes were killed."""
        cgroup, self.cgroup = self.cgroup, None
        if cgroup is not None:
            self.exceeded |= cgroup.has_oom_kill()
            cgroup.remove()


def _measure_usage(roots: Iterable[int], limit_bytes: int) -> int:
    """The used bytes. Below the limit, the result is a cheap estimate that counts shared pages for each process."""
    tree = [(pid, 0) for pid in roots]
    for parent, _ in tree:
        tree += [(child, parent) for child in children_of(parent)]
    estimate = sum(_read_resident_bytes(pid) for pid, _ in tree)
    if estimate <= limit_bytes:
        return estimate
    pids = {pid for pid, parent in tree if not _shares_address_space(pid, parent)}
    # A process that ends during a pass leaves its share to the others, so a single pass could count that share twice.
    first_pass = {pid: _read_proportional_bytes(pid) for pid in pids}
    return sum(min(size, _read_proportional_bytes(pid)) for pid, size in first_pass.items())


def _shares_address_space(pid: int, parent: int) -> bool:
    """Whether a child is between ``vfork`` and ``exec``, and reports its parent's memory as its own.

    ``fork`` does not copy the page tables of mapped files, so its child differs in their resident size.
    """
    fields = (b"VmSize", b"RssFile")
    sizes = [_sum_fields(f"/proc/{process}/status", fields) for process in (parent, pid, parent)]
    return sizes[1] in (sizes[0], sizes[2])


def _read_resident_bytes(pid: int) -> int:
    return _sum_fields(f"/proc/{pid}/status", RESIDENT_FIELDS)


def _read_proportional_bytes(pid: int) -> int:
    """A process's share of its pages. A setuid program reveals only its resident size."""
    return _sum_fields(f"/proc/{pid}/smaps_rollup", PROPORTIONAL_FIELDS) or _read_resident_bytes(pid)


def _sum_fields(path: str, names: tuple[bytes, ...]) -> int:
    """The bytes in lines such as ``RssAnon: 12 kB``; 0 if the file cannot be read."""
    try:
        with open(path, "rb") as file:
            return 1024 * sum(int(line.split()[1]) for line in file if line.startswith(names))
    except OSError:
        return 0
