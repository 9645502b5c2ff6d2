"""``podium cluster-info``: print the address of the API server, and those of the cluster's own Services."""

import argparse
from typing import Any

from orchestrator.cli.remote.session import CommandSession, add_cluster_arguments

arguments = add_cluster_arguments


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        resource, namespace = session.find_resource("services"), options.namespace or "kube-system"
        services = session.list(resource, namespace, labels="kubernetes.io/cluster-service=true")
        server = session.connection.access.server
    print(f"Kubernetes control plane is running at {server}")
    for service in services:
        metadata = service["metadata"]
        path = resource.build_path(namespace, format_proxy_name(service), "proxy")
        print(f"{metadata['labels'].get('kubernetes.io/name') or metadata['name']} is running at {server}{path}")
    return 0


def format_proxy_name(service: dict[str, Any]) -> str:
    """``[https:]NAME[:PORT]``, by which the API server's proxy reaches the first port of the Service."""
    port: dict[str, Any] = next(iter(service["spec"].get("ports") or ()), {})
    name, port_name = service["metadata"]["name"], port.get("name", "")
    if port_name == "https" or port.get("port") == 443:
        return f"https:{name}:{port_name}"
    return f"{name}:{port_name}" if port_name else str(name)
