"""Messages about the images that the containers of a node can use."""

import msgspec

from actors import Ask, Ref
from orchestrator.client.nodes.sessions import SessionOpened, SessionOutput


class NodeImage(msgspec.Struct, frozen=True):
    """A container image on a node. Pods may refer to it by any of its ``names``."""

    id: str
    names: list[str]
    size_bytes: int = 0


class NodeImageList(msgspec.Struct, frozen=True):
    """The images of a node. Nodes of one machine with the same ``store`` share their images.

    If ``store`` is empty, the node stores no images, and ``note`` explains how its runtime treats them.
    """

    images: list[NodeImage] = []
    store: str = ""
    note: str = ""
    needed: bool = True
    """Whether the runtime must have an image, pulled or loaded, before a container can use it."""


class ListImages(Ask[NodeImageList], wire_name="orchestrator.client.node_images.ListImages"):
    """Read which images the node has."""


class LoadImages(Ask[SessionOpened], wire_name="orchestrator.client.node_images.LoadImages"):
    """Store the images of an archive, which arrives as ``Input``. The session outputs their names as JSON.

    Every runtime that stores images accepts the format of ``docker save``.
    """

    subscriber: Ref[SessionOutput]


class RemoveImage(Ask[None], wire_name="orchestrator.client.node_images.RemoveImage"):
    """Remove an image. Raises ``Refused`` if there is none of this name, or if a container uses it."""

    name: str
