"""The largest history during ``podium bench reconcile``, beside its limits. Takes that command's arguments."""

import sys
from collections import Counter
from unittest.mock import patch

from orchestrator.cli.main import main as run_podium
from orchestrator.store.mvcc.history import History
from orchestrator.store.mvcc.retention import DEFAULT_RETENTION, Retention


def main() -> None:
    peaks: Counter[str] = Counter()
    find_oversize_revision = Retention.find_oversize_revision

    def observe(retention: Retention, history: History, quota_bytes: int = 0) -> int:
        revision = find_oversize_revision(retention, history, quota_bytes)
        for name, size in (("records", len(history)), ("memory", history.memory_bytes), ("old", history.old_bytes)):
            peaks[name] = max(peaks[name], size)
        peaks["early"] += bool(revision)
        return revision

    arguments = ["podium", "bench", "reconcile", *sys.argv[1:]]
    try:
        with patch.object(Retention, "find_oversize_revision", observe), patch.object(sys, "argv", arguments):
            run_podium()
    finally:
        limits = DEFAULT_RETENTION
        print(f"history: {peaks['records']:,} of {limits.records:,} records")
        print(f"history: {peaks['memory'] >> 20} of {limits.memory_bytes >> 20} MiB of memory")
        print(f"history: {peaks['old'] >> 20} of {limits.old_bytes >> 20} MiB before compression")
        print(f"history: {peaks['early']} compactions for its size")


if __name__ == "__main__":
    main()
