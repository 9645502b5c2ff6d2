"""Logs what an operator wants to know the next morning, such as an eviction, when its Event has long expired.

Only the processes of a daemon log occurrences. A cluster inside a program stays quiet.
"""

import logging

from actors.log import Log

CHANGE_MARK = "_is_change"
"""The field that marks an occurrence for the daemon's log: True if it is never a repetition. It is not written."""

_log: Log | None = None


def enable_occurrence_log() -> None:
    """Log the occurrences of this process from now on."""
    global _log
    _log = Log(name="orchestrator")


def is_occurrence_log_enabled() -> bool:
    return _log is not None


def log_occurrence(event: str, *, warning: bool = False, is_change: bool = False, **fields: object) -> None:
    """Log ``event`` with the fields that are not empty.

    ``is_change`` marks a change of state, which is news even if the same change has happened before. Fields must not
    contain text that a container or a runtime has produced, because that text may quote a Secret.
    """
    if _log is not None:
        present = {name: value for name, value in fields.items() if value != ""}
        _log.log(logging.WARNING if warning else logging.INFO, event, **present, **{CHANGE_MARK: is_change})
