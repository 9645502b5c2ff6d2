"""``podium autoscale``: create a HorizontalPodAutoscaler that follows CPU load."""

from __future__ import annotations

import argparse
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.verb.creation import create_objects

Object = dict[str, Any]


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", nargs="+", help="deploy/web or deploy web")
    parser.add_argument("--min", type=int, default=1, help="minimum number of replicas (default 1)")
    parser.add_argument("--max", type=int, required=True, help="maximum number of replicas")
    parser.add_argument(
        "--cpu-percent", type=int, default=80, help="target load in percent of the pods' CPU requests (default 80)"
    )
    parser.add_argument(
        "--cpu", default="", metavar="LOAD", help="the same as 50%%, or as the mean use of a pod: 500m, 2"
    )
    parser.add_argument("--name", default="", help="name of the autoscaler (default: name of the workload)")
    create_objects.add_creation_arguments(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        resource, name = words.select_one_object(session, options.what)
        session.get(resource, name)  # raises if the workload does not exist
        return create_objects.create_and_print(
            session, [build_autoscaler(resource, name, options)], options, verb="autoscaled"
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
