import argparse

import pytest

from orchestrator.cli.verb.advance import parse_time_span


def test_time_does_not_go_back() -> None:
    assert parse_time_span("90m") == 5400
    with pytest.raises(argparse.ArgumentTypeError, match="expected 0 or more, found -5"):
        parse_time_span("-5")
