"""Decides when a failed action is tried again, and which other actions wait for that retry. Pure."""

from collections.abc import Iterable, Mapping

import msgspec

from orchestrator.kubelet.pods.action import Action, KillContainer, SignalContainer, StopContainer

FIRST_SECONDS = 0.5
MAX_SECONDS = 10.0
RESET_SECONDS = 60.0
"""A failure is forgotten if the action has not failed again this long after its retry was due."""
INDEPENDENT_ACTIONS = (StopContainer, SignalContainer, KillContainer)
"""These actions neither wait for another action of their plan nor delay another action."""


class Retry(msgspec.Struct, frozen=True):
    failing_since: float
    due: float


def add_retry(retries: Mapping[Action, Retry], action: Action, now: float) -> dict[Action, Retry]:
    """The retries after ``action`` has failed. The delay grows with the time for which the action has been failing."""
    recent = {failed: retry for failed, retry in retries.items() if now - retry.due < RESET_SECONDS}
    since = recent[action].failing_since if action in recent else now
    return recent | {action: Retry(since, now + min(FIRST_SECONDS + (now - since), MAX_SECONDS))}


def select_due_actions(
    actions: Iterable[Action], retries: Mapping[Action, Retry], now: float
) -> tuple[list[Action], list[float]]:
    """The actions that may run now, and the times of the retries for which the other actions wait."""
    due_actions, retry_times, is_blocked = [], [], False
    for action in actions:
        is_independent = isinstance(action, INDEPENDENT_ACTIONS)
        if action in retries and now < retries[action].due:
            retry_times.append(retries[action].due)
            is_blocked |= not is_independent
        elif is_independent or not is_blocked:
            due_actions.append(action)
    return due_actions, retry_times
