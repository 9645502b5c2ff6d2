"""``podium node add``: create Node objects, each of which a simulated cluster makes a live node."""

import argparse
import sys
from collections.abc import Iterator
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import manifests
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiConnection, ApiError
from orchestrator.cli.remote.session import CommandSession

Object = dict[str, Any]
HOSTNAME_LABEL = "kubernetes.io/hostname"
KWOK_ANNOTATION = "kwok.x-k8s.io/node"
STATUS_PATH = "/podium/v1/status"
FLEET = "fleet"
"""The actor that starts a simulated machine for each new Node."""
NO_FLEET = (
    "a new Node would never become Ready: this cluster runs real containers or has several members. "
    f"`podium join` adds a machine; if KWOK runs here, use --like with a Node that has the annotation {KWOK_ANNOTATION}"
)
OTHER_SERVER = "this server is not Podium: the new nodes become Ready only if a program such as KWOK runs them"
DEFAULT_PREFIX = "node"
MAX_COUNT = 10_000
SERVER_METADATA = (
    "uid",
    "resourceVersion",
    "generation",
    "creationTimestamp",
    "managedFields",
    "selfLink",
    "ownerReferences",
)
"""Metadata of an existing Node that a new one does not get."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("action", choices=["add"], help="what to do")
    parser.add_argument("--count", type=int, default=1, metavar="N", help="how many nodes (default 1)")
    parser.add_argument(
        "--like", default="", metavar="FILE", help="a manifest of one Node, whose size, labels and taints they get"
    )
    parser.add_argument("--name", default="", metavar="PREFIX", help="their names are PREFIX-1, PREFIX-2 and so on")
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    if not 1 <= options.count <= MAX_COUNT:
        raise CommandError(f"--count: expected 1 to {MAX_COUNT}, found {options.count}", code=2)
    template = read_node_manifest(options.like) if options.like else {}
    prefix = options.name or (template.get("metadata") or {}).get("name") or DEFAULT_PREFIX
    with CommandSession.from_options(options) as session:
        if KWOK_ANNOTATION not in ((template.get("metadata") or {}).get("annotations") or {}):
            check_server_simulates_nodes(session.connection)
        nodes = session.find_resource("nodes")
        taken = {node["metadata"]["name"] for node in session.list(nodes)}
        for name in generate_free_names(prefix, taken, options.count):
            session.create(nodes, clone_node(template, name))
            print(f"node/{name} created", flush=True)
    return 0


def check_server_simulates_nodes(connection: ApiConnection) -> None:
    """Raise ``CommandError`` if the server is a Podium that starts no machines for new Nodes. Warn of other servers."""
    try:
        status = connection.get(STATUS_PATH)
    except ApiError as error:  # A user who may create Nodes need not be allowed to read the status.
        if error.code == 404:
            print(f"warning: {OTHER_SERVER}", file=sys.stderr)
        return
    if "tree" in status and all(actor["name"] != FLEET for actor in status["tree"]["children"]):
        raise CommandError(f"podium node add: {NO_FLEET}")


def read_node_manifest(path: str) -> Object:
    """The Node in the manifest at ``path``."""
    loaded = manifests.read_manifests([path])
    if len(loaded) != 1 or loaded[0].object.get("kind") != "Node":
        kinds = ", ".join(str(manifest.object.get("kind")) for manifest in loaded)
        raise CommandError(f"--like {path}: expected one Node, found {kinds}", code=2)
    return loaded[0].object


def generate_free_names(prefix: str, taken: set[str], count: int) -> Iterator[str]:
    """The first ``count`` names of the form ``prefix-N`` that are not in ``taken``."""
    number = 0
    while count:
        number += 1
        if f"{prefix}-{number}" not in taken:
            count -= 1
            yield f"{prefix}-{number}"


def clone_node(template: Object, name: str) -> Object:
    """A new Node with the resources, labels and taints of the Node ``template``."""
    metadata = {key: value for key, value in (template.get("metadata") or {}).items() if key not in SERVER_METADATA}
    if HOSTNAME_LABEL in (metadata.get("labels") or {}):
        metadata["labels"] = {**metadata["labels"], HOSTNAME_LABEL: name}
    spec = {key: value for key, value in (template.get("spec") or {}).items() if key not in ("podCIDR", "podCIDRs")}
    status = {
        key: template["status"][key] for key in ("capacity", "allocatable") if key in (template.get("status") or {})
    }
    return {"apiVersion": "v1", "kind": "Node", "metadata": {**metadata, "name": name}, "spec": spec, "status": status}
