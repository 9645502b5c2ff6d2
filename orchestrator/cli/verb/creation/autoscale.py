"""``podium autoscale``: create a HorizontalPodAutoscaler that follows CPU load."""

import argparse
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.parsing import refuse_flags
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.selection import SelectedObject, add_selection_arguments
from orchestrator.cli.show.results import add_result_arguments
from orchestrator.cli.verb.creation import create_objects
from orchestrator.cli.verb.visiting import Result, visit_selection

Object = dict[str, Any]


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(parser, "-f", "deploy/web or deploy web")
    parser.add_argument("--min", type=int, default=1, help="minimum number of replicas (default 1)")
    parser.add_argument("--max", type=int, required=True, help="maximum number of replicas")
    parser.add_argument(
        "--cpu-percent", type=int, default=80, help="target load in percent of the pods' CPU requests (default 80)"
    )
    parser.add_argument(
        "--cpu", default="", metavar="LOAD", help="the same as 50%%, or as the mean use of a pod: 500m, 2"
    )
    parser.add_argument("--name", default="", help="name of the autoscaler (default: name of the workload)")
    add_result_arguments(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    if options.cpu:
        refuse_flags(options, "--cpu", "--cpu-percent")
    return visit_selection(options, options.what, autoscale_object)


def autoscale_object(target: SelectedObject, options: argparse.Namespace) -> Result:
    target.fetch()  # The server would accept an autoscaler of a missing workload.
    if "scale" not in target.resource.subresources:
        raise CommandError(f"{target.title} has no replicas to scale")
    return create_objects.create_companion(
        target, build_autoscaler(target.resource, target.name, options), options, "autoscaled"
    )


def build_cpu_target(options: argparse.Namespace) -> Object:
    load: str = options.cpu or f"{options.cpu_percent}%"
    if not load.endswith("%"):
        return {"type": "AverageValue", "averageValue": load}
    if not load[:-1].isdecimal():
        raise CommandError(f"--cpu: expected a load such as 50% or 500m, found {load!r}", code=2)
    return {"type": "Utilization", "averageUtilization": int(load[:-1])}


def build_autoscaler(resource: DiscoveredResource, name: str, options: argparse.Namespace) -> Object:
    if options.min > options.max:
        raise CommandError(f"--max: expected at least --min, {options.min}, found {options.max}", code=2)
    return {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": options.name or name},
        "spec": {
            "scaleTargetRef": {"apiVersion": resource.api_version, "kind": resource.kind, "name": name},
            "minReplicas": options.min,
            "maxReplicas": options.max,
            "metrics": [{"type": "Resource", "resource": {"name": "cpu", "target": build_cpu_target(options)}}],
        },
    }
