"""``podium create job --from cronjob/NAME``."""

import argparse
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.arguments import select_one_object
from orchestrator.cli.remote.session import CommandSession

Object = dict[str, Any]


def copy_job(session: CommandSession, options: argparse.Namespace) -> Object:
    """A Job from the template of a CronJob, which owns the Job."""
    resource, name = select_one_object(session, [options.cron_job])
    if resource.kind != "CronJob" or options.after:
        raise CommandError("--from takes cronjob/NAME, and no command", code=2)
    cron_job = session.get(resource, name)
    template = cron_job["spec"]["jobTemplate"]
    owner = {"apiVersion": "batch/v1", "kind": "CronJob", "name": name, "uid": cron_job["metadata"]["uid"]}
    copied = template.get("metadata") or {}
    metadata = {
        "name": options.name,
        "labels": copied.get("labels") or {},
        "annotations": {"cronjob.kubernetes.io/instantiate": "manual", **(copied.get("annotations") or {})},
        "ownerReferences": [{**owner, "controller": True}],
    }
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": template["spec"]}
