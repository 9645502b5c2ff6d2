"""Decides which pods of a dump resume in the copy, and gives each pod the status with which it begins there."""

from collections.abc import Iterator

from orchestrator.api.rules import find_rules
from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.metrics.terminations import STATUS_FIELDS
from orchestrator.kubelet.runtime.behaviour import COMPLETED, DEFAULT, Behaviours, add_job_label
from orchestrator.kubelet.runtime.simulated_world import format_container_id

RUNTIME_PREFIX = "simulated://"


def can_resume(pod: Object, behaviours: Behaviours) -> bool:
    """False if no node has begun the pod, or if a coroutine simulates one of its containers.

    Nor does a crash loop resume unless a rule describes it. Its container would recover after the back-off, which would
    look like a result of the experiment.
    """
    if not pod["spec"].get("nodeName") or not (pod.get("status") or {}).get("containerStatuses"):
        return False
    labels, images = add_job_label(pod["metadata"]), _map_images(pod)
    for status in _iter_container_statuses(pod["status"]):
        behaviour = behaviours.after_pull.of(images.get(status["name"], ""), labels)
        is_running = "running" in (status.get("state") or ())
        is_crashing = status.get("restartCount") and not status.get("ready") and not is_running
        if behaviour.play is not None or (is_crashing and (behaviour is DEFAULT or behaviour is COMPLETED)):
            return False
    return True


def _map_images(pod: Object) -> dict[str, str]:
    fields = ("initContainers", "containers", "ephemeralContainers")
    return {container["name"]: container["image"] for field in fields for container in pod["spec"].get(field) or ()}


def _iter_container_statuses(status: Object) -> Iterator[Object]:
    return (entry for field in STATUS_FIELDS for entry in status.get(field) or ())


def reset_status(pod: Object) -> Object:
    """The pod with the status of a new pod, so that the kubelet of the copy starts its containers."""
    return pod | {"status": find_rules("", "Pod").initial_status(pod)}


def translate_status(pod: Object, host_addresses: list[str]) -> Object:
    """The pod with the status that a simulated node at ``host_addresses`` would have written."""
    addresses = [{"ip": address} for address in host_addresses]
    status = pod["status"] | {"hostIP": host_addresses[0], "hostIPs": addresses}
    if pod["spec"].get("hostNetwork"):
        status |= {"podIP": host_addresses[0], "podIPs": addresses}
    for field in filter(status.get, STATUS_FIELDS):
        status[field] = [_translate_container(entry, pod) for entry in status[field]]
    return pod | {"status": status}


def _translate_container(status: Object, pod: Object) -> Object:
    """An engine has its own IDs, and its own name for the image, which would count as a change of the image."""
    original_id, name, attempt = status.get("containerID"), status["name"], status.get("restartCount", 0)
    if not original_id or original_id.startswith(RUNTIME_PREFIX):
        return status
    uid = pod["metadata"]["uid"]
    own_id, earlier_id = (RUNTIME_PREFIX + format_container_id(uid, name, each) for each in (attempt, attempt - 1))
    translated = status | {"containerID": own_id, "image": _map_images(pod).get(name, "")}
    for field in ("state", "lastState"):
        if (end := (status.get(field) or {}).get("terminated")) and end.get("containerID"):
            is_own = end["containerID"] == original_id
            translated[field] = {"terminated": end | {"containerID": own_id if is_own else earlier_id}}
    return translated
