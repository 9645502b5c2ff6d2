"""Simulates two power cuts of a log for each seed.

The second cut often happens during the recovery from the first. A quarter of the logs have an older format at the
beginning and are upgraded meanwhile.
"""

import asyncio
import os
import random
import tempfile
from functools import cache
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
MEMORY_FOLDER = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None


async def cut_power(seed: int, vfs: PowerCutVfs, folder: Path) -> int:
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


@cache
def _register_vfs() -> PowerCutVfs:
    return PowerCutVfs(SimulatedDisk(random.Random(0)))


def run_seed(seed: int) -> dict[str, int]:
    with tempfile.TemporaryDirectory(prefix="podium-powercut-", dir=MEMORY_FOLDER) as folder:
        return {"cuts": CUTS, "acknowledged appends": asyncio.run(cut_power(seed, _register_vfs(), Path(folder)))}
