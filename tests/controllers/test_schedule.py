"""Cron schedules: parsing, time zones, counting of missed times."""

import random
from datetime import UTC, datetime

import pytest

from orchestrator.controllers.jobs.schedule import CronSchedule, ScheduleError


def utc_timestamp(text: str) -> float:
    return datetime.fromisoformat(text).replace(tzinfo=UTC).timestamp()


def list_next_times(line: str, since: str, count: int, zone: str = "") -> list[str]:
    """The next times, in UTC without seconds."""
    schedule, timestamp, times = CronSchedule(line, zone), utc_timestamp(since), []
    for _ in range(count):
        following = schedule.find_next_time(timestamp)
        assert following is not None
        timestamp = following
        times.append(datetime.fromtimestamp(timestamp, UTC).isoformat()[:16])
    return times


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("*/20 * * * *", ["2026-01-01T00:20", "2026-01-01T00:40", "2026-01-01T01:00"]),
        ("5/25 * * * *", ["2026-01-01T00:05", "2026-01-01T00:30", "2026-01-01T00:55"]),
        ("0 0 1 jan,MAR *", ["2026-03-01T00:00", "2027-01-01T00:00", "2027-03-01T00:00"]),
        ("0 6-16/4 * * mon-fri", ["2026-01-01T06:00", "2026-01-01T10:00", "2026-01-01T14:00"]),
        ("0 0 * * 1/2", ["2026-01-02T00:00", "2026-01-05T00:00", "2026-01-07T00:00"]),
        ("? 12 ? * 0", ["2026-01-04T12:00", "2026-01-04T12:01", "2026-01-04T12:02"]),
        ("@hourly", ["2026-01-01T01:00", "2026-01-01T02:00", "2026-01-01T03:00"]),
        ("@every 1h30m", ["2026-01-01T01:30", "2026-01-01T03:00", "2026-01-01T04:30"]),
    ],
)
def test_schedules_are_parsed_as_in_kubernetes(line: str, expected: list[str]) -> None:
    assert list_next_times(line, "2026-01-01T00:00", 3) == expected


def test_day_of_month_or_day_of_week_is_enough() -> None:
    assert list_next_times("0 0 3 * 5", "2026-01-01", 3) == ["2026-01-02T00:00", "2026-01-03T00:00", "2026-01-09T00:00"]


def test_a_day_with_a_step_counts_as_restricted() -> None:
    assert list_next_times("0 0 */10 * 5", "2026-01-01", 3) == [
        "2026-01-02T00:00",
        "2026-01-09T00:00",
        "2026-01-11T00:00",
    ]


@pytest.mark.parametrize(
    "line", ["", "* * * *", "60 * * * *", "a * * * *", "5-1 * * * *", "*/0 * * * *", "59 23 31 2 *", "@every soon"]
)
def test_invalid_schedules_are_refused(line: str) -> None:
    with pytest.raises(ScheduleError):
        CronSchedule(line)


@pytest.mark.parametrize("line", ["\u0663 * * * *", "* * * 1- *"])
def test_a_number_needs_ascii_digits(line: str) -> None:
    with pytest.raises(ScheduleError, match="expected a number"):
        CronSchedule(line)


def test_an_unknown_time_zone_is_refused() -> None:
    with pytest.raises(ScheduleError, match="time zone"):
        CronSchedule("* * * * *", "Nowhere/City")


def test_local_hours_follow_daylight_saving() -> None:
    times = list_next_times("0 12 * * *", "2026-03-27T13:00", 3, "Europe/Berlin")
    assert times == ["2026-03-28T11:00", "2026-03-29T10:00", "2026-03-30T10:00"]


def test_a_skipped_local_time_does_not_fire() -> None:
    times = list_next_times("30 2 * * *", "2026-03-27T12:00", 2, "Europe/Berlin")
    assert times == ["2026-03-28T01:30", "2026-03-30T00:30"]


@pytest.mark.parametrize(("line", "first"), [("0 2 * * *", "2026-03-30T00:00"), ("30 2,3 * * *", "2026-03-29T01:30")])
def test_a_skipped_local_time_is_not_moved_to_the_end_of_the_gap(line: str, first: str) -> None:
    assert list_next_times(line, "2026-03-28T12:00", 1, "Europe/Berlin") == [first]


def test_a_repeated_local_time_fires_twice() -> None:
    times = list_next_times("30 2 * * *", "2026-10-24T12:00", 3, "Europe/Berlin")
    assert times == ["2026-10-25T00:30", "2026-10-25T01:30", "2026-10-26T01:30"]


def test_a_skipped_midnight_does_not_fire() -> None:
    times = list_next_times("0 0 * * *", "2026-04-23T00:00", 2, "Africa/Cairo")
    assert times == ["2026-04-24T21:00", "2026-04-25T21:00"]


def test_the_hour_after_a_skipped_midnight_is_complete() -> None:
    times = list_next_times("0,30 * 24 4 *", "2026-04-23T00:00", 2, "Africa/Cairo")
    assert times == ["2026-04-23T22:00", "2026-04-23T22:30"]


@pytest.mark.parametrize("zone", ["UTC", "Europe/Berlin", "America/New_York", "Asia/Kolkata"])
def test_searching_backwards_finds_the_same_times(zone: str) -> None:
    schedule = CronSchedule("*/15 1-3 * * *", zone)
    timestamp = utc_timestamp("2026-03-25")
    for _ in range(100):
        following = schedule.find_next_time(timestamp)
        assert following is not None
        assert schedule.find_latest_time(timestamp, following)[0] == following
        assert schedule.find_latest_time(timestamp, following - 1)[0] is None
        assert schedule.find_latest_time(timestamp, following + 59)[0] == following
        timestamp = following


@pytest.mark.parametrize("line", ["*/7 * * * *", "0 3 * * *", "30 1,2 * * *", "15 3 29 2 *", "0 0 1 1 *"])
@pytest.mark.parametrize("zone", ["", "Europe/Berlin"])
def test_cached_intervals_change_no_result(line: str, zone: str) -> None:
    rng, cached_schedule, start = random.Random(f"{line}{zone}"), CronSchedule(line, zone), utc_timestamp("2026-03-27")
    for _ in range(300):
        start += rng.choice([0.0, 0.1, 59.9, 60.0, 600.0, 86_400.0 * rng.random()])
        until = start + rng.choice([0.0, 1.0, 60.1, 420.0, 3600.0, 172_800.0])
        assert cached_schedule.find_next_time(start) == CronSchedule(line, zone).find_next_time(start)
        assert cached_schedule.find_latest_time(start, until) == CronSchedule(line, zone).find_latest_time(start, until)


def test_missed_times_are_counted_up_to_a_maximum() -> None:
    schedule, start = CronSchedule("0 * * * *"), utc_timestamp("2026-01-01")
    assert schedule.find_latest_time(start, start + 5 * 3600) == (start + 5 * 3600, 5)
    assert schedule.find_latest_time(start, start + 500 * 3600) == (start + 500 * 3600, 101)
    assert schedule.find_latest_time(start, start + 3599) == (None, 0)


def test_an_every_schedule_counts_from_the_last_time() -> None:
    every = CronSchedule("@every 40s")
    assert [every.find_latest_time(100, until) for until in (139, 140, 230)] == [(None, 0), (140, 1), (220, 3)]
    assert every.find_next_time(220) == 260


def test_a_time_is_formatted_in_the_schedules_zone() -> None:
    timestamp = utc_timestamp("2026-07-01T10:00")
    assert CronSchedule("* * * * *").format_time(timestamp) == "2026-07-01T10:00:00Z"
    assert CronSchedule("* * * * *", "Europe/Berlin").format_time(timestamp) == "2026-07-01T12:00:00+02:00"
