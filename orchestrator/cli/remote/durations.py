"""The argparse types of all durations: ``90``, ``30s``, ``1h30m`` or ``7d``. They differ only in their ranges."""

import argparse
import re

from orchestrator.apimachinery.durations import parse_duration_with_days

WEEK_SECONDS = 7 * 24 * 3600.0
POINT_IN_TIME_EXAMPLES = "a revision, 10m, 14:05 or 2026-12-20T14:05:00Z"
"""Examples of the values that ``--at`` accepts. The module ``point_in_time`` parses them."""


def add_timeout_argument(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--timeout",
        type=parse_duration_argument,
        default=0.0,
        metavar="DURATION",
        help="how long to wait: 30s, 5m (default: no limit)",
    )


def parse_time_span(text: str) -> float:
    """The seconds of a duration of 0 or more. A bare number means seconds."""
    if text.startswith("-"):
        raise argparse.ArgumentTypeError(f"expected 0 or more, found {text}")
    if re.fullmatch(r"\d+\.?\d*|\.\d+", text):
        return float(text)
    try:
        return parse_duration_with_days(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from error


def parse_positive_span(text: str) -> float:
    if text.startswith("-") or not (seconds := parse_time_span(text)):
        raise argparse.ArgumentTypeError(f"expected a duration above 0, such as 90s, found {text!r}")
    return seconds


def parse_whole_seconds(text: str) -> int:
    if not (seconds := parse_time_span(text)).is_integer():
        raise argparse.ArgumentTypeError(f"expected whole seconds, found {text!r}")
    return int(seconds)


def parse_duration_argument(text: str) -> float:
    """A timeout of a verb. As in kubectl, a negative duration means one week."""
    seconds = parse_time_span(text.removeprefix("-"))
    return WEEK_SECONDS if text.startswith("-") else seconds
