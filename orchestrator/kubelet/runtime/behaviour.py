"""Rules for how simulated containers behave, by image or label: delays, exits, readiness, usage, logs.

The first matching rule applies. By ``DEFAULT_RULES`` the pods of a Job complete, and pulling an image fails if the
Kubernetes tests expect it to be missing.
"""

from collections.abc import Awaitable, Callable, Iterator, Sequence
from fnmatch import fnmatchcase
from functools import cached_property
from http import HTTPStatus
from itertools import filterfalse
from math import inf
from numbers import Real
from typing import Any

import msgspec

from orchestrator.apimachinery.bounded_cache import BoundedDict
from orchestrator.kubelet.runtime.runtime import ContainerRole
from orchestrator.kubelet.runtime.simulated_commands import MAX_EXIT_CODE, CommandAnswer, Commands, CommandTable
from orchestrator.kubelet.runtime.stage import Stage

Curve = Callable[[float, float], float]
Play = Callable[[Stage], Awaitable[int | None]]

JOB_LABEL = "batch.kubernetes.io/job-name"
MAX_PORT = 65535
TERMINATED_EXIT_CODE = 143
"""The exit code of a program that SIGTERM has ended."""
READINESS_FIELDS = frozenset(("ready", "ready_after_seconds", "flapping"))
_BATCH_FIELDS = frozenset(
    ("start_seconds", "jitter_seconds", "log_lines", "error_lines", "timed_lines", "termination_message")
)
"""The fields that have their effect also in a container that ends by itself after its last line."""
_ENDING_FIELDS = _BATCH_FIELDS - {"start_seconds", "jitter_seconds"} | {"run_seconds", "exit_code", "play"}
_OVERRIDDEN_FIELDS = {
    "play": (
        *("stop_seconds", "stop_exit_code", "ready_after_seconds", "flapping", "healthy_seconds"),
        *("cpu_curve", "memory_curve"),
    ),
    "ready": ("ready_after_seconds", "flapping"),
    "cpu_curve": ("cpu_millis",),
    "memory_curve": ("memory_bytes",),
}


class Behaviour(msgspec.Struct, frozen=True):
    """How one simulated container behaves, from the pull of its image to its exit."""

    pull_error: str = ""
    """If not empty, pulling the image fails with this message."""
    start_seconds: float = 0.0
    jitter_seconds: float = 0.0
    """The start is delayed further by a random time, uniformly distributed up to this."""
    run_seconds: float | None = None
    """How long the container runs. Infinity: until it is stopped. None: the same, but an init container exits after
    its last line, and so does a Job's container if only its start and its output are described."""
    exit_code: int = 0
    """Without ``run_seconds``, a code other than 0 makes the container exit after its last line."""
    stop_seconds: float = 0.0
    """Time from the stop signal to the exit. If it exceeds the grace period, the container is killed."""
    stop_exit_code: int | None = None
    """The exit code after the stop signal. None: 143 if that interrupts a Job or a run of known length, otherwise 0."""
    ready_after_seconds: float = 0.0
    ready: bool = True
    healthy_seconds: float | None = None
    """Age from which liveness probes fail. None: never."""
    cpu_millis: float = 1.0
    memory_bytes: int = 16 * 1024 * 1024
    """If this exceeds the container's memory limit, the container is OOM-killed within a second of its start."""
    cpu_curve: Curve | None = None
    """Replaces ``cpu_millis`` by a function of the container's age and the wall time, both in seconds."""
    memory_curve: Curve | None = None
    """Replaces ``memory_bytes`` in the same way. It is compared with the memory limit every second."""
    flapping: tuple[float, float] | None = None
    """Readiness alternates: ready for the first number of seconds, not ready for the second."""
    log_lines: tuple[str, ...] = ()
    """Log lines at the start."""
    timed_lines: tuple[tuple[float, str], ...] = ()
    """Log lines at these ages in seconds, in order."""
    http: dict[str, tuple[int, str]] = {}
    """HTTP status and body by path, for probes, port-forward and the proxy. Other paths return 404."""
    commands: Commands | None = None
    """Returns the exit code and output of a command. If it is or returns None, an exec fails; probes and hooks pass."""
    play: Play | None = None
    """A coroutine function that simulates the container. Its return value is the exit code; an exception is a crash."""
    error_lines: tuple[str, ...] = ()
    """Lines on standard error at the start, after ``log_lines``."""
    termination_message: str = ""
    """What the container has written to its ``terminationMessagePath`` when it ends."""
    ports: Sequence[int] | None = None
    """The TCP ports on which the container listens. Probes, hooks and connections to other ports fail. None: any."""

    def __post_init__(self) -> None:
        if self.ports is not None and not _is_port_list(self.ports):
            raise ValueError(f"ports: expected a list of numbers from 1 to {MAX_PORT}, found {self.ports!r}")
        if problem := next(_iter_contradictions(self), ""):
            raise ValueError(problem)


_DEFAULT_VALUES = {field.name: field.default for field in msgspec.structs.fields(Behaviour)}
_DEFAULT_VALUES["http"] = {}


def list_named_fields(behaviour: Behaviour) -> set[str]:
    """The fields that differ from their defaults."""
    return {name for name, value in msgspec.structs.asdict(behaviour).items() if value != _DEFAULT_VALUES[name]}


def _is_port_list(ports: object) -> bool:
    return isinstance(ports, list | tuple | range) and all(type(port) is int and 0 < port <= MAX_PORT for port in ports)


def _iter_contradictions(behaviour: Behaviour) -> Iterator[str]:
    named_fields = {name for name in list_named_fields(behaviour) if getattr(behaviour, name) != []}
    overridden_fields = _OVERRIDDEN_FIELDS | {"pull_error": sorted(named_fields - {"pull_error"})}
    for field, others in overridden_fields.items():
        if field in named_fields:
            yield from (f"{other} has no effect beside {field}" for other in others if other in named_fields)
    for field in ("log_lines", "error_lines"):
        if field in named_fields and isinstance(getattr(behaviour, field), str):
            yield f"{field} is a string; pass a list of lines"
    for field in sorted(named_fields):
        value = getattr(behaviour, field)
        if value is None or not field.endswith(("_seconds", "_bytes", "_millis", "_code")):
            continue
        if not isinstance(value, Real) or value < 0:
            yield f"{field} is {value!r}, but must be a number that is not negative"
        elif field.endswith("_code") and not value <= MAX_EXIT_CODE:
            yield f"{field} is {value}, but the exit code of a Linux container is at most {MAX_EXIT_CODE}"
    if behaviour.run_seconds == inf and behaviour.exit_code and behaviour.play is None:
        yield "exit_code has no effect on a container that runs until it is stopped; set stop_exit_code"
    ages = {
        "timed_lines": _find_last_line_age(behaviour),
        "ready_after_seconds": behaviour.ready_after_seconds,
        "healthy_seconds": behaviour.healthy_seconds or 0.0,
    }
    for field, age in ages.items():
        if behaviour.run_seconds is not None and age > max(behaviour.run_seconds, 0.0):
            yield f"{field} has no effect at {age:g} s, because run_seconds is {behaviour.run_seconds:g}"


def _find_last_line_age(behaviour: Behaviour) -> float:
    return max((age for age, _ in behaviour.timed_lines), default=0.0)


class Rule(msgspec.Struct, frozen=True):
    """Matches if the image matches the shell pattern ``image`` and the pod has the ``label``, if given."""

    behaviour: Behaviour
    image: str = "*"
    label: str = ""
    value: str | None = None

    def __post_init__(self) -> None:
        if self.value is not None and not self.label:
            raise ValueError(f"the value {self.value!r} needs a label, without which the rule matches every pod")
        if "=" in self.label:
            raise ValueError(f"no pod has the label {self.label!r}; pass label and value separately")

    def matches(self, image: str, labels: dict[str, str]) -> bool:
        if self.label:
            label_value = labels.get(self.label)
            if label_value is None or (self.value is not None and label_value != self.value):
                return False
        return self.image == "*" or fnmatchcase(image, self.image)


def describe_rule(rule: Rule) -> str:
    """The same text for equal rules of different tests and processes. A function appears as its name."""
    values = {name: getattr(rule.behaviour, name) for name in sorted(list_named_fields(rule.behaviour))}
    fields = ", ".join(
        f"{name}={getattr(value, '__name__', type(value).__name__) if callable(value) else repr(value)}"
        for name, value in values.items()
    )
    label = f" with the label {rule.label}{'' if rule.value is None else f'={rule.value}'}" if rule.label else ""
    return f"the rule for the image {rule.image}{label} ({fields})"


def describes_ending(behaviour: Behaviour) -> bool:
    """Whether the user has said how a container that ends by itself has done its work."""
    return behaviour is not COMPLETED and not _ENDING_FIELDS.isdisjoint(list_named_fields(behaviour))


def stages_failure(behaviour: Behaviour, memory_limit: float = inf) -> bool:
    """Whether the behaviour makes a container fail. What a function of the user will do is not known."""
    if behaviour.pull_error or (behaviour.memory_curve is None and behaviour.memory_bytes > memory_limit):
        return True
    fails_probes = not behaviour.ready or behaviour.flapping is not None or behaviour.healthy_seconds is not None
    return behaviour.play is None and bool(
        behaviour.exit_code or fails_probes or stages_failed_stop(behaviour) or stages_http_errors(behaviour)
    )


def stages_http_errors(behaviour: Behaviour) -> bool:
    """Beside successful responses or other fields, an HTTP error only completes the description of a program."""
    if not behaviour.http or any(status < HTTPStatus.BAD_REQUEST for status, _ in behaviour.http.values()):
        return False
    return list_named_fields(behaviour) <= {"http", "ports"}


def stages_failed_stop(behaviour: Behaviour) -> bool:
    """Beside other fields, the exit code after a stop only completes the description of a program."""
    return bool(behaviour.stop_exit_code) and list_named_fields(behaviour) <= {"stop_exit_code", "stop_seconds"}


def add_job_label(metadata: dict[str, Any]) -> dict[str, str]:
    """The labels by which rules match a pod. The pods of a Job with a manual selector lack the Job's label."""
    owners = metadata.get("ownerReferences") or ()
    jobs = [owner["name"] for owner in owners if (owner["apiVersion"], owner["kind"]) == ("batch/v1", "Job")]
    labels = metadata.get("labels") or {}
    return {JOB_LABEL: jobs[0], **labels} if jobs else labels


def compute_run_seconds(behaviour: Behaviour, role: ContainerRole, *, is_job: bool) -> float | None:
    """Time from the start of a container to its exit. None: it runs until it is stopped, or ``play`` ends it."""
    if behaviour.run_seconds == inf or (role is ContainerRole.SIDECAR and behaviour is COMPLETED):
        return None
    if behaviour.run_seconds is not None or behaviour.play is not None:
        return behaviour.run_seconds
    if behaviour.exit_code or role is ContainerRole.INIT:
        return _find_last_line_age(behaviour)
    # Tests keep a Job running with an empty Behaviour, or with one that describes a running container.
    if is_job and role is ContainerRole.MAIN and set() < list_named_fields(behaviour) <= _BATCH_FIELDS:
        return _find_last_line_age(behaviour)
    return None


def choose_stop_exit_code(behaviour: Behaviour, role: ContainerRole, *, is_job: bool) -> int:
    """A server shuts down cleanly, but interrupted work has not succeeded."""
    if behaviour.stop_exit_code is not None:
        return behaviour.stop_exit_code
    has_work = is_job or role is ContainerRole.INIT or compute_run_seconds(behaviour, role, is_job=False) is not None
    return TERMINATED_EXIT_CODE if has_work and role is not ContainerRole.SIDECAR else 0


def prepare_stage(stage: Stage, behaviour: Behaviour) -> None:
    """Give a stage the values with which its coroutine starts."""
    stage.ready, stage.cpu_millis, stage.memory_bytes = behaviour.ready, behaviour.cpu_millis, behaviour.memory_bytes
    stage.http, stage.commands = dict(behaviour.http), behaviour.commands
    stage.termination_message = behaviour.termination_message
    stage.ports = None if behaviour.ports is None else list(behaviour.ports)


COMPLETED = Behaviour(run_seconds=0.0)
_MISSING = Behaviour(pull_error="manifest unknown: the simulated registry does not have it")

DEFAULT_RULES = (
    Rule(_MISSING, image="*:non-existent"),
    Rule(_MISSING, image="webserver:404"),
    Rule(COMPLETED, label=JOB_LABEL),
)
DEFAULT = Behaviour()
MAX_REMEMBERED = 1024
"""Size of the cache of matches, which is cleared when it is full."""


class _RuleDocument(msgspec.Struct, rename="camel", forbid_unknown_fields=True):
    """A rule in a configuration file: the fields of ``Rule``, and those of ``Behaviour`` that data can describe."""

    image: str = "*"
    label: str = ""
    value: str | None = None
    pull_error: str = ""
    start_seconds: float = 0.0
    jitter_seconds: float = 0.0
    run_seconds: float | None = None
    exit_code: int = 0
    stop_seconds: float = 0.0
    stop_exit_code: int | None = None
    ready_after_seconds: float = 0.0
    ready: bool = True
    healthy_seconds: float | None = None
    cpu_millis: float = 1.0
    memory_bytes: int = 16 * 1024 * 1024
    flapping: tuple[float, float] | None = None
    log_lines: tuple[str, ...] = ()
    timed_lines: tuple[tuple[float, str], ...] = ()
    http: dict[str, tuple[int, str]] = {}
    commands: tuple[CommandAnswer, ...] = ()
    error_lines: tuple[str, ...] = ()
    termination_message: str = ""
    ports: tuple[int, ...] | None = None


def read_rule(document: dict[str, Any]) -> Rule:
    """The rule that a document such as ``{"image": "slow:*", "startSeconds": 2}`` describes. Raises ``ValueError``."""
    fields = msgspec.structs.asdict(msgspec.convert(document, _RuleDocument))
    image, label, value = fields.pop("image"), fields.pop("label"), fields.pop("value")
    fields["commands"] = CommandTable(fields["commands"]) if fields["commands"] else None
    return Rule(Behaviour(**fields), image, label, value)


def _only_adds_commands(rule: Rule) -> bool:
    """Such a rule hides no other rule, so that "every command succeeds" does not keep all Jobs running."""
    return isinstance(rule.behaviour.commands, CommandTable) and list_named_fields(rule.behaviour) == {"commands"}


class Behaviours:
    """Finds the behaviour of a container by an ordered list of rules.

    The runtime calls ``on_match`` with a rule whose failure is yet to happen, and ``on_use`` after a rule's effect.
    """

    def __init__(
        self,
        rules: tuple[Rule, ...] = (),
        *,
        default: Behaviour = DEFAULT,
        on_match: Callable[[Rule], None] = lambda rule: None,
        on_use: Callable[[Rule], None] = lambda rule: None,
    ) -> None:
        self.on_match, self.on_use = on_match, on_use
        self._command_rules = tuple(filter(_only_adds_commands, rules))
        self._rules = (*filterfalse(_only_adds_commands, rules), *DEFAULT_RULES, Rule(default))
        self.image_patterns = tuple(rule.image for rule in rules if rule.image != "*")
        self._labels = frozenset(rule.label for rule in self._rules if rule.label)
        self._cache: BoundedDict[str | tuple[str, ...], Rule] = BoundedDict(MAX_REMEMBERED)

    @cached_property
    def after_pull(self) -> Behaviours:
        """The rules for containers that exist already, which a failing pull does not affect."""
        return Behaviours(tuple(rule for rule in self._rules if not rule.behaviour.pull_error))

    def of(self, image: str, labels: dict[str, str]) -> Behaviour:
        return self.find_rule(image, labels).behaviour

    def find_rule(self, image: str, labels: dict[str, str]) -> Rule:
        key: str | tuple[str, ...] = image
        if not self._labels.isdisjoint(labels):
            key = (image, *[f"={labels[label]}" if label in labels else "" for label in self._labels])
        rule = self._cache.get(key)
        if rule is None:
            rule = self._cache.put(key, next(rule for rule in self._rules if rule.matches(image, labels)))
        return rule

    def list_command_rules(self, image: str, labels: dict[str, str]) -> list[Rule]:
        """The matching rules that add commands to those of the container's behaviour."""
        return [rule for rule in self._command_rules if rule.matches(image, labels)]

    def depends_on_labels(self, image: str) -> bool:
        """Whether the labels of a pod decide which rule applies to the image."""
        return bool(next(rule for rule in self._rules if fnmatchcase(image, rule.image)).label)
