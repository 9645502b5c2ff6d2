"""The record of what a cluster has invented and of what a test has staged in vain, and the lines that report it.

Simulated containers and faults write the record. pytest's summary, the report of a failed test, the warnings about
faults and ``podium test`` read it. Pure.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, NamedTuple

MAX_ENTRIES = 100
"""A record keeps the newest entries of each cause, because nothing reads the record of a long-lived cluster."""
MAX_SESSIONS = 10
"""How many of the latest sessions the report of a failed test names."""
MAX_NAMED = 3
"""How many notices one line names. The line counts the others."""
MAX_TEXT_CHARACTERS = 200


class Cause(StrEnum):
    """Why a pass may mean less than it seems. Each cause has one line in a report."""

    REQUEST = "request"
    CONTAINER = "container"
    RULE = "rule"
    FAILURE = "failure"
    FAULT = "fault"
    PROGRAM = "program"
    QUERY = "query"
    POLICY = "policy"
    PLAN = "plan"
    PERMISSION = "permission"
    WARNING = "warning"
    HANDLER = "handler"
    VOLUME = "volume"


ADVISORY_CAUSES = (Cause.HANDLER, Cause.VOLUME)
"""The causes that do not fail a strict run."""
REAL_CONTAINERS = "or run real containers with `podium test --runtime docker`"
LINES = {
    Cause.REQUEST: f"no program answered {{}}. Describe the answer in a Behaviour, {REAL_CONTAINERS}.",
    Cause.CONTAINER: f"a container succeeded without running {{}}. Describe its end in a rule, {REAL_CONTAINERS}.",
    Cause.RULE: "no container matched {}. Check the image and the label, and pass all rules in one call.",
    Cause.FAILURE: "no container failed by {}. Give the rule before the container starts, and wait for the failure.",
    Cause.FAULT: "{}. Inject a fault before the action that it must hit, and check its patterns.",
    Cause.PROGRAM: "a program beside the test ended by itself: {}. See its output with `pytest -rP`.",
    Cause.QUERY: "Kubernetes ignores the query of a DELETE that has a body: {}. Set the options in the body.",
    Cause.POLICY: "Kubernetes refuses the empty propagationPolicy of a DELETE: {}. Omit the parameter.",
    Cause.PLAN: "a controller kept failing: {}. See its log with `pytest -rP`.",
    Cause.PERMISSION: "the operator lacks a permission: {}. Add it to the Role of the ServiceAccount.",
    Cause.WARNING: "the API server warned about {}. Correct the object, or use the API that the warning names.",
    Cause.HANDLER: "the operator had an exception that no fault explains: {}. See the traceback with `pytest -rP`.",
    Cause.VOLUME: "a pod started without {}. On Kubernetes, the pod would wait for the driver.",
}


class Notice(NamedTuple):
    """``rule`` describes the rule that was unused. ``test`` names the test, if a run has several."""

    cause: str
    text: str
    rule: str = ""
    test: str = ""
    is_excused: bool = False
    """Whether a test that did not run may use the rule."""


class Findings(NamedTuple):
    """What was taken from one or more records. Both lists can be sent as JSON."""

    notices: list[Notice]
    used_rules: list[str]

    def extend(self, other: Findings) -> None:
        self.notices.extend(other.notices)
        self.used_rules.extend(other.used_rules)

    def list_open_notices(self) -> list[Notice]:
        """A rule counts as matched or used if any of the records says so."""
        used = set(self.used_rules)
        matched = used | {notice.rule for notice in self.notices if notice.cause == Cause.FAILURE}
        return [
            notice for notice in self.notices if notice.rule not in (matched if notice.cause == Cause.RULE else used)
        ]

    def fails_strict_run(self) -> bool:
        return any(notice.cause not in ADVISORY_CAUSES and not notice.is_excused for notice in self.list_open_notices())

    def format_lines(self, *, advisory: bool = False) -> list[str]:
        """At most one line for each cause. ``advisory`` includes the causes that do not fail a strict run."""
        tests_by_text: dict[str, dict[str, str]] = defaultdict(dict)
        for notice in self.list_open_notices():
            if advisory or notice.cause not in ADVISORY_CAUSES:
                tests_by_text[notice.cause].setdefault(notice.text, notice.test)
        return [LINES[cause].format(_join_texts(tests_by_text[cause])) for cause in Cause if cause in tests_by_text]


def decode_findings(notices: Iterable[Iterable[Any]], used_rules: Iterable[str]) -> Findings:
    """The findings that another process has sent as lists."""
    return Findings([Notice(*notice) for notice in notices], list(used_rules))


def _join_texts(tests_by_text: dict[str, str]) -> str:
    named = list(tests_by_text.items())[:MAX_NAMED]
    parts = [_make_printable(text) + (f" ({_make_printable(test)})" if test else "") for text, test in named]
    others = len(tests_by_text) - len(named)
    return "; ".join(parts) + (f"; and {others} more" if others else "")


def _make_printable(text: str) -> str:
    """Commands come from users, and may have line breaks or the control sequences of terminals."""
    shown = text if len(text) <= MAX_TEXT_CHARACTERS else f"{text[:MAX_TEXT_CHARACTERS]}..."
    return "".join(character if character.isprintable() else repr(character)[1:-1] for character in shown)


@dataclass(slots=True)
class _Entry:
    rule: str
    needs_warning: bool
    applies: Callable[[], bool]


class RunRecord:
    """The record of one cluster."""

    def __init__(self) -> None:
        self.sessions: dict[str, None] = {}
        """The latest distinct execs, log reads and port-forwards of simulated containers, oldest first."""
        self._entries: dict[Cause, dict[str, _Entry]] = {cause: {} for cause in Cause}
        self._used_rules: dict[str, None] = {}
        self.rules_used_by_forks: set[str] = set()
        self._ignored: list[Cause] = []

    def add_session(self, description: str) -> None:
        self.sessions.pop(description, None)
        self.sessions[description] = None
        if len(self.sessions) > MAX_SESSIONS:
            del self.sessions[next(iter(self.sessions))]

    def add(
        self, cause: Cause, text: str, *, rule: str = "", warn: bool = False, applies: Callable[[], bool] = lambda: True
    ) -> None:
        """``warn``: the text is a warning too. ``applies`` is asked when the record is read."""
        if cause not in self._ignored:
            entries = self._entries[cause]
            entries[text] = _Entry(rule, warn, applies)
            if len(entries) > MAX_ENTRIES:
                del entries[next(iter(entries))]

    def discard(self, cause: Cause, is_void: Callable[[str], bool]) -> None:
        self._entries[cause] = {text: entry for text, entry in self._entries[cause].items() if not is_void(text)}

    @contextmanager
    def ignore(self, cause: Cause) -> Iterator[None]:
        """Within this context, entries with this cause are not added."""
        self._ignored.append(cause)
        try:
            yield
        finally:
            self._ignored.remove(cause)

    def stage_rule(self, rule: str) -> None:
        """Count the rule with this description as unused until ``use_rule``."""
        if rule not in self._used_rules and rule not in self._entries[Cause.FAILURE]:
            self.add(Cause.RULE, rule, rule=rule)

    def await_failure(self, rule: str) -> None:
        """A container matches the rule, which counts as unused until its failure happens."""
        if rule not in self._used_rules:
            self.discard(Cause.RULE, lambda text: text.startswith(rule))
            self.add(Cause.FAILURE, rule, rule=rule)

    def use_rule(self, rule: str) -> None:
        if rule not in self._used_rules:
            self._used_rules[rule] = None
            self._entries[Cause.FAILURE].pop(rule, None)
            self.discard(Cause.RULE, lambda text: text.startswith(rule))

    def replace_rule(self, rule: str) -> None:
        if self._entries[Cause.RULE].pop(rule, None):
            self.add(Cause.RULE, f"{rule}, which a later behave() replaced", rule=rule)

    @property
    def has_unused_rules(self) -> bool:
        return bool(self._entries[Cause.RULE])

    def list_texts(self, cause: Cause) -> list[str]:
        return [text for text, entry in self._entries[cause].items() if entry.applies()]

    def take_warnings(self) -> list[str]:
        """The warnings that nobody has taken yet. They stay in the record as notices."""
        warnings = []
        for text, entry in self._entries[Cause.FAULT].items():
            if entry.needs_warning and entry.applies():
                entry.needs_warning = False
                warnings.append(text)
        return warnings

    def read_findings(self) -> Findings:
        notices = [
            Notice(cause.value, text, entry.rule)
            for cause, entries in self._entries.items()
            for text, entry in entries.items()
            if entry.applies()
        ]
        return Findings(notices, [*self._used_rules, *self.rules_used_by_forks])

    def take_findings(self) -> Findings:
        """Empty the record for the next test of a shared cluster."""
        findings = self.read_findings()
        self.sessions.clear()
        self._used_rules.clear()
        self._entries = {cause: {} for cause in Cause}
        return findings
