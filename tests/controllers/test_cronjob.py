"""CronJob: start times, concurrency policies, history limits."""

from datetime import UTC, datetime
from typing import Any

import pytest

from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apimachinery.timestamps import parse_time, rfc3339
from orchestrator.client.kinds import CRONJOBS, EVENTS, JOBS
from orchestrator.controllers.jobs.cronjob import CronJobController
from orchestrator.controllers.jobs.cronjob_plan import CronJobMembers, CronJobSnapshot, plan_cronjob
from orchestrator.controllers.jobs.schedule import CronSchedule, ScheduleError
from orchestrator.store.protocol import Batch, Change
from tests.controllers.harness import ControllerHarness, finished_job_status, template
from tests.controllers.views import view

JOB_SPEC = {"template": template("web", "web:1", restartPolicy="Never")}


def cronjob(schedule: str = "*/1 * * * *", **spec: Any) -> Object:
    return {
        "apiVersion": "batch/v1",
        "kind": "CronJob",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"schedule": schedule, "jobTemplate": {"spec": JOB_SPEC}, **spec},
    }


async def get_cronjob_status(harness: ControllerHarness) -> Object:
    status: Object = (await harness.client.get(CRONJOBS, "web", "default")).get("status", {})
    return status


async def finish_jobs(harness: ControllerHarness, condition_type: str = "Complete") -> None:
    status = finished_job_status(harness.system.clock.time(), condition_type)
    for job in await harness.objects(JOBS):
        if not job.get("status"):
            await harness.client.update_status(JOBS, {**job, "status": status})


def utc_timestamp(text: str) -> float:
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
    assert CronSchedule(schedule, zone).find_next_time(utc_timestamp(after)) == utc_timestamp(expected)


def test_the_latest_time_is_found_without_counting_all_missed_ones() -> None:
    latest, count = CronSchedule("* * * * *").find_latest_time(
        utc_timestamp("2025-01-01T00:00:00"), utc_timestamp("2026-01-01T00:00:30")
    )
    assert latest == utc_timestamp("2026-01-01T00:00:00")
    assert count == 101


@pytest.mark.parametrize(("schedule", "zone"), [("nonsense", ""), ("* * * * *", "Nowhere/Land"), ("@every soon", "")])
def test_an_invalid_schedule_is_refused(schedule: str, zone: str) -> None:
    with pytest.raises(ScheduleError):
        CronSchedule(schedule, zone)


@pytest.mark.slow
async def test_a_schedule_for_each_minute_creates_exactly_its_jobs() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob("*/10 * * * *", successfulJobsHistoryLimit=200))
        await harness.settle(86_401.0)
        jobs = await harness.objects(JOBS)
        assert len(jobs) == harness.requests["create jobs"] == 144
        minutes = sorted(int(job["metadata"]["name"].rpartition("-")[2]) for job in jobs)
        assert minutes == list(range(minutes[0], minutes[0] + 1440, 10))


async def test_a_job_has_its_scheduled_time_in_name_and_annotation() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob())
        await harness.settle(61.0)
        (job,) = await harness.objects(JOBS)
        status = await get_cronjob_status(harness)
        timestamp = status["lastScheduleTime"]
        assert job["metadata"]["name"] == f"web-{int(parse_time(timestamp) // 60)}"
        assert job["metadata"]["annotations"]["batch.kubernetes.io/cronjob-scheduled-timestamp"] == timestamp
        assert status["active"][0]["uid"] == job["metadata"]["uid"]


async def test_allow_lets_jobs_run_together() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob())
        await harness.settle(181.0)
        assert len((await get_cronjob_status(harness))["active"]) == 3


async def test_forbid_waits_for_the_running_job_and_then_starts_one() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob(concurrencyPolicy="Forbid"))
        await harness.settle(200.0)
        assert len(await harness.objects(JOBS)) == 1
        await finish_jobs(harness)
        await harness.settle(1.0)
        assert len(await harness.objects(JOBS)) == 2


async def test_replace_deletes_the_running_job() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob(concurrencyPolicy="Replace"))
        await harness.settle(61.0)
        (first,) = await harness.objects(JOBS)
        await harness.settle(60.0)
        (second,) = await harness.objects(JOBS)
        assert first["metadata"]["name"] != second["metadata"]["name"]
        assert len((await get_cronjob_status(harness))["active"]) == 1


async def test_a_suspended_cron_job_starts_nothing() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob(suspend=True))
        await harness.settle(300.0)
        assert await harness.objects(JOBS) == []


async def test_times_before_the_starting_deadline_are_skipped() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob("0 * * * *", suspend=True, startingDeadlineSeconds=60))
        await harness.settle(3600.0 + 1800.0)
        await harness.client.patch(CRONJOBS, "web", "default", {"spec": {"suspend": False}})
        seconds_into_hour = harness.system.clock.time() % 3600
        await harness.settle(1.0)
        assert len(await harness.objects(JOBS)) == (1 if seconds_into_hour < 60 else 0)


async def test_the_newest_finished_jobs_are_kept() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob(successfulJobsHistoryLimit=2, failedJobsHistoryLimit=1))
        for _ in range(5):
            await harness.settle(60.0)
            await finish_jobs(harness)
        await harness.settle(1.0)
        jobs = await harness.objects(JOBS)
        assert len([job for job in jobs if job.get("status")]) == 2
        assert "lastSuccessfulTime" in await get_cronjob_status(harness)


async def test_the_progress_of_a_job_is_no_work_for_its_cronjob() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob())
        await harness.settle(62.0)
        before = harness.actors[0].statistics().reconciled
        for progress in ({"active": 1}, {"active": 1, "ready": 1}):
            (job,) = await harness.objects(JOBS)
            await harness.client.update_status(JOBS, {**job, "status": progress})
            await harness.settle(1.0)
        assert harness.actors[0].statistics().reconciled == before
        (job,) = await harness.objects(JOBS)
        await harness.client.update_status(JOBS, {**job, "status": finished_job_status(harness.system.clock.time())})
        await harness.settle(1.0)
        assert "active" not in await get_cronjob_status(harness)


async def test_a_controller_killed_at_the_scheduled_time_starts_the_job_once() -> None:
    async with ControllerHarness.start() as harness:
        ref = await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob(successfulJobsHistoryLimit=100))
        for number in range(30):
            await harness.settle(60.0 + 0.01 * number)
            harness.system.kill(ref.path)
        await harness.settle(60.0)
        names = [job["metadata"]["name"] for job in await harness.objects(JOBS)]
        assert len(names) == len(set(names)) >= 30


async def count_events(harness: ControllerHarness, reason: str) -> int:
    """The number of Events with this reason."""
    await harness.settle(2.0)
    return sum(event.get("count", 1) for event in await harness.objects(EVENTS) if event["reason"] == reason)


def job(name: str, uid: str = "", annotations: dict[str, str] | None = None) -> Object:
    """A Job that the controller did not create, owned by the CronJob with this uid."""
    reference = {"apiVersion": "batch/v1", "kind": "CronJob", "name": "web", "uid": uid, "controller": True}
    metadata: Object = {"name": name, "namespace": "default", "annotations": annotations or {}}
    if uid:
        metadata["ownerReferences"] = [reference]
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": JOB_SPEC}


async def test_earlier_times_of_a_new_schedule_are_not_missed() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob("0 0 1 1 *"))
        await harness.settle(4 * 3600.0)
        await harness.client.patch(CRONJOBS, "web", "default", {"spec": {"schedule": "0 * * * *"}})
        await harness.settle(1.0)
        assert await harness.objects(JOBS) == []
        await harness.settle(3600.0)
        assert len(await harness.objects(JOBS)) == 1


async def test_a_job_delayed_by_forbid_causes_one_event() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob(concurrencyPolicy="Forbid"))
        await harness.settle(125.0)
        for count in range(5):
            (running,) = await harness.objects(JOBS)
            await harness.client.update_status(JOBS, {**running, "status": {"active": count}})
            await harness.settle(1.0)
        assert await count_events(harness, "JobAlreadyActive") == 1


async def test_a_missed_deadline_causes_one_event() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        manifest = cronjob("0 * * * *", concurrencyPolicy="Forbid", startingDeadlineSeconds=60)
        await harness.client.create(CRONJOBS, manifest)
        await harness.settle(2 * 3600.0 + 300.0)
        assert len(await harness.objects(JOBS)) == 1
        await finish_jobs(harness)
        await harness.settle(5.0)
        assert len(await harness.objects(JOBS)) == 1
        assert await count_events(harness, "MissSchedule") == 1


async def test_an_every_schedule_keeps_its_interval_when_jobs_end() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob("@every 1h"))
        await harness.settle(3610.0 + 900.0)
        await finish_jobs(harness)
        await harness.settle(2700.0)
        assert len(await harness.objects(JOBS)) == 2


async def test_no_job_is_started_if_its_name_is_taken() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        minute = int(harness.system.clock.time() // 60)
        for number in range(4):
            await harness.client.create(JOBS, job(f"web-{minute + number}"))
        await harness.client.create(CRONJOBS, cronjob())
        before = harness.requests["create jobs"]
        await harness.settle(150.0)
        assert harness.requests["create jobs"] == before
        await harness.settle(91.0)
        assert harness.requests["create jobs"] == before + 1


async def test_a_manual_job_causes_an_event_and_does_not_block_the_schedule() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        created = await harness.client.create(CRONJOBS, cronjob(concurrencyPolicy="Forbid"))
        await harness.client.create(JOBS, job("by-hand", created["metadata"]["uid"]))
        await harness.settle(61.0)
        assert len((await get_cronjob_status(harness))["active"]) == 1
        assert await count_events(harness, "UnexpectedJob") == 1


async def test_a_job_created_just_before_a_crash_appears_in_the_status() -> None:
    async with ControllerHarness.start() as harness:
        created = await harness.client.create(CRONJOBS, cronjob("* * * * *"))
        await harness.settle(61.0)
        timestamp = rfc3339(harness.system.clock.time() // 60 * 60)
        name = f"web-{int(harness.system.clock.time() // 60)}"
        annotations = {"batch.kubernetes.io/cronjob-scheduled-timestamp": timestamp}
        await harness.client.create(JOBS, job(name, created["metadata"]["uid"], annotations))
        before = harness.requests["create jobs"]
        await harness.start_controller(CronJobController)
        await harness.settle(1.0)
        status = await get_cronjob_status(harness)
        assert status["lastScheduleTime"] == timestamp
        assert [reference["name"] for reference in status["active"]] == [name]
        assert harness.requests["create jobs"] == before


async def test_the_annotation_of_a_job_has_the_offset_of_the_time_zone() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob(timeZone="Asia/Kolkata"))
        await harness.settle(61.0)
        (created_job,) = await harness.objects(JOBS)
        text = created_job["metadata"]["annotations"]["batch.kubernetes.io/cronjob-scheduled-timestamp"]
        assert text.endswith("+05:30")
        assert parse_time(text) == parse_time((await get_cronjob_status(harness))["lastScheduleTime"])


async def test_after_a_hundred_missed_times_one_job_starts_with_a_warning() -> None:
    async with ControllerHarness.start() as harness:
        await harness.client.create(CRONJOBS, cronjob())
        await harness.settle(102 * 60.0)
        await harness.start_controller(CronJobController)
        await harness.settle(1.0)
        assert len(await harness.objects(JOBS)) == 1
        assert await count_events(harness, "TooManyMissedTimes") == 1


async def test_finished_and_missing_jobs_leave_the_active_list_with_an_event() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob())
        await harness.settle(121.0)
        first, second = await harness.objects(JOBS)
        await harness.client.delete(JOBS, second["metadata"]["name"], "default", propagation="Background")
        ended = finished_job_status(harness.system.clock.time(), "Failed")
        await harness.client.update_status(JOBS, {**first, "status": ended})
        await harness.settle(1.0)
        status = await get_cronjob_status(harness)
        assert "active" not in status
        assert "lastSuccessfulTime" not in status
        assert (await count_events(harness, "SawCompletedJob"), await count_events(harness, "MissingJob")) == (1, 1)


async def test_an_invalid_schedule_starts_nothing_and_causes_an_event() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        stored = await harness.client.create(CRONJOBS, cronjob())
        stored["spec"]["schedule"] = "@every now and then"  # Only a server of another release would accept it.
        await harness.store.ask(Batch([Change("batch/cronjobs/default/web", encode(stored).parts())]))
        await harness.settle(300.0)
        assert await harness.objects(JOBS) == []
        assert await count_events(harness, "UnparseableSchedule") == 1


@pytest.mark.parametrize("behind", [0.0005, 20.0], ids=["timer rounded down", "clock set back"])
async def test_jobs_start_although_the_timer_fires_early_by_the_wall_clock(behind: float) -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(CronJobController)
        await harness.client.create(CRONJOBS, cronjob())
        await harness.settle()
        wall = harness.system.clock.time
        harness.system.clock.time = lambda: wall() - behind
        await harness.settle(150)
        assert len(await harness.objects(JOBS)) == 2


def test_a_job_that_never_started_is_the_last_to_leave_the_history() -> None:
    failed = {"conditions": [{"type": "Failed", "status": "True"}]}
    jobs = [
        view({"metadata": {"name": name, "uid": name}, "status": failed | status})
        for name, status in (("never", {}), ("started", {"startTime": "2026-01-01T00:00:00Z"}))
    ]
    members = CronJobMembers().load(jobs, 0.0)
    planned = plan_cronjob(CronJobSnapshot(view(cronjob()), members, lambda name: False, 0.0, 0.0), None)
    assert [job.name for job in planned.expired] == ["started"]
