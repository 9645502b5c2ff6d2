"""A day in virtual time: a hundred CronJobs, twenty autoscalers, machines that come and go."""

import math
import time
from collections import Counter

import pytest

from orchestrator import Cluster
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import DEPLOYMENTS, JOBS
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule
from tests.cluster.workloads import autoscaled_objects

pytestmark = pytest.mark.nightly

DAY = 86_400
SCHEDULES = (
    *["* * * * *"] * 2,
    *["*/5 * * * *"] * 8,
    *["*/15 * * * *"] * 10,
    *["0 * * * *"] * 30,
    *["30 */6 * * *"] * 25,
    *["15 3 * * *"] * 25,
)
"""The schedules of a hundred CronJobs, from once a minute to once a day."""
AUTOSCALED = 20


def count_scheduled_runs(schedule: str, hours: int) -> int:
    """The number of scheduled times in the first ``hours`` after midnight."""
    return {
        "* * * * *": hours * 60,
        "*/5 * * * *": hours * 12,
        "*/15 * * * *": hours * 4,
        "0 * * * *": hours,
        "30 */6 * * *": math.floor((hours - 0.5) / 6) + 1,
        "15 3 * * *": int(hours > 3),
    }[schedule]


def cronjob(number: int, schedule: str) -> Object:
    container = {"name": "main", "image": "work:1", "resources": {"requests": {"cpu": "10m"}}}
    template = {"spec": {"template": {"spec": {"restartPolicy": "OnFailure", "containers": [container]}}}}
    return {
        "apiVersion": "batch/v1",
        "kind": "CronJob",
        "metadata": {"name": f"cron-{number}"},
        "spec": {"schedule": schedule, "jobTemplate": template, "successfulJobsHistoryLimit": 1},
    }


def daily_cpu_curve(age: float, timestamp: float) -> float:
    """Milli-CPU of a pod, hour by hour: quiet at midnight, busy at noon."""
    hour = timestamp % DAY // 3600
    return 10.0 + 90.0 * (1.0 - math.cos(2.0 * math.pi * hour / 24)) / 2.0


class DaySimulation:
    """Counts the Jobs of each CronJob, and records the highest number of replicas of an autoscaled Deployment."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._midnight = 0.0
        self._last_job_metadata: set[bytes] = set()
        self._counted_uids: set[str] = set()
        self.made: Counter[str] = Counter()
        self.most = 0

    async def begin(self) -> None:
        rules = (
            Rule(Behaviour(run_seconds=5.0), image="work:*"),
            Rule(Behaviour(cpu_curve=daily_cpu_curve), image="app:*"),
        )
        self._cluster.behave(*rules)
        for number in range(AUTOSCALED):
            await self._cluster.apply(autoscaled_objects(number))
        for number, schedule in enumerate(SCHEDULES):
            await self._cluster.apply(cronjob(number, schedule))

    async def look(self) -> None:
        previous, self._last_job_metadata = self._last_job_metadata, set()
        for job in (await self._cluster.client.list(JOBS)).items:
            self._last_job_metadata.add(job.metadata)
            if job.metadata not in previous:  # otherwise it existed a minute ago and is counted already
                metadata = job.decode_metadata()
                if metadata["uid"] not in self._counted_uids:
                    self._counted_uids.add(metadata["uid"])
                    self.made[metadata["ownerReferences"][0]["name"]] += 1

    async def pass_hour(self, hour: int) -> None:
        """Let an hour pass and look for new Jobs in the middle of each minute. In every eighth hour one machine is
        without power."""
        clock, node = self._cluster.system.clock, f"node-{1 + hour // 8}"
        if hour % 8 == 1:
            await self._cluster.power_off(node)
        if hour == 0:
            self._midnight = clock.time() // DAY * DAY
        for minute in range(60):
            await self._cluster.advance(self._midnight + hour * 3600 + minute * 60 + 30 - clock.time())
            await self.look()
        if hour % 8 == 1:
            await self._cluster.revive(node)
        scaled = (await self._cluster.client.list(DEPLOYMENTS)).objects()
        self.most = max(self.most, *(deployment["spec"]["replicas"] for deployment in scaled))


async def simulate_hours(hours: int) -> tuple[dict[str, int], int]:
    """Simulate the first ``hours`` after midnight. Returns the Jobs by CronJob and the highest number of replicas."""
    async with Cluster(nodes=5, clock="virtual", begin="2026-01-01T00:00:00Z") as cluster:
        day = DaySimulation(cluster)
        await day.begin()
        for hour in range(hours):
            await day.pass_hour(hour)
        await cluster.advance(minutes=1)
        await day.look()
    return dict(day.made), day.most


def expected_job_counts(hours: int) -> dict[str, int]:
    times = {f"cron-{number}": count_scheduled_runs(schedule, hours) for number, schedule in enumerate(SCHEDULES)}
    return {name: number for name, number in times.items() if number}


@pytest.mark.slow
@pytest.mark.real_loop
async def test_a_day_of_cronjobs_and_autoscalers_has_exactly_the_jobs_that_the_schedules_say(
    capsys: pytest.CaptureFixture[str],
) -> None:
    wall, cpu = time.monotonic(), time.process_time()
    job_counts, max_replicas = await simulate_hours(24)
    wall, cpu = time.monotonic() - wall, time.process_time() - cpu
    with capsys.disabled():
        print(
            f"\na day: {sum(job_counts.values())} jobs, up to {max_replicas} replicas, {wall:.1f} s, {cpu:.1f} s of CPU"
        )
    assert job_counts == expected_job_counts(24)
    assert max_replicas > 1, "the busy hours were scaled up for"
