"""The stand-in for kubelets. It acts only when the control plane is idle, so both sides see the same sequence.

A pod starts and becomes ready, unless the tag of its image begins with ``unready`` or ``missing``. All reported times
lie before the start of the scenario. A Job's back-off has therefore passed when a pod fails, and the pods of different
nodes differ in age, which decides between the victims of a scale-down where Kubernetes would choose at random.
"""

import asyncio
import zlib
from contextlib import suppress

from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.client import Client
from orchestrator.client.kinds import PODS
from orchestrator.client.protocol import PatchType
from tests.differential.scenario import NODE_LETTERS, Object

MIN_READY_SECONDS = 1_000_000
"""Longer than any pod has been ready, unless the pod is reported as aged."""
AGE_SECONDS = 6000
"""How long the pods of the first node have been ready. Each further node multiplies the age by four."""
COST_LABEL = "example.com/cost-by-node"
"""A pod with this label gets a deletion cost by its node. Otherwise the victims of a rollout would depend on whether
the scheduler has already bound the new pods."""


def has_ended(pod: Object) -> bool:
    return pod["status"]["phase"] in ("Succeeded", "Failed")


def is_ready(pod: Object) -> bool:
    conditions = pod["status"].get("conditions", [])
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)


def count_restarts(pod: Object) -> int:
    return sum(container["restartCount"] for container in pod["status"].get("containerStatuses", []))


class Kubelets:
    def __init__(self, client: Client, began: float) -> None:
        self.client = client
        self.began = began
        self.past = rfc3339(began - AGE_SECONDS)

    async def sync_pods(self, pods: list[Object], node_names: set[str]) -> bool:
        """Start new pods and stop deleted pods. Returns whether there was anything to do."""
        bound = [pod for pod in pods if pod["spec"].get("nodeName") in node_names]
        new = [pod for pod in bound if "startTime" not in pod["status"] and "deletionTimestamp" not in pod["metadata"]]
        deleted = [pod for pod in bound if pod["metadata"].get("deletionGracePeriodSeconds")]
        await asyncio.gather(*map(self.start_pod, new), *map(self.stop_pod, deleted))
        return bool(new or deleted)

    async def start_pod(self, pod: Object) -> None:
        tag = pod["spec"]["containers"][0]["image"].partition(":")[2]
        node_number = NODE_LETTERS.index(pod["spec"]["nodeName"][-1])
        restarts = node_number if pod["spec"]["restartPolicy"] == "Always" else 0  # Ranks the pods that are not ready.
        if tag.startswith("missing"):
            status = self.build_status(pod, "Pending", {"waiting": {"reason": "ImagePullBackOff"}}, restarts=restarts)
        else:
            status = self.build_running_status(pod, ready=not tag.startswith("unready"), restarts=restarts)
        checksum = zlib.crc32(pod["metadata"]["uid"].encode())
        address = f"10.244.{checksum >> 8 & 255}.{checksum & 255}"
        status |= {"startTime": self.past, "podIP": address, "podIPs": [{"ip": address}]}
        cost = {"annotations": {"controller.kubernetes.io/pod-deletion-cost": str(node_number)}}
        await self.report_status(pod, status, cost if COST_LABEL in pod["metadata"].get("labels", {}) else {})

    async def stop_pod(self, pod: Object) -> None:
        metadata = pod["metadata"]
        if metadata.get("finalizers") and not has_ended(pod):
            await self.end_pod(pod, 143)
        with suppress(StatusError):
            await self.client.delete(
                PODS, metadata["name"], metadata["namespace"], uid=metadata["uid"], grace_seconds=0
            )

    async def end_pod(self, pod: Object, exit_code: int) -> None:
        state = {"terminated": {"exitCode": exit_code, "startedAt": self.past, "finishedAt": self.past}}
        phase = "Failed" if exit_code else "Succeeded"
        await self.report_status(pod, self.build_status(pod, phase, state, restarts=count_restarts(pod)))

    def build_running_status(self, pod: Object, *, ready: bool, restarts: int, age_factor: int = 1) -> Object:
        status = self.build_status(
            pod, "Running", {"running": {"startedAt": self.past}}, restarts=restarts, ready=ready
        )
        index = int(pod["metadata"].get("annotations", {}).get("batch.kubernetes.io/job-completion-index", 0))
        age = AGE_SECONDS * age_factor * 4 ** NODE_LETTERS.index(pod["spec"]["nodeName"][-1]) + index
        status["conditions"][0]["lastTransitionTime"] = rfc3339(self.began - age)
        return status

    def build_status(self, pod: Object, phase: str, state: Object, *, restarts: int, ready: bool = False) -> Object:
        image = pod["spec"]["containers"][0]["image"]
        container = {"name": "main", "image": image, "imageID": "", "ready": ready, "restartCount": restarts}
        condition = {"type": "Ready", "status": str(ready), "lastProbeTime": self.past, "lastTransitionTime": self.past}
        container |= {"state": state, "lastState": {}}
        return {"phase": phase, "conditions": [condition], "containerStatuses": [container]}

    async def report_status(self, pod: Object, status: Object, metadata: Object | None = None) -> None:
        name, namespace, uid = (pod["metadata"][field] for field in ("name", "namespace", "uid"))
        document = {"metadata": {"uid": uid, **(metadata or {})}, "status": status}
        try:
            await self.client.patch(
                PODS, name, namespace, document, patch_type=PatchType.STRATEGIC, subresource="status"
            )
        except StatusError as error:
            if error.code not in (404, 409):
                raise
