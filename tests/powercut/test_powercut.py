"""A few seeds of the simulations of the log."""

import pytest

from tests.simulations.catalog import SIMULATIONS
from tests.simulations.driver import run_simulation


@pytest.mark.slow
def test_no_power_cut_loses_what_was_acknowledged() -> None:
    assert run_simulation(SIMULATIONS["powercut"], range(100))


@pytest.mark.slow
def test_no_kill_loses_what_was_acknowledged() -> None:
    assert run_simulation(SIMULATIONS["kills"], range(1))


@pytest.mark.slow
def test_harmed_bytes_are_refused_or_read_as_written() -> None:
    assert run_simulation(SIMULATIONS["corruption"], range(600))
