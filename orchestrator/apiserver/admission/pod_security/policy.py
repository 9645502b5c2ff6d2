"""The labels of a namespace that say which standard its pods have to meet."""

import re
from collections.abc import Mapping
from enum import IntEnum
from typing import NamedTuple

from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.field import FieldError, Path, invalid

PREFIX = "pod-security.kubernetes.io/"
MODES = ("enforce", "audit", "warn")
LABELS = tuple(f"{PREFIX}{mode}{suffix}" for mode in MODES for suffix in ("", "-version"))
_VERSION = re.compile(r"v1\.(0|[1-9][0-9]*)")
_PATH = Path("metadata", "labels")


class Level(IntEnum):
    """A level of the Pod Security Standards. The levels are ordered by strictness."""

    PRIVILEGED = 0
    BASELINE = 1
    RESTRICTED = 2


_LEVELS = {level.name.lower(): level for level in Level}


class Standard(NamedTuple):
    """A level as one Kubernetes release defines it."""

    level: Level = Level.PRIVILEGED
    minor: int | None = None
    """The Kubernetes minor version: 25 stands for v1.25, None for the latest release."""

    def __str__(self) -> str:
        return f"{self.level.name.lower()}:{'latest' if self.minor is None else f'v1.{self.minor}'}"


class SecurityPolicy(NamedTuple):
    """The standards of a namespace, one for each mode.

    Pods that violate ``enforce`` are refused; for those that violate ``warn`` the caller gets a warning.
    """

    enforce: Standard = Standard()
    audit: Standard = Standard()
    warn: Standard = Standard()

    @property
    def is_privileged(self) -> bool:
        return not any(standard.level for standard in self)


class PodSecuritySettings(NamedTuple):
    """The policy of namespaces without labels, and the requests that are never checked."""

    defaults: SecurityPolicy = SecurityPolicy()
    exempt_users: frozenset[str] = frozenset()
    exempt_runtime_classes: frozenset[str] = frozenset()
    exempt_namespaces: frozenset[str] = frozenset()


NO_SETTINGS = PodSecuritySettings()
"""The default settings, under which a namespace without labels admits every pod."""


def parse_namespace_policy(
    labels: Mapping[str, str] | None, defaults: SecurityPolicy
) -> tuple[SecurityPolicy, tuple[FieldError, ...]]:
    """The policy of a namespace with these labels, and the errors in them.

    Errors do not make the policy unusable: an unknown level to enforce counts as restricted, one to audit or to warn
    about as privileged, and an unknown version as the latest.
    """
    if not labels:
        return defaults, ()
    return _parse_policy_labels(tuple([labels.get(label) for label in LABELS]), defaults)


@bounded_cache(256)
def _parse_policy_labels(
    values: tuple[str | None, ...], defaults: SecurityPolicy
) -> tuple[SecurityPolicy, tuple[FieldError, ...]]:
    errors: list[FieldError] = []
    standards = []
    for position, default in enumerate(defaults):
        label, level, version = LABELS[2 * position], values[2 * position], values[2 * position + 1]
        unknown = Level.RESTRICTED if position == 0 else Level.PRIVILEGED
        standards.append(
            Standard(
                default.level if level is None else _parse_level(label, level, unknown, errors),
                default.minor if version is None else _parse_minor_version(f"{label}-version", version, errors),
            )
        )
    enforce, audit, warn = standards
    if values[4] is None and values[0] in _LEVELS and enforce.level > warn.level:
        warn = Standard(enforce.level, enforce.minor if values[5] is None else warn.minor)
    return SecurityPolicy(enforce, audit, warn), tuple(errors)


def _parse_level(label: str, value: str, unknown: Level, errors: list[FieldError]) -> Level:
    level = _LEVELS.get(value)
    if level is None:
        errors.append(invalid(_PATH.key(label), value, "must be one of privileged, baseline, restricted"))
        return unknown
    return level


def _parse_minor_version(label: str, value: str, errors: list[FieldError]) -> int | None:
    match = _VERSION.fullmatch(value)
    if match is None and value != "latest":
        errors.append(invalid(_PATH.key(label), value, 'must be "latest" or "v1.x"'))
    return None if match is None else int(match[1])
