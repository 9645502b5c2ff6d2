"""Semantic versions (``semver``)."""

import re
from functools import total_ordering

import msgspec

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.overloads import declare_function, declare_method
from orchestrator.api.cel.types import SEMVER
from orchestrator.api.cel.values import TYPES
from orchestrator.apimachinery.limits import is_decimal

_IDENTIFIER = r"(?:0|[1-9]\d*|\d*[A-Za-z-][0-9A-Za-z-]*)"
_match_semver = re.compile(
    rf"(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)(?:-({_IDENTIFIER}(?:\.{_IDENTIFIER})*))?(?:\+[0-9A-Za-z-]+(?:\.[0-9A-Za-z-]+)*)?",
    re.ASCII,
).fullmatch


@total_ordering
class SemanticVersion(msgspec.Struct, frozen=True):
    numbers: tuple[int, int, int]
    prerelease: tuple[tuple[int, int, str], ...]
    """The pre-release identifiers as sort keys. Numeric identifiers sort before alphanumeric ones."""

    def __lt__(self, other: SemanticVersion) -> bool:
        return (self.numbers, not self.prerelease, self.prerelease) < (
            other.numbers,
            not other.prerelease,
            other.prerelease,
        )


TYPES[SemanticVersion] = SEMVER


def parse_semver(text: str) -> SemanticVersion:
    """Parses a semantic version. Raises EvaluationError."""
    return _parse_version(text)


def _normalize_version(text: str) -> str:
    """Normalizes a version: ``v1.02`` becomes ``1.2.0``."""
    parts = [re.sub(r"^0+(?=\d)", "", part) for part in text.removeprefix("v").split(".", 2)]
    if len(parts) < 3:
        if re.search(r"[+-]", parts[-1]):
            raise EvaluationError("short version cannot contain PreRelease/Build meta data")
        parts += ["0"] * (3 - len(parts))
    return ".".join(parts)


def _parse_version(text: str, normalize: bool = False) -> SemanticVersion:
    match = _match_semver(_normalize_version(text) if normalize else text)
    if match is None or not all(map(is_decimal, match.groups()[:3])):
        missing = text.count(".") < 2
        raise EvaluationError(
            "No Major.Minor.Patch elements found" if missing else f"invalid semantic version {text!r}"
        )
    parts = match[4].split(".") if match[4] else []
    prerelease = tuple((0, int(part), "") if is_decimal(part) else (1, 0, part) for part in parts)
    return SemanticVersion((int(match[1]), int(match[2]), int(match[3])), prerelease)


def _is_version(text: str, normalize: bool = False) -> bool:
    try:
        _parse_version(text, normalize)
    except EvaluationError:
        return False
    return True


VERSIONS = (
    declare_function("semver", "string_to_semver", "string -> semver", _parse_version),
    declare_function("semver", "string_bool_to_semver", "string bool -> semver", _parse_version),
    declare_function("isSemver", "is_semver_string", "string -> bool", _is_version),
    declare_function("isSemver", "is_semver_string_bool", "string bool -> bool", _is_version),
    declare_method(
        "isGreaterThan", "semver_is_greater_than", "semver semver -> bool", lambda left, right: left > right
    ),
    declare_method("isLessThan", "semver_is_less_than", "semver semver -> bool", lambda left, right: left < right),
    declare_method(
        "compareTo", "semver_compare_to", "semver semver -> int", lambda left, right: (left > right) - (left < right)
    ),
    declare_method("major", "semver_major", "semver -> int", lambda version: version.numbers[0]),
    declare_method("minor", "semver_minor", "semver -> int", lambda version: version.numbers[1]),
    declare_method("patch", "semver_patch", "semver -> int", lambda version: version.numbers[2]),
)
