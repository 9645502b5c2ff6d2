"""Rules for how simulated containers behave, by image or label: delays, exits, readiness, usage, logs. Pure.

The first matching rule applies. By ``DEFAULT_RULES`` the pods of a Job complete, and pulling an image fails if the
Kubernetes tests expect it to be missing.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from fnmatch import fnmatchcase
from math import inf
from typing import Any

import msgspec

from orchestrator.kubelet.runtime.runtime import ContainerRole
from orchestrator.kubelet.runtime.stage import Stage

Curve = Callable[[float, float], float]
Commands = Callable[[list[str]], tuple[int, str]]
Play = Callable[[Stage], Awaitable[int | None]]


class Behaviour(msgspec.Struct, frozen=True):
    """How one simulated container behaves, from the pull of its image to its exit."""

    pull_error: str = ""
    """If not empty, pulling the image fails with this message."""
    start_seconds: float = 0.0
    jitter_seconds: float = 0.0
    """The start is delayed further by a random time, uniformly distributed up to this."""
    run_seconds: float | None = None
    """How long the container runs. Infinity: until it is stopped. None: the same, but an init container exits at
    once."""
    exit_code: int = 0
    stop_seconds: float = 0.0
    """Time from the stop signal to the exit. If it exceeds the grace period, the container is killed."""
    stop_exit_code: int = 0
    ready_after_seconds: float = 0.0
    ready: bool = True
    healthy_seconds: float | None = None
    """Age from which liveness probes fail. None: never."""
    cpu_millis: float = 1.0
    memory_bytes: int = 16 * 1024 * 1024
    """If this exceeds the container's memory limit, the container is OOM-killed one second after its start."""
    cpu_curve: Curve | None = None
    """Replaces ``cpu_millis`` by a function of the container's age and the wall time, both in seconds."""
    memory_curve: Curve | None = None
    """Replaces ``memory_bytes`` by a function of the container's age and the wall time, both in seconds."""
    flapping: tuple[float, float] | None = None
    """Readiness alternates: ready for the first number of seconds, not ready for the second."""
    log_lines: tuple[str, ...] = ()
    """Log lines at the start."""
    timed_lines: tuple[tuple[float, str], ...] = ()
    """Log lines at these ages in seconds, in order."""
    http: dict[str, tuple[int, str]] = {}
    """HTTP status and body by path, for probes, port-forward and the proxy. Other paths return 404."""
    commands: Commands | None = None
    """Returns exit code and output of an exec. None: every command succeeds without output."""
    play: Play | None = None
    """A coroutine function that simulates the container. Its return value is the exit code; an exception is a crash."""
    error_lines: tuple[str, ...] = ()
    """Lines on standard error at the start, after ``log_lines``."""
    termination_message: str = ""
    """What the container has written to its ``terminationMessagePath`` when it ends."""


class Rule(msgspec.Struct, frozen=True):
    """Matches if the image matches the shell pattern ``image`` and the pod has the ``label``, if given."""

    behaviour: Behaviour
    image: str = "*"
    label: str = ""
    value: str | None = None

    def matches(self, image: str, labels: dict[str, str]) -> bool:
        if self.label:
            label_value = labels.get(self.label)
            if label_value is None or (self.value is not None and label_value != self.value):
                return False
        return self.image == "*" or fnmatchcase(image, self.image)


def run_seconds(behaviour: Behaviour, role: ContainerRole) -> float | None:
    """Time from the start of a container to its exit. None: it runs until it is stopped, or ``play`` ends it."""
    if role is ContainerRole.SIDECAR and behaviour is _COMPLETED:
        return None
    if role is ContainerRole.INIT and behaviour.run_seconds is None and behaviour.play is None:
        return 0.0
    return None if behaviour.run_seconds == inf else behaviour.run_seconds


_COMPLETED = Behaviour(run_seconds=0.0)
_MISSING = Behaviour(pull_error="manifest unknown: the simulated registry does not have it")

DEFAULT_RULES = (
    Rule(_MISSING, image="*:non-existent"),
    Rule(_MISSING, image="webserver:404"),
    Rule(_COMPLETED, label="batch.kubernetes.io/job-name"),
)
DEFAULT = Behaviour()
MAX_REMEMBERED = 1024
"""Size of the cache of matches, which is cleared when it is full."""


class _RuleDocument(msgspec.Struct, rename="camel", forbid_unknown_fields=True):
    """A rule in a configuration file: the fields of ``Rule`` and those of ``Behaviour`` that are no functions."""

    image: str = "*"
    label: str = ""
    value: str | None = None
    pull_error: str = ""
    start_seconds: float = 0.0
    jitter_seconds: float = 0.0
    run_seconds: float | None = None
    exit_code: int = 0
    stop_seconds: float = 0.0
    stop_exit_code: int = 0
    ready_after_seconds: float = 0.0
    ready: bool = True
    healthy_seconds: float | None = None
    cpu_millis: float = 1.0
    memory_bytes: int = 16 * 1024 * 1024
    flapping: tuple[float, float] | None = None
    log_lines: tuple[str, ...] = ()
    timed_lines: tuple[tuple[float, str], ...] = ()
    http: dict[str, tuple[int, str]] = {}
    error_lines: tuple[str, ...] = ()
    termination_message: str = ""


def read_rule(document: dict[str, Any]) -> Rule:
    """The rule that a document such as ``{"image": "slow:*", "startSeconds": 2}`` describes. Raises ``ValueError``."""
    fields = msgspec.structs.asdict(msgspec.convert(document, _RuleDocument))
    image, label, value = fields.pop("image"), fields.pop("label"), fields.pop("value")
    return Rule(Behaviour(**fields), image, label, value)


class Behaviours:
    """Finds the behaviour of a container by an ordered list of rules."""

    def __init__(self, rules: tuple[Rule, ...] = (), *, default: Behaviour = DEFAULT) -> None:
        self._rules = (*rules, *DEFAULT_RULES)
        self._default = default
        self._labels = frozenset(rule.label for rule in self._rules if rule.label)
        self._cache: dict[str | tuple[str, ...], Behaviour] = {}

    def of(self, image: str, labels: dict[str, str]) -> Behaviour:
        key: str | tuple[str, ...] = image
        if not self._labels.isdisjoint(labels):
            key = (image, *[f"={labels[label]}" if label in labels else "" for label in self._labels])
        behaviour = self._cache.get(key)
        if behaviour is None:
            if len(self._cache) >= MAX_REMEMBERED:
                self._cache.clear()
            behaviour = self._cache[key] = self._first_match(image, labels)
        return behaviour

    def _first_match(self, image: str, labels: dict[str, str]) -> Behaviour:
        for rule in self._rules:
            if rule.matches(image, labels):
                return rule.behaviour
        return self._default
