import argparse
import importlib

import pytest

from orchestrator.cli.remote.durations import parse_duration_argument
from orchestrator.cli.verb.fault import build_fault_request


@pytest.mark.parametrize(("text", "expected"), [("30s", 30), ("5m", 300), ("1h30m", 5400), ("7", 7), ("500ms", 0.5)])
def test_a_duration_is_converted_to_seconds(text: str, expected: float) -> None:
    assert parse_duration_argument(text) == expected


@pytest.mark.parametrize("text", ["", "abc", "5x", "m5", "5m x", "-x"])
def test_an_invalid_duration_is_refused(text: str) -> None:
    with pytest.raises(argparse.ArgumentTypeError, match="expected a duration"):
        parse_duration_argument(text)


def parse_line(module, line):
    importlib.import_module(f"orchestrator.cli.{module}").arguments(parser := argparse.ArgumentParser())
    return parser.parse_args(line.split())


@pytest.mark.parametrize(
    ("module", "line"),
    [
        ("explore", "--budget"),
        ("explore", "--patience"),
        ("bench", "reconcile --seconds"),
        ("bench", "reconcile --timeout"),
        ("down", "--grace-period"),
        ("fork", "--within"),
        ("profile", "--duration"),
        ("verb.fault", "fail-pod --seconds"),
        ("verb.fault", "fail-pod --after"),
        ("verb.fault", "refuse --retry-after"),
    ],
)
def test_an_option_takes_every_form_of_a_duration_but_no_negative_one(module, line):
    assert parse_line(module, f"{line}=1m30s") == parse_line(module, f"{line}=90") == parse_line(module, f"{line}=1.5m")
    with pytest.raises(SystemExit):
        parse_line(module, f"{line}=-1s")


def test_the_grace_period_of_down_is_at_most_ten_minutes():
    assert parse_line("down", "--grace-period=10m") == parse_line("down", "--grace-period=600")
    with pytest.raises(SystemExit):
        parse_line("down", "--grace-period=601")


@pytest.mark.parametrize("fault", ["delay", "time-out", "outage", "slow-disk", "clock-skew node-1"])
def test_a_fault_takes_a_duration_with_units(fault):
    assert float(build_fault_request(parse_line("verb.fault", f"{fault} 1m30s"))["arguments"][-1]) == 90
