"""The pods and volumes that are created between the operations, and the record of what the pods have done."""

import itertools
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from orchestrator.cli.remote.connection import ApiError
from tests.operations.machine import API_ERRORS, Machine
from tests.support.polling import block_until

Object = dict[str, Any]
PODS = "/api/v1/namespaces/default/pods"
CLAIMS = "/api/v1/namespaces/default/persistentvolumeclaims"
WAIT_SECONDS = 150
FIRST_POD_NUMBER = 70000
"""Pod ``p70001`` runs ``sleep 70001``, so the processes of a machine tell which pods run there."""


def wait_for(description: str, condition: Callable[[], Any], seconds: float = WAIT_SECONDS) -> Any:
    return block_until(
        condition, timeout_seconds=seconds, interval_seconds=0.5, description=description, retry_on=API_ERRORS
    )


def create_object(server: Machine, path: str, obj: Object) -> None:
    """Create an object, and repeat the request while the server is unavailable."""

    def try_to_create() -> bool:
        try:
            server.request("POST", path, obj)
        except ApiError as error:
            if error.code != 409:
                raise
        return True

    wait_for(f"box{server.number} accepts a write", try_to_create)


def find_ready_node(server: Machine, machine: Machine) -> str | None:
    for node in server.request("GET", "/api/v1/nodes")["items"]:
        conditions = {condition["type"]: condition["status"] for condition in node["status"].get("conditions", ())}
        if conditions.get("Ready") == "True" and node["metadata"]["name"] in machine.node_names:
            return node["metadata"]["name"]
    return None


def read_phase(server: Machine, pod: str) -> str:
    return server.request("GET", f"{PODS}/{pod}")["status"]["phase"]


def read_volume(server: Machine, claim: str) -> Object | None:
    """The volume of a claim; None if the cluster does not have the claim or has not bound the claim."""
    claims = {item["metadata"]["name"]: item for item in server.request("GET", CLAIMS)["items"]}
    name = claims.get(claim, {}).get("spec", {}).get("volumeName")
    return server.request("GET", f"/api/v1/persistentvolumes/{name}") if name else None


@dataclass(frozen=True)
class VolumeFile:
    claim: str
    machine: Machine
    name: str


class Workloads:
    def __init__(self, folder: Path) -> None:
        self.starts_dir = folder / "starts"
        """Each pod with ``restartPolicy: Never`` appends a line to its file here when it starts."""
        self.starts_dir.mkdir()
        self.starts_dir.chmod(0o777)
        self.files: list[VolumeFile] = []
        self._numbers = itertools.count(FIRST_POD_NUMBER)
        self._unused_claim = ""

    def create_unused_claim(self, server: Machine) -> None:
        """Create the claim of the next workload, so that a backup has the claim from before its first use."""
        self._unused_claim = self._create_claim(server)

    def _create_claim(self, server: Machine) -> str:
        name = f"c{next(self._numbers)}"
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
        create_object(server, CLAIMS, {"metadata": {"name": name}, "spec": spec})
        wait_for(f"the claim {name} is bound", lambda: read_volume(server, name))
        return name

    def deploy(self, server: Machine, machine: Machine, *, all_machines_work: bool = False) -> None:
        """Start a pod that restarts, and a pod that runs once and writes to a volume. Wait until both pods run.

        A claim from before the server's start gets a directory only if every machine says that it has none.
        """
        node = wait_for(f"box{machine.number} has a ready node", lambda: find_ready_node(server, machine))
        claim, self._unused_claim = self._unused_claim, ""
        volume = claim and all_machines_work and read_volume(server, claim)
        if not volume or "nodeAffinity" in volume["spec"]:
            claim = self._create_claim(server)
        script = "echo {name} >$PODIUM_ROOT/data/{name}; sync $PODIUM_ROOT/data; echo >>$PODIUM_ROOT/starts/{name}"
        writer = self.create_pod(server, f"{script}; exec sleep {{number}}", node=node, claim=claim)
        sleeper = self.create_pod(server, "exec sleep {number}", node=node, policy="Always")
        for pod in (writer, sleeper):
            wait_for(f"the pod {pod} runs on {node}", lambda pod=pod: read_phase(server, pod) == "Running")
        wait_for(f"the pod {writer} has written its file", (self.starts_dir / writer).exists)
        self.files.append(VolumeFile(claim, machine, writer))

    def create_pod(
        self, server: Machine, script: str, *, node: str = "", claim: str = "", policy: str = "Never"
    ) -> str:
        number = next(self._numbers)
        name = f"p{number}"
        volumes = [{"name": "starts", "hostPath": {"path": str(self.starts_dir)}}]
        if claim:
            volumes.append({"name": "data", "persistentVolumeClaim": {"claimName": claim}})
        container = {
            "name": "main",
            "image": "podium/sh",
            "command": ["sh", "-ec", script.format(name=name, number=number)],
            "volumeMounts": [{"name": volume["name"], "mountPath": f"/{volume['name']}"} for volume in volumes],
        }
        spec = {
            "restartPolicy": policy,
            "terminationGracePeriodSeconds": 1,
            "nodeSelector": {"kubernetes.io/hostname": node} if node else {},
            "volumes": volumes,
            "containers": [container],
        }
        create_object(server, PODS, {"metadata": {"name": name}, "spec": spec})
        return name
