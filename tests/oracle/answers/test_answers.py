"""Answers and tokens have the recorded outcomes. ``python -m tests.oracle.answers.compare`` plays all of them."""

import zlib

import pytest

from tests.oracle.answers.compare import replay_on_podium

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


def is_sampled(case):
    """Every null, audience and match condition, and a sixth of the other cases."""
    return case.endswith("= null") or "audiences" in case or "conditions" in case or zlib.crc32(case.encode()) % 6 == 0


@pytest.mark.parametrize(
    "is_selected", [is_sampled, pytest.param(lambda case: True, id="all", marks=pytest.mark.nightly)]
)
def test_answers_and_tokens_have_the_recorded_outcomes(is_selected):
    results = replay_on_podium(is_selected)
    differences = [result for result in results if result.podium != result.kubernetes]
    assert [str(result) for result in differences if not result.find_known_entry()] == []
    assert sum(result.podium["code"] < 300 for result in results) > 300
