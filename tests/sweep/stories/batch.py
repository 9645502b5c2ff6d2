"""Stories of Jobs and CronJobs."""

from tests.sweep.stories.story import (
    build_object,
    build_pod,
    build_template,
    has_status,
    story,
)

TEMPLATE = build_template("work", restartPolicy="Never")


@story()
async def job(cluster):
    await cluster.apply(build_object("batch/v1/Job", "work", spec={"template": TEMPLATE}))
    await cluster.reach("job/work", has_status(ready=1))
    cluster.end_containers("main", 1)
    await cluster.reach("job/work", has_status(ready=1, failed=1))
    cluster.end_containers("main", 0)
    await cluster.reach("job/work", "Complete")
    await cluster.patch("job/work", {"spec": {"ttlSecondsAfterFinished": 0}})
    await cluster.reach("job/work", "deleted")


@story()
async def suspended_job(cluster):
    spec = {"template": TEMPLATE, "manualSelector": True, "selector": {"matchLabels": {"app": "work"}}}
    await cluster.set_up(build_pod("work", restartPolicy="Never"))
    await cluster.apply(build_object("batch/v1/Job", "work", spec=spec))
    await cluster.reach("job/work", has_status(ready=1))
    await cluster.patch("job/work", {"spec": {"suspend": True}})
    await cluster.reach("pod/work", "deleted")


@story()
async def cron_job(cluster):
    minute = int(cluster.system.clock.time() // 60 + 1) % 60
    spec = {
        "schedule": f"{minute} * * * *",
        "successfulJobsHistoryLimit": 0,
        "jobTemplate": {"spec": {"template": TEMPLATE}},
    }
    await cluster.apply(build_object("batch/v1/CronJob", "work", spec=spec))
    await cluster.reach("cronjob/work", lambda cron: cron.status.active)
    cluster.end_containers("main", 0)
    await cluster.reach("cronjob/work", lambda cron: not cron.status.get("active"))
