"""What the docker runtime makes of the engine's responses."""

from __future__ import annotations

import pytest

from orchestrator.kubelet.runtime.docker.parsing import parse_stats


@pytest.mark.parametrize(
    "stats", [None, {"memory_stats": {}, "cpu_stats": {"cpu_usage": {"total_usage": 0}}}], ids=["removed", "ended"]
)
def test_a_container_that_went_away_meanwhile_has_no_stats(stats):
    assert parse_stats("web", stats, 0.0) is None


def test_memory_is_counted_without_inactive_files():
    stats = {"memory_stats": {"usage": 900, "stats": {"inactive_file": 200}}}
    assert parse_stats("web", stats, 0.0).memory_bytes == 700
