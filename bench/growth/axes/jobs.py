"""The controllers of Jobs and CronJobs."""

from typing import Any

from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import build_cluster, wait_for_count
from bench.growth.objects import Object, build_object, build_template
from podium import Behaviour, Rule


def build_job(number: int, **spec: Any) -> Object:
    template = build_template(number, restartPolicy="Never")
    return build_object("batch/v1", "Job", f"app-{number}", spec={"template": template, **spec})


def build_cronjob(number: int, **spec: Any) -> Object:
    defaults = {"schedule": "* * * * *", "jobTemplate": {"spec": build_job(number)["spec"]}}
    return build_object("batch/v1", "CronJob", f"app-{number}", spec=defaults | spec)


def is_complete(job: Object) -> bool:
    return "completionTime" in job["status"]


@register_axis("expiring-jobs", 50, covers=("job", "ttl-after-finished"))
async def expire_jobs(size: int, measured: Measured) -> None:
    """Jobs that complete and are deleted after a minute."""
    async with build_cluster(pods=size) as cluster:
        with measured():
            await cluster.apply([build_job(number, ttlSecondsAfterFinished=60) for number in range(size)])
            await wait_for_count(cluster, "jobs", size, is_complete)
            await wait_for_count(cluster, "jobs", 0)


@register_axis("indexed-job", 100, covers=("job",))
async def run_indexed_job(size: int, measured: Measured) -> None:
    """The completions of one Indexed Job that runs two pods at a time."""
    job = build_job(0, completions=size, parallelism=2, completionMode="Indexed", backoffLimitPerIndex=1)
    async with build_cluster() as cluster:
        with measured():
            await cluster.apply(job)
            await wait_for_count(cluster, "jobs", 1, is_complete)


@register_axis("parallel-job", 50, covers=("job",))
async def run_parallel_job(size: int, measured: Measured) -> None:
    """The pods of one Job, which are created together and end at different times."""
    async with build_cluster(pods=size) as cluster:
        cluster.behave(Rule(Behaviour(jitter_seconds=size / 5, run_seconds=2)))
        with measured():
            await cluster.apply(build_job(0, completions=size, parallelism=size))
            await wait_for_count(cluster, "jobs", 1, is_complete)


@register_axis("cronjobs", 60, covers=("cronjob",))
async def run_cronjobs(size: int, measured: Measured) -> None:
    """CronJobs that are due at the same time."""
    async with build_cluster(pods=size) as cluster:
        with measured():
            await cluster.apply([build_cronjob(number) for number in range(size)])
            await cluster.advance(60)
            await wait_for_count(cluster, "cronjobs", size, lambda cron: "lastSuccessfulTime" in cron["status"])


@register_axis("cronjob-history", 60, covers=("cronjob",))
async def fill_cronjob_history(size: int, measured: Measured) -> None:
    """The finished Jobs that one CronJob keeps."""
    async with build_cluster() as cluster:
        with measured():
            await cluster.apply(build_cronjob(0, successfulJobsHistoryLimit=size))
            await cluster.advance(60 * size)
            await wait_for_count(cluster, "jobs", size, is_complete)
