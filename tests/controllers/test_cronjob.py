"""CronJob: start times, concurrency policies, history limits."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time, rfc3339
from orchestrator.client.kinds import CRONJOBS, EVENTS, JOBS
from orchestrator.controllers.jobs.cronjob import CronJobs
from orchestrator.controllers.jobs.schedule import CronSchedule, ScheduleError
from tests.controllers.harness import ControllerHarness, template


def cronjob(schedule: str = "*/1 * * * *", **spec: Any) -> Object:
    return {
        "apiVersion": "batch/v1",
        "kind": "CronJob",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"schedule": schedule, "jobTemplate": {"spec": {"template": template("web", "web:1")}}, **spec},
    }


async def status(s: ControllerHarness) -> Object:
    found: Object = (await s.client.get(CRONJOBS, "web", "default")).get("status", {})
    return found


async def finish(s: ControllerHarness, type: str = "Complete") -> None:
    moment = rfc3339(s.system.clock.time())
    for job in await s.objects(JOBS):
        if not job.get("status"):
            ended = {"conditions": [{"type": type, "status": "True"}], "completionTime": moment, "startTime": moment}
            await s.client.update_status(JOBS, {**job, "status": ended})


def at(text: str) -> float:
    return datetime.fromisoformat(text).replace(tzinfo=UTC).timestamp()


@pytest.mark.parametrize(
    ("schedule", "zone", "after", "expected"),
    [
        ("*/15 * * * *", "", "2026-01-01T00:00:00", "2026-01-01T00:15:00"),
        ("0 9 * * 1-5", "", "2026-01-02T10:00:00", "2026-01-05T09:00:00"),
        ("@daily", "", "2026-01-01T00:00:00", "2026-01-02T00:00:00"),
        ("0 12 * * *", "America/New_York", "2026-01-01T00:00:00", "2026-01-01T17:00:00"),
        ("0 12 * * *", "America/New_York", "2026-07-01T00:00:00", "2026-07-01T16:00:00"),
        ("@every 90s", "", "2026-01-01T00:00:00", "2026-01-01T00:01:30"),
    ],
)
def test_a_schedule_gives_its_next_time(schedule: str, zone: str, after: str, expected: str) -> None:
    assert CronSchedule(schedule, zone).find_next_time(at(after)) == at(expected)


def test_the_latest_time_is_found_without_counting_all_missed_ones() -> None:
    latest, count = CronSchedule("* * * * *").find_latest_time(at("2025-01-01T00:00:00"), at("2026-01-01T00:00:30"))
    assert latest == at("2026-01-01T00:00:00")
    assert count == 101


@pytest.mark.parametrize(("schedule", "zone"), [("nonsense", ""), ("* * * * *", "Nowhere/Land"), ("@every soon", "")])
def test_an_invalid_schedule_is_refused(schedule: str, zone: str) -> None:
    with pytest.raises(ScheduleError):
        CronSchedule(schedule, zone)


@pytest.mark.slow
async def test_a_schedule_for_each_minute_creates_exactly_its_jobs() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob("*/10 * * * *", successfulJobsHistoryLimit=200))
        await s.settle(86_401.0)
        jobs = await s.objects(JOBS)
        assert len(jobs) == s.fake_api.requests["create jobs"] == 144
        minutes = sorted(int(job["metadata"]["name"].rpartition("-")[2]) for job in jobs)
        assert minutes == list(range(minutes[0], minutes[0] + 1440, 10))


async def test_a_job_has_its_scheduled_time_in_name_and_annotation() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob())
        await s.settle(61.0)
        (job,) = await s.objects(JOBS)
        shown = await status(s)
        moment = shown["lastScheduleTime"]
        assert job["metadata"]["name"] == f"web-{int(parse_time(moment) // 60)}"
        assert job["metadata"]["annotations"]["batch.kubernetes.io/cronjob-scheduled-timestamp"] == moment
        assert shown["active"][0]["uid"] == job["metadata"]["uid"]


async def test_allow_lets_jobs_run_together() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob())
        await s.settle(181.0)
        assert len((await status(s))["active"]) == 3


async def test_forbid_waits_for_the_running_job_and_then_starts_one() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob(concurrencyPolicy="Forbid"))
        await s.settle(200.0)
        assert len(await s.objects(JOBS)) == 1
        await finish(s)
        await s.settle(1.0)
        assert len(await s.objects(JOBS)) == 2


async def test_replace_deletes_the_running_job() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob(concurrencyPolicy="Replace"))
        await s.settle(61.0)
        (first,) = await s.objects(JOBS)
        await s.settle(60.0)
        (second,) = await s.objects(JOBS)
        assert first["metadata"]["name"] != second["metadata"]["name"]
        assert len((await status(s))["active"]) == 1


async def test_a_suspended_cron_job_starts_nothing() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob(suspend=True))
        await s.settle(300.0)
        assert await s.objects(JOBS) == []


async def test_times_before_the_starting_deadline_are_skipped() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob("0 * * * *", suspend=True, startingDeadlineSeconds=60))
        await s.settle(3600.0 + 1800.0)
        await s.client.patch(CRONJOBS, "web", "default", {"spec": {"suspend": False}})
        begun = s.system.clock.time() % 3600
        await s.settle(1.0)
        assert len(await s.objects(JOBS)) == (1 if begun < 60 else 0)


async def test_the_newest_finished_jobs_are_kept() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob(successfulJobsHistoryLimit=2, failedJobsHistoryLimit=1))
        for _ in range(5):
            await s.settle(60.0)
            await finish(s)
        await s.settle(1.0)
        jobs = await s.objects(JOBS)
        assert len([job for job in jobs if job.get("status")]) == 2
        assert "lastSuccessfulTime" in await status(s)


async def test_the_progress_of_a_job_is_no_work_for_its_cronjob() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob())
        await s.settle(62.0)
        before = s.actors[0].statistics().reconciled
        for progress in ({"active": 1}, {"active": 1, "ready": 1}):
            (job,) = await s.objects(JOBS)
            await s.client.update_status(JOBS, {**job, "status": progress})
            await s.settle(1.0)
        assert s.actors[0].statistics().reconciled == before
        (job,) = await s.objects(JOBS)
        await s.client.update_status(JOBS, {**job, "status": {"conditions": [{"type": "Complete", "status": "True"}]}})
        await s.settle(1.0)
        assert "active" not in await status(s)


async def test_a_controller_killed_at_the_scheduled_time_starts_the_job_once() -> None:
    async with ControllerHarness.start() as s:
        ref = await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob(successfulJobsHistoryLimit=100))
        for number in range(30):
            await s.settle(60.0 + 0.01 * number)
            s.system.kill(ref.path)
        await s.settle(60.0)
        names = [job["metadata"]["name"] for job in await s.objects(JOBS)]
        assert len(names) == len(set(names)) >= 30


async def count_events(s: ControllerHarness, reason: str) -> int:
    """The number of Events with this reason."""
    await s.settle(2.0)
    return sum(event.get("count", 1) for event in await s.objects(EVENTS) if event["reason"] == reason)


def job(name: str, uid: str = "", annotations: dict[str, str] | None = None) -> Object:
    """A Job that the controller did not create, owned by the CronJob with this uid."""
    reference = {"apiVersion": "batch/v1", "kind": "CronJob", "name": "web", "uid": uid, "controller": True}
    metadata: Object = {"name": name, "namespace": "default", "annotations": annotations or {}}
    if uid:
        metadata["ownerReferences"] = [reference]
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": {}}


async def test_earlier_times_of_a_new_schedule_are_not_missed() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob("0 0 1 1 *"))
        await s.settle(4 * 3600.0)
        await s.client.patch(CRONJOBS, "web", "default", {"spec": {"schedule": "0 * * * *"}})
        await s.settle(1.0)
        assert await s.objects(JOBS) == []
        await s.settle(3600.0)
        assert len(await s.objects(JOBS)) == 1


async def test_a_job_delayed_by_forbid_causes_one_event() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob(concurrencyPolicy="Forbid"))
        await s.settle(125.0)
        for count in range(5):
            (running,) = await s.objects(JOBS)
            await s.client.update_status(JOBS, {**running, "status": {"active": count}})
            await s.settle(1.0)
        assert await count_events(s, "JobAlreadyActive") == 1


async def test_a_missed_deadline_causes_one_event() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        made = cronjob("0 * * * *", concurrencyPolicy="Forbid", startingDeadlineSeconds=60)
        await s.client.create(CRONJOBS, made)
        await s.settle(2 * 3600.0 + 300.0)
        assert len(await s.objects(JOBS)) == 1
        await finish(s)
        await s.settle(5.0)
        assert len(await s.objects(JOBS)) == 1
        assert await count_events(s, "MissSchedule") == 1


async def test_an_every_schedule_keeps_its_interval_when_jobs_end() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob("@every 1h"))
        await s.settle(3610.0 + 900.0)
        await finish(s)
        await s.settle(2700.0)
        assert len(await s.objects(JOBS)) == 2


async def test_no_job_is_started_if_its_name_is_taken() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        minute = int(s.system.clock.time() // 60)
        for number in range(4):
            await s.client.create(JOBS, job(f"web-{minute + number}"))
        await s.client.create(CRONJOBS, cronjob())
        before = s.fake_api.requests["create jobs"]
        await s.settle(150.0)
        assert s.fake_api.requests["create jobs"] == before
        await s.settle(91.0)
        assert s.fake_api.requests["create jobs"] == before + 1


async def test_a_manual_job_causes_an_event_and_does_not_block_the_schedule() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        made = await s.client.create(CRONJOBS, cronjob(concurrencyPolicy="Forbid"))
        await s.client.create(JOBS, job("by-hand", made["metadata"]["uid"]))
        await s.settle(61.0)
        assert len((await status(s))["active"]) == 1
        assert await count_events(s, "UnexpectedJob") == 1


async def test_a_job_created_just_before_a_crash_appears_in_the_status() -> None:
    async with ControllerHarness.start() as s:
        made = await s.client.create(CRONJOBS, cronjob("* * * * *"))
        await s.settle(61.0)
        moment = rfc3339(s.system.clock.time() // 60 * 60)
        name = f"web-{int(s.system.clock.time() // 60)}"
        marked = {"batch.kubernetes.io/cronjob-scheduled-timestamp": moment}
        await s.client.create(JOBS, job(name, made["metadata"]["uid"], marked))
        before = s.fake_api.requests["create jobs"]
        await s.start_controller(CronJobs)
        await s.settle(1.0)
        shown = await status(s)
        assert shown["lastScheduleTime"] == moment
        assert [held["name"] for held in shown["active"]] == [name]
        assert s.fake_api.requests["create jobs"] == before


async def test_the_annotation_of_a_job_has_the_offset_of_the_time_zone() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob(timeZone="Asia/Kolkata"))
        await s.settle(61.0)
        (made,) = await s.objects(JOBS)
        text = made["metadata"]["annotations"]["batch.kubernetes.io/cronjob-scheduled-timestamp"]
        assert text.endswith("+05:30")
        assert parse_time(text) == parse_time((await status(s))["lastScheduleTime"])


async def test_after_a_hundred_missed_times_one_job_starts_with_a_warning() -> None:
    async with ControllerHarness.start() as s:
        await s.client.create(CRONJOBS, cronjob())
        await s.settle(102 * 60.0)
        await s.start_controller(CronJobs)
        await s.settle(1.0)
        assert len(await s.objects(JOBS)) == 1
        assert await count_events(s, "TooManyMissedTimes") == 1


async def test_finished_and_missing_jobs_leave_the_active_list_with_an_event() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob())
        await s.settle(121.0)
        first, second = await s.objects(JOBS)
        await s.client.delete(JOBS, second["metadata"]["name"], "default")
        ended = {"conditions": [{"type": "Failed", "status": "True"}]}
        await s.client.update_status(JOBS, {**first, "status": ended})
        await s.settle(1.0)
        shown = await status(s)
        assert "active" not in shown
        assert "lastSuccessfulTime" not in shown
        assert (await count_events(s, "SawCompletedJob"), await count_events(s, "MissingJob")) == (1, 1)


async def test_an_invalid_schedule_starts_nothing_and_causes_an_event() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob("@every now and then"))
        await s.settle(300.0)
        assert await s.objects(JOBS) == []
        assert await count_events(s, "UnparseableSchedule") == 1


@pytest.mark.parametrize("behind", [0.0005, 20.0], ids=["timer rounded down", "clock set back"])
async def test_jobs_start_although_the_timer_fires_early_by_the_wall_clock(behind: float) -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(CronJobs)
        await s.client.create(CRONJOBS, cronjob())
        await s.settle()
        wall = s.system.clock.time
        s.system.clock.time = lambda: wall() - behind
        await s.settle(150)
        assert len(await s.objects(JOBS)) == 2
