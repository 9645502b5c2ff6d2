"""The places where the nodes of a cluster keep their images."""

from collections.abc import Iterable
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import ApiConnection
from orchestrator.cli.remote.session import CommandSession
from orchestrator.client.nodes.images import NodeImage, NodeImageList

MAX_LISTED = 3
"""Maximum number of nodes that a message lists by name. For more nodes it shows only their number."""
DEFAULT_REGISTRY_PREFIXES = ("docker.io/library/", "docker.io/")


class ImageStore:
    """A group of nodes that share their images. ``id`` is empty if they store no images; ``note`` then says why."""

    def __init__(self, connection: ApiConnection, architecture: str, listing: NodeImageList) -> None:
        self.id = listing.store
        self.note = listing.note
        self.needed = listing.needed
        self.images: list[NodeImage] = listing.images
        self.architecture = architecture
        self.nodes: list[str] = []
        self._connection = connection

    @property
    def label(self) -> str:
        return ", ".join(self.nodes) if len(self.nodes) <= MAX_LISTED else f"{len(self.nodes)} nodes"

    def has_image(self, name: str) -> bool:
        """Podman stores the images that it builds below ``localhost/``, and also finds them without that prefix."""
        name = name.removeprefix("localhost/") if self.id.startswith("podman ") else name
        return any(
            normalize_image_name(name) in map(normalize_image_name, (*image.names, *_list_short_names(image.names)))
            or image.id == name
            for image in self.images
        )

    def remove(self, name: str) -> None:
        self._connection.request("DELETE", self._images_path, {"name": name})

    def load(self, file: Path) -> list[str]:
        """Upload an image archive to the store, and return the names of the loaded images."""
        return msgspec.json.decode(self._connection.upload(self._images_path, file), type=list[str])

    @property
    def _images_path(self) -> str:
        return build_images_path(self.nodes[0])


def build_images_path(node: str) -> str:
    return f"/api/v1/nodes/{node}/proxy/podium/v1/images"


def find_stores(session: CommandSession) -> list[ImageStore]:
    """Find the image stores of all nodes. Simulated nodes are many and identical, so only the first of them is
    queried."""
    return group_nodes_by_store(session.connection, session.list(session.find_resource("nodes")))


def group_nodes_by_store(connection: ApiConnection, nodes: Iterable[dict[str, Any]]) -> list[ImageStore]:
    stores: dict[tuple[str, ...], ImageStore] = {}
    simulated: ImageStore | None = None
    for node in nodes:
        name, info = node["metadata"]["name"], (node.get("status") or {}).get("nodeInfo") or {}
        is_simulated = str(info.get("containerRuntimeVersion")).startswith("simulated:")
        if is_simulated and simulated is not None:
            simulated.nodes.append(name)
            continue
        listing = msgspec.convert(connection.get(build_images_path(name)), NodeImageList)
        # A store's name, such as the path of a socket, is unique only on its machine. Cloned machines share a
        # machine ID, and the containers of one machine share a boot ID.
        key = (listing.store, listing.note, info.get("machineID", ""), info.get("bootID", ""))
        store = stores.setdefault(key, ImageStore(connection, info.get("architecture", ""), listing))
        store.nodes.append(name)
        simulated = store if is_simulated else simulated
    if not stores:
        raise CommandError("the cluster has no nodes")
    return list(stores.values())


def normalize_image_name(name: str) -> str:
    """The name without the default registry, and with a tag."""
    for registry in DEFAULT_REGISTRY_PREFIXES:
        name = name.removeprefix(registry)
    return name if ":" in name.rpartition("/")[2] or "@" in name else f"{name}:latest"


def _list_short_names(names: Iterable[str]) -> list[str]:
    return [name.removeprefix("localhost/") for name in names]
