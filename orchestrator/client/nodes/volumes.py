"""The requests by which the provisioner creates, finds and deletes the directories of local volumes on a node."""

from typing import Final, Literal

import msgspec

from actors import Ask

VOLUMES_PATH: Final = "podium/v1/volumes"
"""The path of the kubelet's HTTPS API that accepts these requests."""

DirectoryAction = Literal["inspect", "create", "remove", "vacate"]
HTTP_METHODS: Final[dict[DirectoryAction, str]] = {
    "inspect": "GET",
    "create": "PUT",
    "remove": "DELETE",
    "vacate": "POST",
}


class VolumeDirectory(msgspec.Struct, frozen=True):
    """The state of a volume's directory on one machine. A simulated node, which stores no files, reports the
    defaults."""

    nodes: tuple[str, ...] = ()
    """The nodes of the machine. All of them can use the directory."""
    path: str = ""
    exists: bool = False
    has_files: bool = False
    siblings: tuple[str, ...] = ()
    """The names of all the machine's volume directories that have files, if the request has asked for them."""
    users: tuple[str, ...] = ()
    """After ``vacate``, the names of the node's pods that have not stopped yet."""


class ManageVolumeDirectory(Ask[VolumeDirectory], wire_name="orchestrator.client.nodes.volumes.ManageVolumeDirectory"):
    """Inspect, create or remove the directory of a local volume, and reply with its state afterwards.

    Each action can be repeated. ``path`` is the path in the PersistentVolume, and ``legacy`` says whether
    ``api.volumes.is_legacy_volume`` is true of that PersistentVolume. For a restore, ``vacate`` begins to stop the
    pods of ``claim``, which is ``NAMESPACE/NAME``.
    """

    action: DirectoryAction
    path: str
    legacy: bool = False
    with_siblings: bool = False
    claim: str = ""
