"""``podium expose``: create a Service for a workload, a pod or another Service."""

import argparse
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.selection import SelectedObject, add_selection_arguments
from orchestrator.cli.show.results import add_result_arguments
from orchestrator.cli.verb import pairs
from orchestrator.cli.verb.creation import create_objects
from orchestrator.cli.verb.visiting import Result, visit_selection

Object = dict[str, Any]


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(parser, "-f", "deploy/web or deploy web")
    parser.add_argument("--port", type=int, default=0, help="port of the Service (default: the container's ports)")
    parser.add_argument("--target-port", default="", help="port of the pods, by number or name (default: as --port)")
    parser.add_argument(
        "--protocol",
        choices=("TCP", "UDP", "SCTP"),
        default="",
        help="protocol of the ports (default: as in the container)",
    )
    parser.add_argument("--name", default="", help="name of the Service (default: name of the exposed object)")
    parser.add_argument(
        "--type",
        choices=("ClusterIP", "NodePort", "LoadBalancer"),
        default="",
        help="type of the Service (default ClusterIP)",
    )
    parser.add_argument(
        "--selector",
        default="",
        metavar="KEY=VALUE,...",
        help="selector of the Service (default: that of the exposed object)",
    )
    parser.add_argument(
        "--labels",
        "-l",
        default="",
        metavar="KEY=VALUE,...",
        help="labels of the Service (default: those of the object)",
    )
    parser.add_argument("--cluster-ip", default="", help="an address, or None for a headless Service")
    add_result_arguments(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    return visit_selection(options, options.what, expose_object)


def expose_object(target: SelectedObject, options: argparse.Namespace) -> Result:
    return create_objects.create_companion(
        target, build_service(target.fetch(), target.title, options), options, "exposed"
    )


def build_service(source: Object, title: str, options: argparse.Namespace) -> Object:
    """Build the Service for ``source``. Raises ``CommandError`` if it lacks a selector or a port."""
    labels = pairs.parse_pairs(options.labels.split(",")) if options.labels else source["metadata"].get("labels") or {}
    spec: Object = {"selector": derive_selector(source, title, options), "ports": derive_ports(source, title, options)}
    if options.type:
        spec["type"] = options.type
    if options.cluster_ip:
        spec["clusterIP"] = options.cluster_ip
    name = options.name or source["metadata"]["name"]
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "labels": labels}, "spec": spec}


def derive_selector(source: Object, title: str, options: argparse.Namespace) -> Object:
    if options.selector:
        return dict(pairs.parse_pairs(options.selector.split(",")))
    if source["kind"] == "Pod":
        labels = source["metadata"].get("labels") or {}
    else:
        labels = (source.get("spec") or {}).get("selector") or {}
        if labels.get("matchExpressions"):
            raise CommandError(f"a Service cannot have the matchExpressions of {title}; give --selector")
        labels = (
            labels.get("matchLabels") or {} if source["kind"] not in ("Service", "ReplicationController") else labels
        )
    if not labels:
        raise CommandError(f"{title} selects no pods by labels; give --selector")
    return dict(labels)


def derive_ports(source: Object, title: str, options: argparse.Namespace) -> list[Object]:
    target: int | str | None = (
        int(options.target_port) if options.target_port.isdigit() else options.target_port or None
    )
    if options.port:
        source_ports = [{"port": options.port}]
    else:
        spec = source.get("spec") or {}
        pod = spec if source["kind"] == "Pod" else (spec.get("template") or {}).get("spec") or {}
        declared = [port for container in pod.get("containers") or () for port in container.get("ports") or ()]
        source_ports = (
            [{"port": port.get("containerPort"), "protocol": port.get("protocol", "TCP")} for port in declared]
            or spec.get("ports")
            or []
        )
    if not source_ports:
        raise CommandError(f"{title} declares no port; give --port")
    service_ports = []
    for number, port in enumerate(source_ports, 1):
        entry = {
            "port": port["port"],
            "protocol": options.protocol or port.get("protocol", "TCP"),
            "targetPort": target or port["port"],
        }
        service_ports.append({"name": f"port-{number}", **entry} if len(source_ports) > 1 else entry)
    return service_ports
