"""Tries the change of a node that the scheduler's advice suggests, so that the advice names a node where it helps."""

import re
from collections.abc import Sequence

from orchestrator.client.view import View
from orchestrator.diagnostics.search import to_view
from orchestrator.scheduler.rejections import Rejection, SchedulingExplanation, Views, explain_pending_pod

NODE_COMMAND = re.compile(r"kubectl (?P<verb>uncordon|taint nodes|label node) (?P<node>\S+)(?P<arguments>.*)$")
PLACEHOLDER = "KEY=VALUE"
"""A command that the user must complete cannot be tried."""
CORDON_TAINT = "node.kubernetes.io/unschedulable"


def choose_checked_remedy(pod: View, views: Views, rejections: Sequence[Rejection]) -> str:
    """The first remedy after which the pod fits a node; else the first remedy, with the obstacle that would remain."""
    first_remedy, obstacles = rejections[0].reason.remedy, []
    if PLACEHOLDER in first_remedy or not NODE_COMMAND.search(first_remedy):
        return first_remedy
    for rejection in rejections:
        remedy = rejection.reason.remedy
        if command := NODE_COMMAND.search(remedy):
            result = _explain_after_change(pod, views, command, set(rejection.nodes))
            if result.feasible:
                return remedy[: command.start("node")] + min(result.feasible) + command["arguments"]
            obstacles += [other.reason for other in result.rejections if command["node"] in other.nodes]
    if not obstacles:
        return first_remedy
    return f"{first_remedy} · That alone is not enough, because {obstacles[0].clause}. {obstacles[0].remedy}".rstrip()


def _explain_after_change(pod: View, views: Views, command: re.Match[str], names: set[str]) -> SchedulingExplanation:
    nodes = [_change_node(node, command) if node.name in names else node for node in views["nodes"]]
    return explain_pending_pod(pod, {**views, "nodes": nodes})


def _change_node(node: View, command: re.Match[str]) -> View:
    metadata, spec, arguments = dict(node.object["metadata"]), dict(node.spec), command["arguments"].split()
    if command["verb"] == "label node":
        metadata["labels"] = {**node.labels, **dict(pair.split("=", 1) for pair in arguments if "=" in pair)}
    else:
        key = arguments[0].removesuffix("-") if arguments else CORDON_TAINT
        spec["taints"] = [taint for taint in spec.get("taints") or () if taint["key"] != key]
        if command["verb"] == "uncordon":
            spec["unschedulable"] = False
    return to_view({**node.object, "metadata": metadata, "spec": spec})
