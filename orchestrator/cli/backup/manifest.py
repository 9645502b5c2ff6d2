"""The layout of a backup: a gzip-compressed tar archive whose paths are those of the restored data directory."""

import msgspec

from orchestrator.cli.backup.attributes import IdMaps
from orchestrator.cli.backup.errors import BackupError
from orchestrator.cluster.membership import NODE_NAMES_FILE
from orchestrator.cluster.network.exposure import EXPOSURE_FILE
from orchestrator.cluster.network.service_range import RANGE_FILE
from orchestrator.cluster.owner_labels import NETWORK_DIRECTORY, PODMAN_MARKER
from orchestrator.daemon.runtime_choice import RUNTIME_FILE
from orchestrator.daemon.setting_changes import CLUSTER_RANGE_FILE

FORMAT = 1
MANIFEST_FILE = "manifest.json"
"""The first member of an archive."""
SNAPSHOT_FILE = "store.snapshot"
"""The state of the store, in the format of ``podium store snapshot``."""
KEYS_DIRECTORY = "pki"
CLUSTER_PATHS = (
    KEYS_DIRECTORY,
    "seccomp",
    NODE_NAMES_FILE,
    RUNTIME_FILE,
    PODMAN_MARKER,
    EXPOSURE_FILE,
    RANGE_FILE,
    CLUSTER_RANGE_FILE,
    f"{NETWORK_DIRECTORY}/{RANGE_FILE}",
)
"""The files and directories of a daemon's data directory that are archived as they are."""


class Manifest(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    format: int = FORMAT
    version: str
    """The version of Podium that wrote the archive."""
    created: float
    """Unix seconds."""
    volumes: bool
    """Whether the archive has the local volumes."""
    notes: list[str] = []
    """How the restored cluster differs from the original, for the user."""
    node: str = ""
    """The joined node that wrote the archive. Such an archive has only volumes."""
    id_maps: IdMaps | None = None
    """The maps of the engine that read the volumes. With them, the archive has the owners that containers see."""


class _FormatNumber(msgspec.Struct):
    format: int


def decode_manifest(data: bytes) -> Manifest:
    """Raises ``BackupError`` if ``data`` is not a manifest, or has a format that this version does not know."""
    try:
        number = msgspec.json.decode(data, type=_FormatNumber).format
        if number != FORMAT:
            raise BackupError(f"the backup has format {number}, but this version reads {FORMAT}; upgrade Podium")
        return msgspec.json.decode(data, type=Manifest)
    except msgspec.MsgspecError as error:
        raise BackupError(f"the backup's {MANIFEST_FILE} is invalid: {error}") from error
