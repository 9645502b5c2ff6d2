"""Stops the pods of claims in a running cluster. The caller holds the volumes, so that no pod starts again."""

import os
import time
from collections.abc import Collection
from contextlib import closing
from pathlib import Path

from orchestrator.apimachinery.encoded import Object
from orchestrator.cli.backup.errors import BackupError, print_warning
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.access import load_access
from orchestrator.cli.remote.connection import ApiConnection
from orchestrator.client.nodes.volumes import VOLUMES_PATH
from orchestrator.daemon.datadir import find_admin_kubeconfig

POLL_SECONDS = 0.2
EXTRA_SECONDS = 60.0
"""How long a pod may take to stop, in addition to its grace period."""


def stop_claim_pods(data_dir: Path, claims: Collection[str]) -> list[str]:
    """Returns the pods that were stopped. Raises ``BackupError``."""
    deadlines: dict[str, float] = {}
    try:
        access = load_access(str(find_admin_kubeconfig(data_dir)), None, os.environ, Path.home())
        with closing(ApiConnection(access)) as connection:
            while users := {key: value for claim in claims for key, value in _vacate(connection, claim).items()}:
                for name, grace_seconds in users.items():
                    if name not in deadlines:
                        print_warning(f"stopping the pod {name}")
                        deadlines[name] = time.monotonic() + grace_seconds + EXTRA_SECONDS
                    if deadlines[name] < time.monotonic():
                        raise BackupError(f"the pod {name} does not stop, so nothing was restored; try `podium why`")
                time.sleep(POLL_SECONDS)
    except CommandError as error:
        raise BackupError(f"cannot stop the pods of the claims, so nothing was restored: {error}") from error
    return sorted(deadlines)


def _vacate(connection: ApiConnection, claim: str) -> dict[str, float]:
    """Ask the nodes to stop the claim's pods. Returns the grace periods of those that still run.

    The statuses count too, because a daemon that has just started may not know its containers yet.
    """
    namespace, _, name = claim.partition("/")
    listed = connection.get(f"/api/v1/namespaces/{namespace}/pods")["items"]
    pods = {pod["metadata"]["name"]: pod for pod in listed if _may_use_claim(pod, name)}
    users = {pod_name for pod_name, pod in pods.items() if _has_running_container(pod)}
    for node in sorted({pod["spec"]["nodeName"] for pod in pods.values()}):
        _, directory = connection.request("POST", f"/api/v1/nodes/{node}/proxy/{VOLUMES_PATH}", {"claim": claim})
        users.update(directory["users"])
    grace = {pod_name: pod["spec"].get("terminationGracePeriodSeconds", 0) for pod_name, pod in pods.items()}
    return {f"{namespace}/{user}": grace.get(user, 0) for user in users}


def _may_use_claim(pod: Object, claim: str) -> bool:
    has_ended = pod["status"].get("phase") in ("Succeeded", "Failed") and not _has_running_container(pod)
    names = (
        f"{pod['metadata']['name']}-{volume['name']}"
        if "ephemeral" in volume
        else (volume.get("persistentVolumeClaim") or {}).get("claimName")
        for volume in pod["spec"].get("volumes") or ()
    )
    return bool(pod["spec"].get("nodeName")) and not has_ended and claim in names


def _has_running_container(pod: Object) -> bool:
    lists = (
        pod["status"].get(f"{kind}Statuses") or () for kind in ("container", "initContainer", "ephemeralContainer")
    )
    return any("running" in (status.get("state") or {}) for statuses in lists for status in statuses)
