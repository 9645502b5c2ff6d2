"""Ends a process together with the programs that it has started."""

from __future__ import annotations

import os
import signal
from collections import defaultdict
from contextlib import suppress
from pathlib import Path


def kill_process_tree(root: int) -> None:
    """Kill ``root`` and the process group that it leads, and on Linux also its session and all its descendants."""
    dependents = _list_dependents()
    tree = [root]
    for process_id in tree:
        tree += dependents.pop(process_id, ())
    # Parents die first, so that no parent reacts to the end of its child. A caller within the tree dies last.
    for process_id in sorted(tree, key=lambda process_id: process_id == os.getpid()):
        for kill in (os.killpg, os.kill):
            with suppress(ProcessLookupError, PermissionError):
                kill(process_id, signal.SIGKILL)


def _list_dependents() -> dict[int, set[int]]:
    """The children of each process, and the members of the session that it leads."""
    dependents: dict[int, set[int]] = defaultdict(set)
    for folder in Path("/proc").glob("[0-9]*"):
        with suppress(OSError, ValueError):  # The process has ended.
            _, parent, _, session, *_ = (folder / "stat").read_bytes().rpartition(b")")[2].split()
            dependents[int(parent)].add(int(folder.name))
            dependents[int(session)].add(int(folder.name))
    return dependents
