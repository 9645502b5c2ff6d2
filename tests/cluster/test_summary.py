"""A long simulation in several parts gives one record, which has every failure and counts no seed twice."""

from __future__ import annotations

from pathlib import Path

import msgspec

from orchestrator.testing.swarm.simulation import SeedResult
from tests.cluster.summary import FixedSeed, RunRecord, RunSegment, RunSummary


def record_results(summary: RunSummary, *results: SeedResult) -> None:
    for result in results:
        summary.tally.add(result)
        summary.record_result(result)
    summary.save()


def seed_result(seed: int, *violations: str) -> SeedResult:
    return SeedResult(seed, list(violations), {"Kill": 2}, {"changes": 10})


def read_record(path: Path) -> RunRecord:
    record = msgspec.json.decode(path.read_bytes(), type=RunRecord)
    for segment in record.sittings:
        segment.wall_seconds = 0.0
    return record


def test_the_next_segment_continues_and_both_are_recorded_with_their_commits(tmp_path: Path) -> None:
    path = tmp_path / "swarm.json"
    record_results(RunSummary(path, "first"), seed_result(0), seed_result(1))
    second = RunSummary(path, "second")
    assert second.next_seed == 2
    record_results(second, seed_result(2))
    record = read_record(path)
    assert record.seeds == 3
    assert record.sittings == [RunSegment("first", 0, 2), RunSegment("second", 2, 1)]
    assert record.faults == {"Kill": 6}
    assert record.witnessed == {"changes": 30}


def test_a_failure_stays_on_record_until_the_seed_passes(tmp_path: Path) -> None:
    path = tmp_path / "swarm.json"
    record_results(RunSummary(path, "first"), seed_result(0), seed_result(1, "a pod ran twice"))
    second = RunSummary(path, "second")
    assert not second.again(seed_result(1, "a pod ran twice"))
    second.save()
    assert [failed.seed for failed in read_record(path).failed] == [1]
    third = RunSummary(path, "third")
    assert third.again(seed_result(1))
    third.save()
    record = read_record(path)
    assert (record.seeds, record.failed, record.mended) == (2, [], [FixedSeed(1, "first", "third")])


def test_saving_in_the_middle_of_a_segment_counts_it_once(tmp_path: Path) -> None:
    path = tmp_path / "swarm.json"
    summary = RunSummary(path, "first")
    record_results(summary, seed_result(0))
    record_results(summary, seed_result(1))
    assert read_record(path).sittings == [RunSegment("first", 0, 2)]
