"""``podium advance``: let time pass in a cluster with virtual time."""

import argparse

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.durations import parse_time_span
from orchestrator.cli.remote.session import CommandSession

ADVANCE_PATH = "/podium/v1/advance"
STEP_SECONDS = 3600.0
"""The most virtual time that one request advances, so that even a busy machine answers it in time."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("span", type=parse_time_span, help="30s · 90m · 24h · 7d")
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    remaining = options.span
    response: dict[str, str] = {}
    with CommandSession.from_options(options) as session:
        while remaining > 0 or not response:
            response = _advance_clock(session, min(remaining, STEP_SECONDS))
            remaining -= STEP_SECONDS
    print(f"it is {response['time']}")
    return 0


def _advance_clock(session: CommandSession, seconds: float) -> dict[str, str]:
    try:
        response: dict[str, str] = session.connection.request("POST", ADVANCE_PATH, body={"seconds": seconds})[1]
    except ApiError as error:
        if error.code != 404:
            raise
        text = "this cluster runs in real time; `podium test --virtual -- COMMAND` runs one in virtual time"
        raise CommandError(f"podium advance: {text}") from error
    return response
