"""Records the background work that keeps failing, which ``podium status``, ``doctor``, ``/metrics`` and the page show.

Define the work once, as a constant of its module, and report the outcome of every attempt::

    IMAGE_REMOVAL = BackgroundWork("image-removal", "unused images are not removed", "check the container engine")

    try:
        await runtime.remove_image(image)
    except EngineError as error:
        IMAGE_REMOVAL.report_failure(error, subject=image)
    else:
        IMAGE_REMOVAL.report_success(subject=image)

A report goes to the actor system of the calling actor, so clusters that share a process stay apart, and failures
outlive a restart of the actor. Tasks and callbacks that an actor started count as that actor. A failure is dropped when
its actor has ended for good. Code outside any actor passes ``system``; without it, and in a thread of
``context.blocking``, a report has no effect.

Code that follows a stream of events also compares what it knows with the real state at intervals. If the comparison
finds a difference that no event announced, the code calls ``report_missed_events`` and opens the stream again.
"""

import math
from collections import Counter
from dataclasses import dataclass
from weakref import WeakKeyDictionary

import msgspec

from actors import System
from actors._core import current
from actors.log import Log
from orchestrator.occurrences import is_occurrence_log_enabled

MAX_SUBJECTS = 100
"""The most failing subjects that are recorded for one kind of work. Further subjects are ignored."""
STALE_SECONDS = 3600.0
"""In a full record, a subject that has not failed for this long gives its place to another subject."""
MAX_CAUSE_CHARACTERS = 400

log = Log(name="orchestrator")


class LastingFailure(msgspec.Struct, frozen=True):
    """Work that keeps failing. ``name`` and ``problem`` are those of its ``BackgroundWork``."""

    name: str
    problem: str
    cause: str
    remedy: str


@dataclass(frozen=True, eq=False)
class BackgroundWork:
    """A kind of work that Podium repeats without a request. Users read "PROBLEM (CAUSE). Next: REMEDY.".

    ``name`` is the label in ``/metrics``. ``problem`` says what does not happen, and ``remedy`` what the user can do;
    both begin in lower case and have no full stop. The work is shown once it has failed ``min_failures`` times in a
    row, with at least ``min_seconds`` between the first failure and the last. Work that is not retried soon, or whose
    failure cannot be transient, sets these to 1 and 0. Work that may never be attempted again sets ``expiry_seconds``,
    after which a failure that was not repeated is dropped.
    """

    name: str
    problem: str
    remedy: str
    min_failures: int = 2
    min_seconds: float = 20.0
    expiry_seconds: float = math.inf

    def report_failure(
        self, cause: BaseException | str, *, subject: str = "", remedy: str = "", system: System | None = None
    ) -> None:
        """Record a failed attempt.

        ``subject`` names what failed, such as a node or a file, if the work has parts that fail separately. ``remedy``
        replaces the work's remedy if the cause suggests a better remedy. ``cause`` must not contain credentials.
        """
        system, actor_path = _find_reporter(system)
        if system is None:
            return
        now = system.clock.monotonic()
        streaks = _STREAKS.setdefault(system, {}).setdefault(self, {})
        if subject in streaks and now - streaks[subject].last_failed_at > self.expiry_seconds:
            del streaks[subject]
        if subject not in streaks and not _make_room(streaks, system, now):
            return
        streak = streaks.setdefault(subject, _Streak(now))
        streak.failures += 1
        streak.last_failed_at, streak.actor_path = now, actor_path
        streak.cause, streak.remedy = format_cause(cause, subject), remedy or self.remedy
        has_lasted = streak.failures >= self.min_failures and now - streak.first_failed_at >= self.min_seconds
        if has_lasted and not streak.is_lasting:
            if _needs_log_line(streaks):
                log.warning("background work keeps failing", work=self.name, cause=streak.cause, remedy=streak.remedy)
            streak.is_lasting = True

    def report_success(self, *, subject: str = "", system: System | None = None) -> None:
        """Record that an attempt succeeded, or that the work is no longer needed."""
        system, _ = _find_reporter(system)
        streaks = _STREAKS.get(system, {}).get(self) if system is not None else None
        if streaks and (streak := streaks.pop(subject, None)) and streak.is_lasting and _needs_log_line(streaks):
            log.info("background work has recovered", work=self.name, subject=subject)


@dataclass(slots=True)
class _Streak:
    """The consecutive failures of one subject."""

    first_failed_at: float
    last_failed_at: float = 0.0
    failures: int = 0
    is_lasting: bool = False
    actor_path: str = ""
    cause: str = ""
    remedy: str = ""


_STREAKS: WeakKeyDictionary[System, dict[BackgroundWork, dict[str, _Streak]]] = WeakKeyDictionary()


def list_lasting_failures(system: System) -> list[LastingFailure]:
    """One entry for each kind of work that keeps failing in ``system``, with the cause of its oldest failure."""
    failures, now = [], system.clock.monotonic()
    for work, streaks in _STREAKS.get(system, {}).items():
        _drop_ended_reporters(streaks, system)
        recent = (streak for streak in streaks.values() if now - streak.last_failed_at <= work.expiry_seconds)
        if lasting := [streak for streak in recent if streak.is_lasting]:
            others = f"; and {len(lasting) - 1} more" if len(lasting) > 1 else ""
            failures.append(LastingFailure(work.name, work.problem, lasting[0].cause + others, lasting[0].remedy))
    return failures


_MISSED_EVENTS: WeakKeyDictionary[System, Counter[str]] = WeakKeyDictionary()


def report_missed_events(source: str, difference: str, *, system: System | None = None) -> None:
    """Log and count a difference that no event announced. ``source`` is a label in ``/metrics``, such as "docker"."""
    log.warning("a stream missed events and is opened again", source=source, difference=format_cause(difference))
    system, _ = _find_reporter(system)
    if system is not None:
        _MISSED_EVENTS.setdefault(system, Counter())[source] += 1


def count_missed_events(system: System) -> dict[str, int]:
    """How often each source has missed events in ``system``."""
    return dict(_MISSED_EVENTS.get(system, ()))


def format_cause(cause: BaseException | str, subject: str = "") -> str:
    """The cause as one line of limited length without control characters, after its subject."""
    text = str(cause).strip().rstrip(".") or type(cause).__name__
    text = text[:MAX_CAUSE_CHARACTERS] + "…" * (len(text) > MAX_CAUSE_CHARACTERS)
    text = " ".join((f"{subject[:MAX_CAUSE_CHARACTERS]}: {text}" if subject else text).split())
    return "".join(character if character.isprintable() else "?" for character in text)


def _find_reporter(system: System | None) -> tuple[System | None, str]:
    """The system that gets a report, and the path of the reporting actor, which is empty outside its actors."""
    cell = current.actor.get()
    if cell is None or not isinstance(cell.system, System) or system not in (None, cell.system):
        return system, ""
    return cell.system, cell.path


def _needs_log_line(streaks: dict[str, _Streak]) -> bool:
    """A daemon logs the first failing subject and the last recovery itself, as the two ends of a degradation."""
    return not is_occurrence_log_enabled() or any(streak.is_lasting for streak in streaks.values())


def _make_room(streaks: dict[str, _Streak], system: System, now: float) -> bool:
    """Drop outdated subjects if the record is full. Returns whether another subject fits."""
    if len(streaks) >= MAX_SUBJECTS:
        _drop_ended_reporters(streaks, system)
        for subject in [subject for subject, streak in streaks.items() if now - streak.last_failed_at > STALE_SECONDS]:
            del streaks[subject]
    return len(streaks) < MAX_SUBJECTS


def _drop_ended_reporters(streaks: dict[str, _Streak], system: System) -> None:
    for subject, streak in list(streaks.items()):
        if streak.actor_path and system.whereis(streak.actor_path) is None:
            del streaks[subject]
