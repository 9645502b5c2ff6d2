"""Podium answers generated requests as a real kube-apiserver did, and none with an error of its own."""

import json
from pathlib import Path

import pytest

from tests.oracle.generated import directives, options
from tests.oracle.generated.compare import SAMPLE, compare_responses, find_differences, prepare, read_recording
from tests.oracle.generated.endurance import send_and_count
from tests.oracle.generated.episodes import generate_requests
from tests.oracle.podium import serve_podium

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


def test_generated_requests_are_answered_as_recorded(tmp_path: Path) -> None:
    with serve_podium(tmp_path) as server:
        differences = [
            f"{case.name}: {lines[0]}" for case, lines in compare_responses(server, read_recording(SAMPLE)) if lines
        ]
    assert differences == []


def test_no_generated_request_fails_the_server(tmp_path: Path) -> None:
    with serve_podium(tmp_path) as server:
        prepare(server)
        counts = send_and_count(server, generate_requests(seed=7, amount=200))
    assert counts.failures == []
    assert counts.codes[200] > 0


def test_a_seed_makes_the_same_requests_again() -> None:
    assert list(generate_requests(seed=3, amount=50)) == list(generate_requests(seed=3, amount=50))


def test_generated_options_have_the_recorded_effects(tmp_path: Path) -> None:
    with serve_podium(tmp_path) as server:
        outcomes = options.collect_outcomes(server)
    assert list(find_differences(json.loads(options.RECORDING.read_text())["outcomes"], outcomes)) == []


def test_generated_directives_have_the_recorded_effects(tmp_path: Path) -> None:
    with serve_podium(tmp_path) as server:
        outcomes = directives.collect_outcomes(server)
    assert list(find_differences(json.loads(directives.RECORDING.read_text())["outcomes"], outcomes)) == []
