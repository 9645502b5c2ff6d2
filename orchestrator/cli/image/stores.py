"""The places where the nodes of a cluster keep their images."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.cli.remote.connection import Connection
from orchestrator.cli.remote.session import Session
from orchestrator.cli.terminal import CommandError
from orchestrator.client.node_images import Image, Images

MAX_LISTED = 3
"""Maximum number of nodes that a message lists by name. For more nodes it shows only their number."""
REGISTRIES = ("docker.io/library/", "docker.io/")


class Store:
    """A group of nodes that share their images. ``id`` is empty if they store no images; ``note`` then says why."""

    def __init__(self, connection: Connection, architecture: str, found: Images) -> None:
        self.id = found.store
        self.note = found.note
        self.needed = found.needed
        self.images: list[Image] = found.images
        self.architecture = architecture
        self.nodes: list[str] = []
        self._connection = connection

    @property
    def label(self) -> str:
        return ", ".join(self.nodes) if len(self.nodes) <= MAX_LISTED else f"{len(self.nodes)} nodes"

    def has(self, name: str) -> bool:
        return any(full(name) in map(full, image.names) or image.id == name for image in self.images)

    def remove(self, name: str) -> None:
        self._connection.call("DELETE", self._path, {"name": name})

    def load(self, file: Path) -> list[str]:
        """Returns the names of the loaded images."""
        return msgspec.json.decode(self._connection.upload(self._path, file), type=list[str])

    @property
    def _path(self) -> str:
        return path_of(self.nodes[0])


def path_of(node: str) -> str:
    return f"/api/v1/nodes/{node}/proxy/podium/v1/images"


def find_stores(session: Session) -> list[Store]:
    """The image stores of all nodes. Simulated nodes are many and alike, so only the first of them is asked."""
    return grouped(session.connection, session.list(session.find("nodes")))


def grouped(connection: Connection, nodes: Iterable[dict[str, Any]]) -> list[Store]:
    stores: dict[tuple[str, str], Store] = {}
    simulated: Store | None = None
    for node in nodes:
        name, info = node["metadata"]["name"], (node.get("status") or {}).get("nodeInfo") or {}
        is_simulated = str(info.get("containerRuntimeVersion")).startswith("simulated:")
        if is_simulated and simulated is not None:
            simulated.nodes.append(name)
            continue
        found = msgspec.convert(connection.get(path_of(name)), Images)
        store = stores.setdefault((found.store, found.note), Store(connection, info.get("architecture", ""), found))
        store.nodes.append(name)
        simulated = store if is_simulated else simulated
    if not stores:
        raise CommandError("the cluster has no nodes")
    return list(stores.values())


def full(name: str) -> str:
    """The name without the default registry, and with a tag."""
    for registry in REGISTRIES:
        name = name.removeprefix(registry)
    return name if ":" in name.rpartition("/")[2] or "@" in name else f"{name}:latest"
