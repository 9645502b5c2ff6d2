"""Pods that have the same address, so that connections for one pod reach another."""

from collections.abc import Iterable, Iterator, Sequence

from orchestrator.api.reason import format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import PODS
from orchestrator.client.view import View
from orchestrator.diagnostics.pod_summary import summarize_pod
from orchestrator.diagnostics.search import RootCause, Search, Subject, list_objects, to_view

ADVICE = (
    "Delete one of these pods. If new pods share addresses too, give each machine its own range in its CNI "
    "configuration."
)


def explain_shared_address(pod: Object) -> Search[RootCause | None]:
    if not (address := _get_own_address(to_view(pod))):
        return None
    pods = yield from list_objects(PODS, fields=f"status.podIP={address}", optional=True, incidental=True)
    return next((cause for _, cause in find_shared_addresses(map(to_view, pods))), None)


def find_shared_addresses(pods: Iterable[View]) -> Iterator[tuple[Sequence[Subject], RootCause]]:
    by_address: dict[str, list[View]] = {}
    for pod in pods:
        if address := summarize_pod(pod).podIP:
            by_address.setdefault(address, []).append(pod)
    for address, candidates in by_address.items():
        if len(candidates) > 1 and len(holders := [pod for pod in candidates if _get_own_address(pod)]) > 1:
            nodes = {Subject(PODS, pod.namespace, pod.name): pod.spec.get("nodeName") for pod in holders}
            names = format_names(f"{subject.full_title} on {node}" for subject, node in nodes.items())
            yield list(nodes), RootCause(f"{names} have the same address {address} (status.podIP)", ADVICE)


def _get_own_address(pod: View) -> str:
    """The address that no other pod should have, or "". A pod that is not ready may have released its address."""
    status = pod.status
    address = str(status.get("podIP") or "")
    is_ready = any((item["type"], item["status"]) == ("Ready", "True") for item in status.get("conditions") or ())
    is_of_machine = address == status.get("hostIP") or address.startswith("127.") or pod.spec.get("hostNetwork")
    return address if is_ready and not is_of_machine and not pod.deleting else ""
