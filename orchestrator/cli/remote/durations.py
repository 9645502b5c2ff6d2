"""Durations in Go's format as arguments: ``30s``, ``5m``, ``1h30m``."""

from __future__ import annotations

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
    """An argparse type for a duration that is no timeout, and so cannot be negative."""
    if text.startswith("-"):
        raise argparse.ArgumentTypeError(f"expected 0 or more, found {text}")
    return parse_duration_argument(text)


def parse_duration_argument(text: str) -> float:
    """An argparse type. As in kubectl, a bare number means seconds and a negative duration means one week."""
    if re.fullmatch(r"\d+(\.\d+)?", text):
        return float(text)
    if text.startswith("-"):
        return WEEK_SECONDS
    try:
        return parse_duration_with_days(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from error
