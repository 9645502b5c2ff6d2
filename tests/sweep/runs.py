"""Plays a story with one failed call, and compares the run with the undisturbed run."""

from fnmatch import fnmatchcase
from functools import cache
from typing import NamedTuple

from orchestrator.client.metrics.components import list_components
from orchestrator.controllers.framework.reconciler import Reconciler
from orchestrator.testing import run
from tests.support.contained_exceptions import forbid_contained_exceptions
from tests.sweep.calls import Call, CallLog
from tests.sweep.stories import STORIES
from tests.sweep.story_cluster import StoryCluster

MAX_DELAY_SECONDS = 60
REPEATED_OPERATIONS = ("patch leases", "runtime watchdog", "runtime collect_stats", "list ", "deletecollection ")
MAX_REPETITIONS = 2
"""Heartbeats and polls are repeated as long as a story lasts. Only an actor's first calls of each are failed."""


class Case(NamedTuple):
    story: str
    call: Call
    mode: str

    def __str__(self):
        return f"{self.story}:{self.call.actor}:{self.call.operation}:{self.call.number}:{self.mode}"


class Result(NamedTuple):
    calls: list
    checkpoints: list
    controllers: set
    """The names of the controllers that have reconciled an object."""


def play_story(story, log):
    async def play():
        log.is_recording = story.includes_start
        async with StoryCluster(story, log) as cluster:
            await cluster.advance(1)
            log.is_recording = True
            try:
                await story.play(cluster)
            finally:
                log.is_recording = False
            controllers = {
                each.context.path.rpartition("/")[2]: each.statistics()
                for each in list_components(cluster.system)
                if isinstance(each, Reconciler)
            }
        assert not (crashed := [name for name, each in controllers.items() if each.crashed]), f"{crashed} crashed"
        return Result(log.calls, cluster.checkpoints, {name for name, each in controllers.items() if each.reconciled})

    with forbid_contained_exceptions():
        return run(play(), seed=1)


@cache
def play_undisturbed(name):
    return play_story(STORIES[name], CallLog())


def list_cases(name):
    return [
        Case(name, call, mode)
        for call in play_undisturbed(name).calls
        if not call.operation.startswith(REPEATED_OPERATIONS) or call.number <= MAX_REPETITIONS
        for mode in call.list_modes()
    ]


def find_problem(case):
    """What the failure has changed; "" if nothing."""
    story, log = STORIES[case.story], CallLog(case.call, case.mode)
    try:
        checkpoints = play_story(story, log).checkpoints
    except Exception as error:
        if case.call.operation in story.fatal_operations and "injected" in str(error):
            return ""
        return f"{type(error).__name__}: {error}"
    if not log.has_failed:
        return "the call was not made, so the story is not deterministic"
    allowed = [fact for pattern, facts in story.allowances.items() if fnmatchcase(str(case), pattern) for fact in facts]
    pairs = zip(play_undisturbed(case.story).checkpoints, checkpoints, strict=True)
    delay = 0
    for step, ((what, usual_seconds, expected), (_, seconds, found)) in enumerate(pairs, 1):
        if (delay := delay + seconds - usual_seconds) > MAX_DELAY_SECONDS:
            return f"goal {step} ({what}) was reached {delay} s late"
        differences = [
            f"{fact}: {found[fact]} times instead of {expected[fact]}"
            for fact in sorted((expected - found) | (found - expected), key=len)
            if not any(fnmatchcase(fact, pattern) for pattern in allowed)
        ]
        if differences:
            return f"after goal {step} ({what}): {'; '.join(differences[:5])}"
    return ""
