"""The delays of periodic checks."""

import pytest

from actors.delays import align_delay


@pytest.mark.parametrize("now", [99.6, 99.999, 100.0, 100.001, 100.4])
@pytest.mark.parametrize("seconds", [1.0, 3.0])
def test_checks_that_run_slightly_early_or_late_wake_up_together(now, seconds):
    assert now + align_delay(now, seconds) == pytest.approx(100 + seconds)


def test_a_short_delay_is_not_aligned():
    assert align_delay(100.3, 0.05) == 0.05
