"""``python -m tests.powercut.explore --seeds N [--first K]``: simulates two power cuts of a log for each seed.

The second cut often happens during the recovery from the first. A quarter of the logs have an older format at the
beginning and are upgraded meanwhile.
"""

from __future__ import annotations

import argparse
import asyncio
import os
import random
import shutil
import sys
import tempfile
from pathlib import Path

from orchestrator.store.errors import LogError, LogFailed
from orchestrator.store.log.sqlite_log import SqliteLog
from tests.powercut.disk import SimulatedDisk
from tests.powercut.vfs import PowerCutVfs, connect
from tests.powercut.workload import Violation, Workload

CUTS = 2
MAX_OPERATIONS = 90
"""Maximum number of writes and syncs before a cut: about as many as one run of the workload has."""
CHECKPOINT_BYTES = 30_000
"""Small enough that checkpoints happen in every run."""
OLDER_FORMAT_SHARE = 0.25
"""The share of seeds that begin with a log of an older format."""
PROGRESS_SEEDS = 1_000
MEMORY_FOLDER = "/dev/shm"


async def run_seed(seed: int, vfs: PowerCutVfs, folder: Path) -> int:
    """Simulate one log with its power cuts. Returns the number of acknowledged appends. Raises ``Violation``."""
    rng = random.Random(seed)
    path = str(folder / "store.db")
    vfs.disk = disk = SimulatedDisk(rng)
    workload = Workload(rng)
    mark = Path(path + ".mark")
    if rng.random() < OLDER_FORMAT_SHARE:
        workload.create_older_log(path)
        disk.add_synced_file(path)
    for _ in range(CUTS):
        marks = [b"", _read_if_exists(mark)]
        disk.cut_after(rng.randint(0, MAX_OPERATIONS))
        log = SqliteLog(path, checkpoint_idle_bytes=CHECKPOINT_BYTES, connect=connect)
        try:
            await _open_and_verify(workload, log)
            marks.append(_read_if_exists(mark))
            await workload.run(log)
        except LogFailed:
            pass
        await log.close()
        disk.cut()
        # The file ``.mark`` is never synced, so any earlier content may survive.
        _restore_file(mark, rng.choice([*marks, _read_if_exists(mark)]))
    await _open_and_verify(workload, log)
    await log.close()
    return workload.acknowledged


def _read_if_exists(path: Path) -> bytes:
    return path.read_bytes() if path.exists() else b""


def _restore_file(path: Path, content: bytes) -> None:
    path.write_bytes(content)


async def _open_and_verify(workload: Workload, log: SqliteLog) -> None:
    """Open the log and compare its content with the expected one. Raises ``LogFailed`` for a cut meanwhile, and
    ``Violation`` for any other error."""
    try:
        await workload.verify(log, await log.open())
    except LogFailed:
        raise
    except LogError as error:
        raise Violation(str(error)) from error


def explore(first: int, seeds: int) -> int:
    """Run the seeds and return the exit code."""
    parent = MEMORY_FOLDER if os.access(MEMORY_FOLDER, os.W_OK) else None
    vfs = PowerCutVfs(SimulatedDisk(random.Random(0)))
    appends = 0
    with tempfile.TemporaryDirectory(prefix="podium-powercut-", dir=parent) as root, asyncio.Runner() as runner:
        for seed in range(first, first + seeds):
            folder = Path(root) / "log"
            folder.mkdir()
            try:
                appends += runner.run(run_seed(seed, vfs, folder))
            except Exception as error:
                description = error if isinstance(error, Violation) else repr(error)
                print(f"seed {seed}: {description}")
                print(f"replay: python -m tests.powercut.explore --first {seed} --seeds 1")
                return 1
            shutil.rmtree(folder)
            if (seed - first + 1) % PROGRESS_SEEDS == 0:
                print(f"{seed - first + 1} seeds", flush=True)
    print(f"{seeds * CUTS} cuts, {appends} acknowledged appends, 0 lost, 0 corrupt")
    print(f"{seeds} passed, 0 failed")
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=5_000)
    parser.add_argument("--first", type=int, default=0)
    options = parser.parse_args()
    return explore(options.first, options.seeds)


if __name__ == "__main__":
    sys.exit(main())
