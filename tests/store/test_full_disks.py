"""A few seeds of the simulation of full disks."""

import subprocess

import pytest

from tests.e2e.binaries import skip_unavailable
from tests.simulations.catalog import SIMULATIONS
from tests.simulations.driver import run_simulation


@pytest.mark.slow
def test_full_disks_lose_no_write_and_crash_nothing():
    probe = subprocess.run("unshare -rm mount -t tmpfs tmpfs /dev/shm", shell=True, capture_output=True, text=True)
    if probe.returncode:
        skip_unavailable(f"no file system can be mounted: {probe.stderr.strip()}")
    assert run_simulation(SIMULATIONS["full-disks"], range(6))
