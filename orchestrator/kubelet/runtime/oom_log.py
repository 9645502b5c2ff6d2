"""Finds the OOM kills that a runtime has missed in the kernel's log. Blocking.

With cgroup v2, a runtime learns of an OOM kill from a counter in the container's control group. systemd removes that
group as soon as it is empty, often before the runtime has read the counter.
"""

import contextlib
import os
from collections.abc import Iterable, Iterator

from orchestrator.kubelet.runtime import pod_cgroup

KILLED_EXIT_CODE = 137
KERNEL_LOG = "/dev/kmsg"
MAX_RECORD_BYTES = 8192


def was_oom_killed(container_id: str) -> bool:
    """Whether the kernel has logged an OOM kill in the container. False if this user may not read the log."""
    return pod_cgroup.is_unified() and contains_oom_kill(_read_kernel_log(), container_id)


def contains_oom_kill(records: Iterable[bytes], container_id: str) -> bool:
    """Pure. The field ``task_memcg`` is the victim's group; other fields name the process that needed the memory."""
    victim_groups = (
        record.partition(b",task_memcg=")[2].partition(b",task=")[0] for record in records if b";oom-kill:" in record
    )
    return any(container_id.encode() in group for group in victim_groups)


def _read_kernel_log() -> Iterator[bytes]:
    """Each read returns one record. After the last record, the read fails instead of blocking."""
    with contextlib.suppress(OSError):
        descriptor = os.open(KERNEL_LOG, os.O_RDONLY | os.O_NONBLOCK)
        try:
            while record := os.read(descriptor, MAX_RECORD_BYTES):
                yield record
        finally:
            os.close(descriptor)
