"""``podium advance``: let time pass in a cluster with virtual time."""

from __future__ import annotations

import argparse

from orchestrator.cli.remote import durations
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.session import Session
from orchestrator.cli.terminal import CommandError

PATH = "/podium/v1/advance"
STEP_SECONDS = 3600.0
"""The most virtual time that one request advances, so that even a busy machine answers it in time."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("span", type=span, help="30s · 90m · 24h · 7d")
    sessions.arguments(parser)


def span(text: str) -> float:
    """An argparse type. ``durations.seconds`` alone reads a negative duration as a week, as kubectl's timeouts do."""
    if text.startswith("-"):
        raise argparse.ArgumentTypeError(f"expected 0 or more, found {text}")
    return durations.seconds(text)


def run(options: argparse.Namespace) -> int:
    left = options.span
    found: dict[str, str] = {}
    with Session.begin(options) as session:
        while left > 0 or not found:
            found = _advance(session, min(left, STEP_SECONDS))
            left -= STEP_SECONDS
    print(f"it is {found['time']}")
    return 0


def _advance(session: Session, seconds: float) -> dict[str, str]:
    try:
        found: dict[str, str] = session.connection.call("POST", PATH, body={"seconds": seconds})[1]
    except ApiError as error:
        if error.code != 404:
            raise
        text = "this cluster runs in real time; `podium test --virtual -- COMMAND` runs one in virtual time"
        raise CommandError(f"podium advance: {text}") from error
    return found
