"""``podium drain``: cordon a node and evict its pods, within their PodDisruptionBudgets."""

import argparse
import time
from collections.abc import Sequence
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.durations import WEEK_SECONDS, add_timeout_argument
from orchestrator.cli.remote.selection import SelectedObject, has_labels
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show.progress import show_progress
from orchestrator.cli.show.results import ResultPrinter, mark_dry_run
from orchestrator.cli.verb.nodes import cordon
from orchestrator.cli.verb.visiting import Result, visit_objects

Object = dict[str, Any]
RETRY_SECONDS = 5.0
"""The delay before retrying an eviction that a PodDisruptionBudget refused; kubectl's value."""


def arguments(parser: argparse.ArgumentParser) -> None:
    cordon.arguments(parser)
    parser.add_argument("--pod-selector", default="", metavar="LABELS", help="evict only these pods")
    parser.add_argument(
        "--ignore-daemonsets", action="store_true", help="leave the pods of DaemonSets, which would be recreated"
    )
    parser.add_argument(
        "--delete-emptydir-data", action="store_true", help="also evict pods with emptyDir volumes; their data is lost"
    )
    parser.add_argument(
        "--force", action="store_true", help="also evict pods without a controller, which are not recreated"
    )
    parser.add_argument("--disable-eviction", action="store_true", help="delete pods and ignore PodDisruptionBudgets")
    parser.add_argument(
        "--grace-period", type=int, default=-1, metavar="SECONDS", help="time for each pod to terminate"
    )
    add_timeout_argument(parser)


def run(options: argparse.Namespace) -> int:
    """Cordon all nodes first, so that no replacement of a pod starts on the next node."""
    has_labels({"metadata": {}}, options.pod_selector)  # Refuses an invalid selector before a node is cordoned.
    printer = ResultPrinter(options)
    with CommandSession.from_options(options) as session:
        nodes = cordon.select_nodes(session, options)
        visit_objects(nodes, options, cordon.set_unschedulable, printer)
        if not session.exit_code:
            visit_objects(nodes, options, drain_node, printer)
    return session.exit_code


def drain_node(node: SelectedObject, options: argparse.Namespace) -> Result:
    session, resource = node.session, node.session.find_resource("pods")
    node_pods = session.list(resource, "", labels=options.pod_selector, fields=f"spec.nodeName={node.name}")
    pods = {
        pod["metadata"]["uid"]: SelectedObject(session, resource, pod["metadata"]["namespace"], pod["metadata"]["name"])
        for pod in select_pods_to_evict(node.name, node_pods, options)
    }
    deadline = time.monotonic() + (options.timeout or WEEK_SECONDS)
    for pod in pods.values():
        print(mark_dry_run(f"evicting pod {pod.namespace}/{pod.name}", options), flush=True)
    if options.dry_run != "client":
        evict_pods(list(pods.values()), options, deadline)
    for uid, pod in pods.items() if options.dry_run == "none" else ():
        with show_progress(f"waiting until pod {pod.namespace}/{pod.name} is gone"):
            if None not in pod.watch(deadline - time.monotonic(), uid):
                raise CommandError(f"pod {pod.namespace}/{pod.name} was evicted but still exists after the timeout")
    return Result("drained")


def select_pods_to_evict(node: str, pods: Sequence[Object], options: argparse.Namespace) -> list[Object]:
    """The pods to evict. Raises ``CommandError`` if some need a flag, and names pods and flags."""
    evictable: list[Object] = []
    blocked_by_reason: dict[str, list[str]] = {}
    for pod in pods:
        reason = find_eviction_blocker(pod, options)
        if reason == "leave":
            continue
        if reason:
            blocked_by_reason.setdefault(reason, []).append(pod["metadata"]["name"])
        else:
            evictable.append(pod)
    if blocked_by_reason:
        details = "; ".join(f"{', '.join(pod_names)} ({reason})" for reason, pod_names in blocked_by_reason.items())
        raise CommandError(f"node/{node} is cordoned but not drained: {details}")
    return evictable


def find_eviction_blocker(pod: Object, options: argparse.Namespace) -> str:
    """Decides about a pod: "" to evict it, "leave" to skip it, else why it blocks the drain and the overriding flag."""
    metadata = pod["metadata"]
    owner = next((owner for owner in metadata.get("ownerReferences") or () if owner.get("controller")), None)
    finished = (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")
    if "kubernetes.io/config.mirror" in (metadata.get("annotations") or {}):
        return "leave"
    if owner is not None and owner["kind"] == "DaemonSet" and not finished:
        return "leave" if options.ignore_daemonsets else "managed by a DaemonSet: --ignore-daemonsets"
    if owner is None and not finished and not options.force:
        return "no controller: --force deletes it for good"
    volumes = (pod.get("spec") or {}).get("volumes") or ()
    if any("emptyDir" in volume for volume in volumes) and not finished and not options.delete_emptydir_data:
        return "has emptyDir data: --delete-emptydir-data"
    return ""


def evict_pods(pods: Sequence[SelectedObject], options: argparse.Namespace, deadline: float) -> None:
    """Evict the pods. Those that a PodDisruptionBudget protects are tried again until ``deadline``."""
    with show_progress("evicting pods") as spinner:
        while refusals := [(pod, reason) for pod in pods if (reason := evict_pod(pod, options))]:
            pods, (first, reason) = [pod for pod, _ in refusals], refusals[0]
            if time.monotonic() + RETRY_SECONDS > deadline:
                raise CommandError(f"pod {first.namespace}/{first.name} was not evicted in time: {reason}")
            spinner.set_text(f"pod {first.namespace}/{first.name}: {reason}; retrying in {RETRY_SECONDS:.0f} s")
            time.sleep(RETRY_SECONDS)


def evict_pod(pod: SelectedObject, options: argparse.Namespace) -> str:
    """Return the server's message if the eviction must be tried again later, else ""."""
    body: Object = {"apiVersion": "v1", "kind": "DeleteOptions"}
    body |= {"gracePeriodSeconds": options.grace_period} if options.grace_period >= 0 else {}
    body |= {"dryRun": ["All"]} if options.dry_run == "server" else {}
    metadata = {"name": pod.name, "namespace": pod.namespace}
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata, "deleteOptions": body}
    try:
        if options.disable_eviction:
            pod.session.connection.request("DELETE", pod.build_path(), None, body)
        else:
            pod.session.connection.request("POST", pod.build_path("eviction"), None, eviction)
    except ApiError as error:
        if error.code not in (404, 429):
            raise
        return str(error) if error.code == 429 else ""
    return ""
