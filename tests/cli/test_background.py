"""The lines with which a starting daemon reports to its command."""

import itertools
import os

import pytest

from orchestrator.cli import background
from orchestrator.cli.background import measure_busy_seconds, read_startup_report
from orchestrator.daemon import progress


def test_progress_is_printed_until_the_outcome_arrives(monkeypatch, capsys):
    monkeypatch.setattr(progress, "LINE_SECONDS", 0)
    reader, writer = os.pipe()
    with open(writer, "wb", buffering=0) as pipe:
        pipe.write(b'{"progress": "1 of 2"}\n{"progress": "2 of 2"}\n{"url": "https://server"}\n')
        assert read_startup_report(reader, 0) == {"url": "https://server"}
    assert capsys.readouterr().out == "1 of 2\n2 of 2\n"


@pytest.mark.parametrize(
    ("busy_seconds", "ready_at", "report"),
    [(1, 8, {"url": "server"}), (0, 8, {"step": "replaying"}), (1, 1000, {"step": "replaying"})],
    ids=["computing", "hanging", "looping"],
)
def test_a_long_step_is_shown_and_awaited_while_it_computes(busy_seconds, ready_at, report, monkeypatch, capsys):
    monkeypatch.setattr(background, "QUIET_SECONDS", 0)
    (reader, writer), measurements = os.pipe(), itertools.count()

    def measure_busy():
        if (number := next(measurements)) == ready_at:
            pipe.write(b'{"url": "server"}\n')
        return number * busy_seconds

    with open(writer, "wb", buffering=0) as pipe:
        pipe.write(b'{"step": "replaying"}\n')
        assert read_startup_report(reader, 1e-6, measure_busy) == report
    assert capsys.readouterr() == ("", "not up yet: replaying\n")


def test_a_process_that_has_computed_was_busy():
    assert measure_busy_seconds(os.getpid()) > 0
