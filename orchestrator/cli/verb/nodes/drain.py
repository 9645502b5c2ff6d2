"""``podium drain``: cordon a node and evict its pods, within their PodDisruptionBudgets."""

from __future__ import annotations

import argparse
import time
from collections.abc import Sequence
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.durations import parse_duration_argument
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.remote.watching import watch_object
from orchestrator.cli.show.progress import show_progress
from orchestrator.cli.verb.nodes.cordon import select_node_names, set_unschedulable

Object = dict[str, Any]
RETRY_SECONDS = 5.0
"""The delay before retrying an eviction that a PodDisruptionBudget refused; kubectl's value."""
NO_TIMEOUT_SECONDS = 7 * 86400.0


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("nodes", nargs="*", help="node-1 node-2")
    parser.add_argument("-l", "--selector", default="", metavar="LABELS")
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
    parser.add_argument("--grace-period", type=int, default=-1, metavar="SECONDS")
    parser.add_argument(
        "--timeout",
        type=parse_duration_argument,
        default=0.0,
        metavar="DURATION",
        help="give up after this time (default: no limit)",
    )
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        pods = session.find_resource("pods")
        for name in select_node_names(session, options):
            set_unschedulable(session, name, unschedulable=True)
            node_pods = session.list(pods, "", labels=options.pod_selector, fields=f"spec.nodeName={name}")
            evictable = select_pods_to_evict(name, node_pods, options)
            deadline = time.monotonic() + (options.timeout or NO_TIMEOUT_SECONDS)
            for pod in evictable:
                evict_pod(session, pod, options, deadline)
            for pod in evictable:
                wait_for_pod_deletion(session, pod, deadline)
            print(f"node/{name} drained")
    return 0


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


def evict_pod(session: CommandSession, pod: Object, options: argparse.Namespace, deadline: float) -> None:
    """Evict a pod; retry until ``deadline`` while a PodDisruptionBudget refuses."""
    metadata = pod["metadata"]
    namespace, name = metadata["namespace"], metadata["name"]
    path = session.find_resource("pods").build_path(namespace, name)
    grace = {"gracePeriodSeconds": options.grace_period} if options.grace_period >= 0 else {}
    eviction = {
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": {"name": name, "namespace": namespace},
        "deleteOptions": grace,
    }
    print(f"evicting pod {namespace}/{name}", flush=True)
    with show_progress(f"evicting pod {namespace}/{name}") as spinner:
        while True:
            try:
                if options.disable_eviction:
                    session.connection.request(
                        "DELETE", path, None, {"apiVersion": "v1", "kind": "DeleteOptions", **grace}
                    )
                else:
                    session.connection.request("POST", f"{path}/eviction", None, eviction)
            except ApiError as error:
                if error.code == 404:
                    return
                if error.code != 429:
                    raise
                if time.monotonic() + RETRY_SECONDS > deadline:
                    raise CommandError(f"pod {namespace}/{name} was not evicted in time: {error}") from error
                spinner.set_text(f"pod {namespace}/{name}: {error}; retrying in {RETRY_SECONDS:.0f} s")
                time.sleep(RETRY_SECONDS)
                continue
            return


def wait_for_pod_deletion(session: CommandSession, pod: Object, deadline: float) -> None:
    metadata = pod["metadata"]
    name = f"{metadata['namespace']}/{metadata['name']}"
    pods, seconds = session.find_resource("pods"), deadline - time.monotonic()
    with show_progress(f"waiting until pod {name} is gone"):
        if None not in watch_object(
            session, pods, metadata["namespace"], metadata["name"], seconds, uid=metadata["uid"]
        ):
            raise CommandError(f"pod {name} was evicted but still exists after the timeout")
