"""The long simulation is recorded, and continues from its record as long as the code behaves the same."""

from __future__ import annotations

from pathlib import Path

import msgspec
import pytest

from tests.store import prove
from tests.store.prove import Summary, fingerprint, load_summary, save_summary

MODULE = """
'''Counts ticks.'''
from typing import Protocol

LIMIT = 7  # ticks

class Clock(Protocol):
    def tick(self) -> int: ...
"""


def test_a_second_run_continues_where_the_first_ended(tmp_path: Path) -> None:
    path = tmp_path / "summary.json"
    first = prove.prove(path, 2, jobs=1)
    assert (first.seeds, first.failures) == (2, 0)
    second = prove.prove(path, 3, jobs=1)
    assert second.seeds == 3
    assert second.operations > first.operations
    assert msgspec.json.decode(path.read_bytes(), type=Summary) == second


def test_a_record_of_other_code_is_not_continued(tmp_path: Path) -> None:
    path = tmp_path / "summary.json"
    save_summary(path, Summary("of another code", seeds=7))
    assert load_summary(path) == Summary(prove.fingerprint())


def test_a_failing_seed_ends_the_run_and_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tests.store.simulation.universe.PEACE_MILLISECONDS", 0.0)
    summary = prove.prove(tmp_path / "summary.json", 5, jobs=1)
    assert (summary.seeds, summary.failures) == (0, 1)
    assert summary.failure.startswith("seed 0: Violation: no progress")
    assert load_summary(tmp_path / "summary.json").seeds == 0


def fingerprint_of_module(root: Path, source: str) -> str:
    folder = root / "orchestrator" / "store" / "raft"
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "clock.py").write_text(source)
    return fingerprint(root)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("# ticks", "# how many ticks a member waits"),
        ("Counts ticks.", "Time, in ticks."),
        ("-> int: ...", "-> int:\n        '''The ticks so far.'''\n        ..."),
        ("LIMIT", "from typing import TYPE_CHECKING\nif TYPE_CHECKING:\n    from orchestrator import raft\nLIMIT"),
    ],
)
def test_comments_docstrings_and_type_only_imports_keep_the_fingerprint(tmp_path: Path, old: str, new: str) -> None:
    assert fingerprint_of_module(tmp_path, MODULE.replace(old, new)) == fingerprint_of_module(tmp_path, MODULE)


@pytest.mark.parametrize(
    ("old", "new"), [("7", "8"), ("7", "'7'"), ("LIMIT", "Limit"), ("import Protocol", "import Any")]
)
def test_any_other_change_of_the_code_changes_the_fingerprint(tmp_path: Path, old: str, new: str) -> None:
    assert fingerprint_of_module(tmp_path, MODULE.replace(old, new)) != fingerprint_of_module(tmp_path, MODULE)
