"""Stores which tests reach which edits, and the outcomes of earlier trials."""

import json
import sqlite3
import sys
from collections import Counter, defaultdict
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from tests.mutants.edits import Edit, compute_digest, read_edits
from tests.mutants.runner import Outcome, Result, start_runner

CPU_LIMIT_SECONDS = 20
WALL_LIMIT_SECONDS = 120
"""A test that exceeds either limit without a bug is too expensive to repeat for many bugs."""
SCHEMA = """
PRAGMA synchronous = OFF;
CREATE TABLE IF NOT EXISTS tests (number INTEGER PRIMARY KEY, id UNIQUE, cpu_seconds, wall_seconds);
CREATE TABLE IF NOT EXISTS reach (source, file, source_digest, file_digest, tests_by_edit, PRIMARY KEY (source, file));
CREATE TABLE IF NOT EXISTS reached_at_import (edit PRIMARY KEY);
CREATE TABLE IF NOT EXISTS trials (edit, test, digests, outcome, PRIMARY KEY (edit, test));
"""


@dataclass(frozen=True, slots=True)
class RecordedTest:
    id: str
    cpu_seconds: float
    wall_seconds: float

    @property
    def file(self) -> str:
        return self.id.partition("::")[0]


@cache
def read_digest(path: str) -> str:
    return compute_digest(Path(path).read_text())


class Record:
    def __init__(self, path: Path) -> None:
        path.parent.mkdir(exist_ok=True)
        self.database = sqlite3.connect(path, timeout=60)
        self.database.executescript(SCHEMA)

    def find_outdated(self, files: list[str], sources: list[str]) -> list[str]:
        """Find the test files that are new, have changed, or reach a source that has changed."""
        outdated = set()
        query = "SELECT file, file_digest, source_digest = ?, tests_by_edit != '{}' FROM reach WHERE source = ?"
        for source in sources:
            rows = self.database.execute(query, (read_digest(source), source)).fetchall()
            is_reached = any(reaches for *_, reaches in rows)
            digests = {file: digest for file, digest, same, reaches in rows if same or (is_reached and not reaches)}
            outdated.update(file for file in files if digests.get(file) != read_digest(file))
        return [file for file in files if file in outdated]

    def update(self, files: list[str], sources: list[str]) -> None:
        """Run the tests without a bug. Each file is stored at once, so an interrupted run can continue."""
        source_by_edit = {edit.id: source for source in sources for edit in read_edits(source)}
        digests = {path: read_digest(path) for path in (*files, *sources)}
        with start_runner(files, sources) as runner:
            for file in files:
                tests = [test for test in runner.tests if test.startswith(f"{file}::")]
                results = {test: runner.run(test, None, CPU_LIMIT_SECONDS, WALL_LIMIT_SECONDS) for test in tests}
                with self.database:
                    reach = self._store_tests(results, source_by_edit)
                    rows = [(path, file, digests[path], digests[file], json.dumps(reach[path])) for path in sources]
                    self.database.executemany("REPLACE INTO reach VALUES (?, ?, ?, ?, ?)", rows)
                counts = Counter(result.outcome for result in results.values())
                print(f"recorded {file}: {format_counts(counts) or 'no tests'}", file=sys.stderr)

    def _store_tests(
        self, results: dict[str, Result], source_by_edit: dict[str, str]
    ) -> dict[str, dict[str, list[int]]]:
        """Return the numbers of the passed tests by source and edit."""
        reach: dict[str, dict[str, list[int]]] = defaultdict(lambda: defaultdict(list))
        statement = "REPLACE INTO tests VALUES ((SELECT number FROM tests WHERE id = ?), ?, ?, ?)"
        for test, result in results.items():
            if result.outcome == "passed":
                cursor = self.database.execute(statement, (test, test, result.cpu_seconds, result.wall_seconds))
                for edit_id in result.reached:
                    reach[source_by_edit[edit_id]][edit_id].append(cursor.lastrowid)
        at_import = {(edit_id,) for result in results.values() for edit_id in result.reached_at_import}
        self.database.executemany("REPLACE INTO reached_at_import VALUES (?)", at_import)
        return reach

    def is_reached_at_import(self, edit: Edit) -> bool:
        return bool(self.database.execute("SELECT 1 FROM reached_at_import WHERE edit = ?", (edit.id,)).fetchall())

    def find_tests(self, edits: list[Edit], files: set[str]) -> dict[Edit, list[RecordedTest]]:
        """Find the tests in ``files`` that reach each edit. Any test may notice an edit that an import reaches."""
        all_tests = {number: RecordedTest(*row) for number, *row in self.database.execute("SELECT * FROM tests")}
        tests = {number: test for number, test in all_tests.items() if test.file in files}
        reaching = defaultdict(list)
        for source in {edit.path for edit in edits}:
            for file, text in self.database.execute("SELECT file, tests_by_edit FROM reach WHERE source = ?", [source]):
                if file in files:
                    for edit_id, numbers in json.loads(text).items():
                        reaching[edit_id] += map(tests.get, numbers)
        return {
            edit: reaching[edit.id] or (list(tests.values()) if self.is_reached_at_import(edit) else [])
            for edit in edits
        }

    def read_outcomes(self, edit: Edit, files: set[str]) -> dict[str, Outcome]:
        """Return the outcomes by test, if neither the test's file nor the edit's file has changed since the trial."""
        rows = self.database.execute("SELECT test, digests, outcome FROM trials WHERE edit = ?", (edit.id,))
        return {
            test: outcome
            for test, digests, outcome in rows
            if (file := test.partition("::")[0]) in files and digests == read_digest(edit.path) + read_digest(file)
        }

    def read_catching_tests(self, edit: Edit) -> set[str]:
        query = "SELECT test FROM trials WHERE edit = ? AND outcome = 'failed'"
        return {test for (test,) in self.database.execute(query, (edit.id,))}

    def store_outcome(self, edit: Edit, test: RecordedTest, outcome: Outcome) -> None:
        row = (edit.id, test.id, read_digest(edit.path) + read_digest(test.file), outcome)
        with self.database:
            self.database.execute("REPLACE INTO trials VALUES (?, ?, ?, ?)", row)


def format_counts(counts: Counter[str]) -> str:
    return ", ".join(f"{count} {name}" for name, count in sorted(counts.items()))
