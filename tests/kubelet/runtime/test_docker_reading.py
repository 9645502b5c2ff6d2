"""What the docker runtime makes of the engine's responses."""

import pytest

from orchestrator.kubelet.runtime.docker.parsing import parse_container, parse_stats
from orchestrator.kubelet.runtime.runtime import RunState
from tests.kubelet.runtime.builders import container

NEVER, TIME = "0001-01-01T00:00:00Z", "2026-01-01T00:00:00Z"


@pytest.mark.parametrize(
    "stats", [None, {"memory_stats": {}, "cpu_stats": {"cpu_usage": {"total_usage": 0}}}], ids=["removed", "ended"]
)
def test_a_container_that_went_away_meanwhile_has_no_stats(stats):
    assert parse_stats("web", stats, 0.0) is None


def test_memory_is_counted_without_inactive_files():
    stats = {"memory_stats": {"usage": 900, "stats": {"inactive_file": 200}}}
    assert parse_stats("web", stats, 0.0).memory_bytes == 700


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        ({"StartedAt": NEVER}, (RunState.CREATED, 0, "")),
        ({"StartedAt": NEVER, "Error": "no such file"}, (RunState.EXITED, 128, "StartError")),
        ({"StartedAt": TIME, "FinishedAt": NEVER}, (RunState.EXITED, 137, "ContainerStatusUnknown")),
        ({"StartedAt": TIME, "FinishedAt": TIME, "ExitCode": 3}, (RunState.EXITED, 3, "")),
    ],
)
def test_a_created_container_with_a_start_time_has_ended_with_its_machine(state, expected):
    inspected = {"Id": "id", "Image": "", "Created": TIME, "Config": container()}
    parsed = parse_container(inspected | {"State": {"Status": "created", **state}}, "")
    assert (parsed.state, parsed.exit_code, parsed.reason) == expected
