"""The results of a long run of simulated clusters, in a file from which the next run continues.

A run takes an hour or more, so it can be interrupted and continued, also after a change of the code. Each part
(``RunSegment``) is recorded with its commit and its seeds. The next part begins by repeating the seeds that failed. One
that now passes becomes ``mended``, with the commits on which it failed and passed.
"""

from __future__ import annotations

import os
import subprocess
import time
from pathlib import Path

import msgspec

from orchestrator.testing.swarm.exploring import SeedTally
from orchestrator.testing.swarm.simulation import SeedResult

ROOT = Path(__file__).parent.parent.parent
SAVE_SECONDS = 20.0


class RunSegment(msgspec.Struct):
    """One part of the run: ``seeds`` seeds from ``first`` on, simulated with the code of ``commit``."""

    commit: str
    first: int
    seeds: int = 0
    wall_seconds: float = 0.0


class FixedSeed(msgspec.Struct):
    seed: int
    failed_on: str
    passed_on: str


class FailedSeed(msgspec.Struct):
    seed: int
    commit: str


class RunRecord(msgspec.Struct):
    """The seeds 0 to ``seeds`` - 1 have been simulated. All passed except those in ``failed``."""

    seeds: int = 0
    failed: list[FailedSeed] = []
    mended: list[FixedSeed] = []
    sittings: list[RunSegment] = []
    faults: dict[str, int] = {}
    witnessed: dict[str, int] = {}


class RunSummary:
    """The record at ``path``. It is saved regularly during the run, each time by an atomic replacement of the file."""

    def __init__(self, path: Path, commit: str = "") -> None:
        self._path = path
        self._commit = commit or describe_current_commit()
        self._saved_at = time.monotonic()
        self.record = msgspec.json.decode(path.read_bytes(), type=RunRecord) if path.exists() else RunRecord()
        self._segment = RunSegment(self._commit, self.record.seeds)
        self.tally = SeedTally()
        self.tally.seeds = self.record.seeds
        self.tally.faults.update(self.record.faults)
        self.tally.witnessed.update(self.record.witnessed)

    @property
    def next_seed(self) -> int:
        return self.tally.seeds

    def again(self, result: SeedResult) -> bool:
        """Record the new result of a seed that had failed. Returns whether it passes now."""
        if result.violations:
            return False
        failure = next(failed for failed in self.record.failed if failed.seed == result.seed)
        self.record.failed.remove(failure)
        self.record.mended.append(FixedSeed(result.seed, failure.commit, self._commit))
        return True

    def record_result(self, result: SeedResult) -> bool:
        """Record the result of the next seed, which ``tally`` has counted already. Returns True, because a failure does
        not end the run."""
        if result.violations:
            self.record.failed.append(FailedSeed(result.seed, self._commit))
        self._segment.seeds += 1
        if time.monotonic() - self._saved_at > SAVE_SECONDS:
            self.save()
        return True

    def save(self) -> None:
        now = time.monotonic()
        record, segment = self.record, self._segment
        record.seeds = self.tally.seeds
        record.faults, record.witnessed = (
            dict(sorted(counts.items())) for counts in (self.tally.faults, self.tally.witnessed)
        )
        segment.wall_seconds = round(segment.wall_seconds + now - self._saved_at, 1)
        self._saved_at = now
        if segment.seeds and segment not in record.sittings:
            record.sittings.append(segment)
        temporary = self._path.with_suffix(".part")
        temporary.write_bytes(msgspec.json.format(msgspec.json.encode(record), indent=1) + b"\n")
        os.replace(temporary, self._path)


def describe_current_commit() -> str:
    """The current commit, with the suffix "changed" if the code has uncommitted changes."""
    changed = _run_git("status", "--porcelain", "actors", "orchestrator")
    return _run_git("rev-parse", "--short=12", "HEAD") + (" changed" if changed else "")


def _run_git(*arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=True).stdout.strip()
