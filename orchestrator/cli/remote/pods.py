"""Selects one pod of a workload, and one container of a pod."""

import argparse
import sys
from collections.abc import Sequence
from typing import Any

from orchestrator.api.pod.selection import rank_by_state, read_pod_selector
from orchestrator.apimachinery.selectors import format_selector
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.arguments import select_one_object
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import CommandSession

Object = dict[str, Any]
DEFAULT_CONTAINER_ANNOTATION = "kubectl.kubernetes.io/default-container"


def select_pod(session: CommandSession, resource: DiscoveredResource, name: str) -> Object:
    """The pod itself; for a workload or Service its best pod by ``rank_pod``. Raises ``CommandError`` if it has
    none."""
    obj = session.get(resource, name)
    if resource.resource == "pods":
        return obj
    selector = read_pod_selector(obj.get("spec") or {})
    if not any(selector.values()):
        raise CommandError(f"{resource.format_name(name)} selects no pods")
    pods = session.list(session.find_resource("pods"), session.own_namespace, labels=format_selector(selector))
    if not pods:
        raise CommandError(f"{resource.format_name(name)} has no pods")
    best = min(pods, key=rank_pod)
    if len(pods) > 1:
        print(f"Found {len(pods)} pods, using pod/{best['metadata']['name']}", file=sys.stderr)
    return best


def add_container_argument(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("-c", "--container", default="", help="name of the container (default: the pod's default)")


def select_named_pod(session: CommandSession, word: str) -> Object:
    """The pod for ``web-1`` or ``deploy/web``."""
    return select_pod(session, *select_one_object(session, [word], default="pods"))


def rank_pod(pod: Object) -> tuple[object, str]:
    return rank_by_state(pod), pod["metadata"]["name"]


def list_container_names(pod: Object) -> list[str]:
    spec = pod.get("spec") or {}
    entries: Sequence[Object] = [*(spec.get("initContainers") or ()), *(spec.get("containers") or ())]
    return [entry["name"] for entry in entries]


def select_container(pod: Object, wanted: str) -> str:
    """The container ``wanted``, else the pod's default container. Raises ``CommandError`` for an unknown name."""
    name = pod["metadata"]["name"]
    all_names = list_container_names(pod) + [entry["name"] for entry in (pod["spec"].get("ephemeralContainers") or ())]
    if wanted:
        if wanted not in all_names:
            raise CommandError(f"pod/{name} has no container {wanted!r}; it has {', '.join(all_names)}")
        return wanted
    default: str = (pod["metadata"].get("annotations") or {}).get(DEFAULT_CONTAINER_ANNOTATION, "")
    if default in all_names:
        return default
    names = [entry["name"] for entry in pod["spec"]["containers"]]
    if len(names) > 1:
        print(f"Defaulted to container {names[0]!r} out of: {', '.join(names)}", file=sys.stderr)
    first: str = names[0]
    return first
