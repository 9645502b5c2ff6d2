"""Finds the pod and the port that a pod, a workload or a Service stands for."""

from orchestrator.api.pod.selection import rank_by_state
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import controller_of
from orchestrator.client.client import Client
from orchestrator.client.kinds import CRONJOBS, JOBS, PODS, Kind
from orchestrator.embedding.evidence import list_related_pods
from orchestrator.embedding.kind_names import object_title

MAX_PORT = 65535


async def find_pod(client: Client, kind: Kind, name: str, namespace: str) -> Object:
    """The pod itself, or the newest pod that the object selects, preferably a ready pod. Raises ``StatusError``."""
    obj = await client.get(kind, name, namespace)
    if kind == PODS:
        return obj
    if kind == CRONJOBS:  # A CronJob has no selector.
        jobs = _select_owned((await client.list(JOBS, namespace)).objects(), [obj])
        pods = _select_owned((await client.list(PODS, namespace)).objects(), jobs)
    else:
        pods = await list_related_pods(client, kind, obj)
    if not pods:
        raise errors.status(404, "NotFound", f"{object_title(kind, name)} has no pods")
    return min(reversed(pods), key=rank_by_state)


def _select_owned(objects: list[Object], owners: list[Object]) -> list[Object]:
    """The objects that the owners control, oldest first."""
    uids = {owner["metadata"]["uid"] for owner in owners}
    owned = [obj for obj in objects if (owner := controller_of(obj["metadata"])) and owner["uid"] in uids]
    return sorted(owned, key=lambda obj: obj["metadata"]["creationTimestamp"])


def find_target_port(service: Object, port: int | str) -> int | str:
    """The number or name of the pods' port behind a TCP port of the Service. Raises ``StatusError``."""
    for entry in service["spec"].get("ports") or ():
        if entry["protocol"] == "TCP" and str(port) in (str(entry["port"]), entry.get("name")):
            target: int | str = entry["targetPort"]
            return target
    raise errors.bad_request(f"service/{service['metadata']['name']} has no TCP port {port!r}")


def find_port_number(pod: Object, port: int | str) -> int:
    """A pod need not declare a port that is given as a number. Raises ``StatusError``."""
    if str(port).isdecimal() and 0 < int(port) <= MAX_PORT:
        return int(port)
    for container in (*pod["spec"]["containers"], *pod["spec"].get("initContainers", ())):
        for entry in container.get("ports") or ():
            if entry["protocol"] == "TCP" and entry.get("name") == port:
                return int(entry["containerPort"])
    raise errors.bad_request(f"pod/{pod['metadata']['name']} has no TCP port {port!r}")
