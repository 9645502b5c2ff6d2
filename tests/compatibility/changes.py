"""Reads ``changes.toml``, and compares the outcomes of a release's tests with that list."""

import re
from typing import Annotated, Literal

import msgspec

from tools.public_api.listing import LIST_FILE as API_FILE

CHANGES_FILE = "tests/compatibility/changes.toml"


class Failure(msgspec.Struct, forbid_unknown_fields=True):
    tests: list[str]
    reason: Literal["internal name", "corrected result", "lifted limit"]
    explanation: Annotated[str, msgspec.Meta(min_length=1)]


class Changes(msgspec.Struct, forbid_unknown_fields=True):
    release: str
    moved: dict[str, str] = {}
    failures: list[Failure] = []

    def __post_init__(self):
        for name in self.moved:
            if re.search(rf"^(name|deprecated) {re.escape(name)}\b", API_FILE.read_text(), re.MULTILINE):
                raise ValueError(f"{name} is released API, so its import path must stay")

    @property
    def entries(self):
        return [entry for failure in self.failures for entry in failure.tests]


def parse_changes(text):
    try:
        return msgspec.toml.decode(text, type=Changes)
    except msgspec.DecodeError as error:
        error.add_note(f"The comment at the top of {CHANGES_FILE} explains its entries.")
        raise


def is_within(test_id, path):
    return test_id == path or test_id.startswith((f"{path}/", f"{path}::", f"{path}["))


def is_excused_by(test_id, entry):
    """The entry of a function covers its cases. The entry of a module covers only the module's import."""
    return entry in (test_id, test_id.partition("[")[0])


def list_problems(outcomes, entries, paths, *, may_be_empty=False):
    """List the failures without an entry, and the entries within ``paths`` without a failure."""
    problems = []
    for test_id, outcome in outcomes.items():
        has_failed = outcome in ("failed", "not importable")
        if outcome == "not run" or (has_failed and not any(is_excused_by(test_id, entry) for entry in entries)):
            problems.append(f"{outcome}: {test_id}")
    for entry in entries:
        # A test that was skipped or deselected, or whose module was not imported, says nothing about its entry.
        related = {outcomes[each] for each in outcomes if is_excused_by(each, entry) or is_within(entry, each)}
        if related <= {"passed"} and any(is_within(entry, path) for path in paths):
            problems.append(f"stale entry, which {'passes' if related else 'matches no failure'}: {entry}")
    if not may_be_empty and not {"passed", "failed"} & set(outcomes.values()):
        problems.append(f"no test has run: {' '.join(paths)}")
    return problems
