"""Reads ``breaks.toml``, and compares that list with the names that are missing and the tests that fail."""

from fnmatch import fnmatchcase
from pathlib import Path
from typing import Annotated

import msgspec

BREAKS_FILE = Path(__file__).with_suffix(".toml")
REQUIRED = " required"


class Edit(msgspec.Struct, forbid_unknown_fields=True):
    file: str
    old: str
    new: str

    def apply(self, root):
        text = (root / self.file).read_text()
        if self.old not in text:
            raise ValueError(f"stale edit: {self.file} lacks {self.old!r}")
        (root / self.file).write_text(text.replace(self.old, self.new))


class Break(msgspec.Struct, forbid_unknown_fields=True):
    step: Annotated[str, msgspec.Meta(min_length=1)]
    names: list[str] = []
    tests: list[str] = []
    edits: list[Edit] = []


def read_breaks():
    return msgspec.toml.decode(BREAKS_FILE.read_text(), type=dict[str, list[Break]]).get("breaks", [])


def check_names(released, current, patterns):
    """List the missing or newly required names that no pattern matches, and the patterns that match none."""
    available = {entry.removesuffix(REQUIRED) for entry in current}
    broken = {entry: "missing" for entry in released if entry.removesuffix(REQUIRED) not in available}
    owners = {entry.partition(" ")[2] for entry in released if entry.startswith(("name ", "member ", "command "))}
    for entry in current - released:
        if entry.endswith(REQUIRED) and _find_owner(entry) in owners:
            broken[entry] = "now required"
    unlisted = [entry for entry in sorted(broken) if not any(fnmatchcase(entry, pattern) for pattern in patterns)]
    stale = [pattern for pattern in patterns if not any(fnmatchcase(entry, pattern) for entry in broken)]
    return [*(f"{broken[entry]}: {entry}" for entry in unlisted), *(f"stale entry: {pattern}" for pattern in stale)]


def _find_owner(entry):
    kind, *words = entry.removesuffix(REQUIRED).split()
    return words[0] if kind == "argument" else " ".join(words[:-1])


def check_outcomes(outcomes, listed):
    """List the tests that fail without being ``listed``, and the listed tests that pass or do not exist."""
    problems = [
        f"{outcome}: {test}"
        for test, outcome in outcomes.items()
        if outcome == "not run" or (outcome == "failed" and test not in listed)
    ]
    return problems + [f"stale entry: {test}" for test in listed if outcomes.get(test, "passed") == "passed"]
