"""A small disk that becomes full just before a chosen kind of write. Shrinking it is cheaper than filling it."""

import ctypes
import os
import shutil
import subprocess
from pathlib import Path

from orchestrator.store.free_space import measure_free_bytes

ROOT = Path("/dev/shm")
BYTES = 56 << 20
MS_REMOUNT = 32
NUMBERS = (1, 2, 3)
WRITES = ("append", "snapshot", "truncation", "checkpoint", "history", "history file", "reopening")

_libc = ctypes.CDLL(None, use_errno=True)


def mount_disks() -> None:
    """Mounts the disks in a mount namespace of this process, which must not have threads."""
    user, group = os.geteuid(), os.getegid()
    os.unshare(os.CLONE_NEWNS | (os.CLONE_NEWUSER if user else 0))
    if user:
        for name, text in ("setgroups", "deny"), ("uid_map", f"0 {user} 1"), ("gid_map", f"0 {group} 1"):
            Path("/proc/self", name).write_text(text)
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    for folder in (ROOT, *(ROOT / str(number) for number in NUMBERS)):
        folder.mkdir(exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={BYTES}", "tmpfs", folder], check=True)


class SmallDisk:
    def __init__(self, number: int, events: dict[str, int]) -> None:
        self.data_dir = ROOT / str(number) / "data"
        self._events = events
        self._write = ""
        self._left_bytes = 0
        self._is_greedy = self._is_filled = False
        shutil.rmtree(self.data_dir, ignore_errors=True)
        self.data_dir.mkdir()
        self.clear()

    def fill_before(self, write: str, left_bytes: int, *, is_greedy: bool) -> None:
        """``is_greedy``: another program also takes all space that becomes free later, such as the store's reserve."""
        self._write, self._left_bytes, self._is_greedy = write, left_bytes, is_greedy

    def announce(self, write: str) -> None:
        if write == self._write:
            self._events[f"full at {write}"] += 1
            self._write, self._is_filled = "", True
            self.leave_free(self._left_bytes)
        elif self._is_filled and self._is_greedy and measure_free_bytes(self.data_dir) > self._left_bytes:
            self.leave_free(self._left_bytes)

    def leave_free(self, size: int) -> None:
        self._resize(max(1, shutil.disk_usage(self.data_dir).used + size))

    def _resize(self, size: int) -> None:
        if _libc.mount(None, bytes(self.data_dir.parent), None, MS_REMOUNT, b"size=%d" % size):
            raise OSError(ctypes.get_errno(), f"cannot resize {self.data_dir.parent}")

    def stop_filling(self) -> None:
        self._write, self._is_filled = "", False

    def clear(self) -> None:
        self.stop_filling()
        self._resize(BYTES)
