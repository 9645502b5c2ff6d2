"""A workload for a cluster with worker processes, and the IDs of those processes."""

import os
import subprocess

from orchestrator.apimachinery.encoded import Object


def web_deployment(image: str, replicas: int) -> Object:
    labels = {"app": "web"}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {
            "replicas": replicas,
            "selector": {"matchLabels": labels},
            "template": {
                "metadata": {"labels": labels},
                "spec": {"containers": [{"name": "web", "image": image}], "terminationGracePeriodSeconds": 0},
            },
        },
    }


def list_worker_pids() -> list[int]:
    """The worker processes below this one."""
    command = ["ps", "-ww", "-o", "pid=,args=", "--ppid", str(os.getpid())]
    result = subprocess.run(command, capture_output=True, text=True)
    return [int(line.split()[0]) for line in result.stdout.splitlines() if "actors.worker_main" in line]
