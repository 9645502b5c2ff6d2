"""An autoscaler for a custom metric: one worker for every ten waiting jobs."""

from datetime import datetime
from typing import Any

from podium import Actions, Apply, Controller, Observed, View

WAITING = "example.com/waiting"
"""The annotation in which the queue's server reports how many jobs wait."""
JOBS_EACH = 10
MOST = 20


class Queues(Controller, kind="configmaps"):
    """Every ConfigMap that reports the length of a queue has a Deployment with enough workers."""

    owns = ("deployments.apps",)

    def plan(self, obj: View, observed: Observed, now: datetime) -> Actions:
        if WAITING not in obj.annotations:
            return None
        wanted = min(MOST, -(-int(obj.annotations[WAITING]) // JOBS_EACH))
        return Apply(workers(obj.name, wanted))


def workers(name: str, replicas: int) -> dict[str, Any]:
    labels = {"queue": name}
    container = {"name": "worker", "image": "example.com/worker:1"}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name},
        "spec": {
            "replicas": replicas,
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}},
        },
    }
