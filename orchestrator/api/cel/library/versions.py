"""Semantic versions (``semver``)."""

from __future__ import annotations

import re
from functools import total_ordering

import msgspec

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.declaring import function, method
from orchestrator.api.cel.types import SEMVER
from orchestrator.api.cel.values import TYPES

_part = r"(?:0|[1-9]\d*|\d*[A-Za-z-][0-9A-Za-z-]*)"
_version = re.compile(
    rf"(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)(?:-({_part}(?:\.{_part})*))?(?:\+[0-9A-Za-z-]+(?:\.[0-9A-Za-z-]+)*)?",
    re.ASCII,
).fullmatch


@total_ordering
class Version(msgspec.Struct, frozen=True):
    numbers: tuple[int, int, int]
    before: tuple[tuple[int, int, str], ...]
    """The pre-release identifiers as sort keys. Numeric identifiers sort before alphanumeric ones."""

    def __lt__(self, other: Version) -> bool:
        return (self.numbers, not self.before, self.before) < (other.numbers, not other.before, other.before)


TYPES[Version] = SEMVER


def version_of(text: str) -> Version:
    """Raises EvaluationError."""
    return _parse(text)


def _normalized(text: str) -> str:
    """``v1.02`` becomes ``1.2.0``."""
    parts = [re.sub(r"^0+(?=\d)", "", part) for part in text.removeprefix("v").split(".", 2)]
    if len(parts) < 3:
        if re.search(r"[+-]", parts[-1]):
            raise EvaluationError("short version cannot contain PreRelease/Build meta data")
        parts += ["0"] * (3 - len(parts))
    return ".".join(parts)


def _parse(text: str, normalize: bool = False) -> Version:
    found = _version(_normalized(text) if normalize else text)
    if found is None:
        missing = text.count(".") < 2
        raise EvaluationError(
            "No Major.Minor.Patch elements found" if missing else f"invalid semantic version {text!r}"
        )
    parts = found[4].split(".") if found[4] else []
    before = tuple((0, int(part), "") if part.isdigit() else (1, 0, part) for part in parts)
    return Version((int(found[1]), int(found[2]), int(found[3])), before)


def _is_version(text: str, normalize: bool = False) -> bool:
    try:
        _parse(text, normalize)
    except EvaluationError:
        return False
    return True


VERSIONS = (
    function("semver", "string_to_semver", "string -> semver", _parse),
    function("semver", "string_bool_to_semver", "string bool -> semver", _parse),
    function("isSemver", "is_semver_string", "string -> bool", _is_version),
    function("isSemver", "is_semver_string_bool", "string bool -> bool", _is_version),
    method("isGreaterThan", "semver_is_greater_than", "semver semver -> bool", lambda one, other: one > other),
    method("isLessThan", "semver_is_less_than", "semver semver -> bool", lambda one, other: one < other),
    method("compareTo", "semver_compare_to", "semver semver -> int", lambda one, other: (one > other) - (one < other)),
    method("major", "semver_major", "semver -> int", lambda version: version.numbers[0]),
    method("minor", "semver_minor", "semver -> int", lambda version: version.numbers[1]),
    method("patch", "semver_patch", "semver -> int", lambda version: version.numbers[2]),
)
