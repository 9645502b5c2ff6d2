"""The garbage collector runs less often while a cluster in virtual time runs, and as before afterwards."""

import gc
import subprocess
import sys
from collections.abc import Iterator

import pytest

from orchestrator import Cluster
from orchestrator.cluster.host.gc_thresholds import CPYTHON_THRESHOLDS, EMBEDDED_THRESHOLDS, EmbeddedMemoryPolicy
from orchestrator.embedding.runtime import EmbeddedRuntime


@pytest.fixture
def own(monkeypatch: pytest.MonkeyPatch) -> Iterator[tuple[int, int, int]]:
    """The thresholds of a fresh interpreter; this test session has raised its own."""
    before = gc.get_threshold()
    gc.set_threshold(*CPYTHON_THRESHOLDS[0])
    monkeypatch.setattr("orchestrator.embedding.runtime.EMBEDDED", EmbeddedMemoryPolicy())
    yield CPYTHON_THRESHOLDS[0]
    gc.set_threshold(*before)


@pytest.mark.real_loop
async def test_thresholds_are_raised_until_the_last_cluster_in_virtual_time_has_stopped(
    own: tuple[int, int, int],
) -> None:
    async with Cluster(clock="virtual"):
        assert gc.get_threshold() == EMBEDDED_THRESHOLDS
        async with Cluster(clock="virtual"):
            assert gc.get_threshold() == EMBEDDED_THRESHOLDS
        assert gc.get_threshold() == EMBEDDED_THRESHOLDS
    assert gc.get_threshold() == own


@pytest.mark.real_loop
async def test_a_cluster_in_real_time_changes_no_threshold(own: tuple[int, int, int]) -> None:
    async with Cluster():
        assert gc.get_threshold() == own


@pytest.mark.real_loop
async def test_a_cluster_that_fails_to_start_restores_the_thresholds(
    own: tuple[int, int, int], monkeypatch: pytest.MonkeyPatch
) -> None:
    async def fail(cluster: Cluster) -> None:
        raise RuntimeError("it cannot be used")

    monkeypatch.setattr(EmbeddedRuntime, "_wait_until_usable", fail)
    with pytest.raises(RuntimeError, match="it cannot be used"):
        async with Cluster(clock="virtual"):
            pytest.fail("it has not started")
    assert gc.get_threshold() == own


@pytest.mark.real_loop
async def test_thresholds_that_the_program_has_set_stay(own: tuple[int, int, int]) -> None:
    gc.set_threshold(1234, 5, 6)
    async with Cluster(clock="virtual"):
        assert gc.get_threshold() == (1234, 5, 6)
    assert gc.get_threshold() == (1234, 5, 6)


def test_a_dedicated_process_prepares_for_bursts_once() -> None:
    program = """
import gc
from orchestrator.daemon.memory.policy import DEDICATED, DEDICATED_THRESHOLDS
DEDICATED.prepare_for_bursts()
DEDICATED.prepare_for_bursts()
assert gc.get_threshold() == DEDICATED_THRESHOLDS
assert gc.callbacks.count(DEDICATED.skipper.on_gc_pass) == 1
"""
    subprocess.run([sys.executable, "-c", program], check=True)
