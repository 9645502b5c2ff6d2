from datetime import datetime, timedelta, timezone

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.point_in_time import format_point_in_time

NOW = datetime(2026, 12, 20, 14, 5, 30, tzinfo=timezone(timedelta(hours=2)))


@pytest.mark.parametrize(
    ("text", "sent"),
    [
        ("412", "412"),
        ("10m", "10m"),
        ("1h30m ago", "1h30m"),
        ("14:05", "2026-12-20T12:05:00.000000Z"),
        ("9:00:07", "2026-12-20T07:00:07.000000Z"),
        ("14:06", "2026-12-19T12:06:00.000000Z"),
        ("2026-12-19 23:00", "2026-12-19T21:00:00.000000Z"),
        ("2026-12-19T23:00:00Z", "2026-12-19T23:00:00.000000Z"),
        ("2026-12-19T23:00:00.25-01:00", "2026-12-20T00:00:00.250000Z"),
    ],
)
def test_a_time_without_a_zone_is_local_and_in_the_past(text: str, sent: str) -> None:
    assert format_point_in_time(text, NOW) == sent


@pytest.mark.parametrize("text", ["", "soon", "25:00", "-5m", "2026-13-01", "10 minutes"])
def test_anything_else_is_refused(text: str) -> None:
    with pytest.raises(CommandError, match="expected a revision, 10m, 14:05 or"):
        format_point_in_time(text, NOW)
