"""``podium node add``: create Node objects, each of which a simulated cluster makes a live node."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator
from typing import Any

from orchestrator.cli.remote import manifests
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError, Connection
from orchestrator.cli.remote.session import Session
from orchestrator.cli.terminal import CommandError

Object = dict[str, Any]
HOSTNAME = "kubernetes.io/hostname"
KWOK = "kwok.x-k8s.io/node"
STATUS = "/podium/v1/status"
FLEET = "fleet"
"""The actor that starts a simulated machine for each new Node."""
NO_FLEET = (
    "a new Node would never become Ready: this cluster runs real containers or has several members. "
    f"`podium join` adds a machine; if KWOK runs here, use --like with a Node that has the annotation {KWOK}"
)
OTHER_SERVER = "this server is not Podium: the new nodes become Ready only if a program such as KWOK runs them"
PREFIX = "node"
MAX_COUNT = 10_000
OF_SERVER = (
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
    parser.add_argument("action", choices=["add"])
    parser.add_argument("--count", type=int, default=1, metavar="N", help="how many nodes (default 1)")
    parser.add_argument(
        "--like", default="", metavar="FILE", help="a manifest of one Node, whose size, labels and taints they get"
    )
    parser.add_argument("--name", default="", metavar="PREFIX", help="their names are PREFIX-1, PREFIX-2 and so on")
    sessions.arguments(parser)


def run(options: argparse.Namespace) -> int:
    if not 1 <= options.count <= MAX_COUNT:
        raise CommandError(f"--count: expected 1 to {MAX_COUNT}, found {options.count}", code=2)
    like = read(options.like) if options.like else {}
    prefix = options.name or (like.get("metadata") or {}).get("name") or PREFIX
    with Session.begin(options) as session:
        if KWOK not in ((like.get("metadata") or {}).get("annotations") or {}):
            check_server(session.connection)
        nodes = session.find("nodes")
        taken = {held["metadata"]["name"] for held in session.list(nodes)}
        for name in free_names(prefix, taken, options.count):
            session.create(nodes, copy(like, name))
            print(f"node/{name} created", flush=True)
    return 0


def check_server(connection: Connection) -> None:
    """Raise ``CommandError`` if the server is a Podium that starts no machines for new Nodes. Warn of other servers."""
    try:
        status = connection.get(STATUS)
    except ApiError as error:  # A user who may create Nodes need not be allowed to read the status.
        if error.code == 404:
            print(f"warning: {OTHER_SERVER}", file=sys.stderr)
        return
    if "tree" in status and all(actor["name"] != FLEET for actor in status["tree"]["children"]):
        raise CommandError(f"podium node add: {NO_FLEET}")


def read(path: str) -> Object:
    """The Node in the manifest at ``path``."""
    found = manifests.read([path])
    if len(found) != 1 or found[0].object.get("kind") != "Node":
        kinds = ", ".join(str(one.object.get("kind")) for one in found)
        raise CommandError(f"--like {path}: expected one Node, found {kinds}", code=2)
    return found[0].object


def free_names(prefix: str, taken: set[str], count: int) -> Iterator[str]:
    """The first ``count`` names of the form ``prefix-N`` that are not in ``taken``."""
    number = 0
    while count:
        number += 1
        if f"{prefix}-{number}" not in taken:
            count -= 1
            yield f"{prefix}-{number}"


def copy(like: Object, name: str) -> Object:
    """A new Node with the resources, labels and taints of the Node ``like``."""
    metadata = {key: value for key, value in (like.get("metadata") or {}).items() if key not in OF_SERVER}
    if HOSTNAME in (metadata.get("labels") or {}):
        metadata["labels"] = {**metadata["labels"], HOSTNAME: name}
    spec = {key: value for key, value in (like.get("spec") or {}).items() if key not in ("podCIDR", "podCIDRs")}
    status = {key: like["status"][key] for key in ("capacity", "allocatable") if key in (like.get("status") or {})}
    return {"apiVersion": "v1", "kind": "Node", "metadata": {**metadata, "name": name}, "spec": spec, "status": status}
