"""The directories of the local volumes that this machine holds.

A directory is identified by the last component of the path in its PersistentVolume, and is looked up in this daemon's
own data directory. The rest of that path is ignored, because it is wrong after the data directory was moved, and leads
into the original cluster after the data directory was copied.
"""

import asyncio
import os
from collections.abc import Sequence
from pathlib import Path

from msgspec.structs import replace

from actors import Refused
from orchestrator.client.nodes.volumes import ManageVolumeDirectory, VolumeDirectory
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.removal import RemoveDirectory, remove_directory
from orchestrator.private_files import create_private_directory

CLAIMS_DIRECTORY = "claims"
"""The directory of the local volumes in a data directory."""
DATA_DIRECTORY_ENTRIES = ("pki", "joined", "store")
"""A directory with one of these entries is the data directory of a daemon."""


class LocalVolumeDirectories:
    """Creates, finds and removes the directories in ``root``, which the machine's ``nodes`` share.

    ``remote_provisioner`` says whether the provisioner may run in another daemon. Earlier releases created a volume at
    the provisioner's path, so the legacy volumes of such a machine can be outside ``root``.
    """

    def __init__(
        self,
        root: Path,
        nodes: Sequence[str],
        remove: RemoveDirectory = remove_directory,
        *,
        remote_provisioner: bool = False,
    ) -> None:
        self.nodes = tuple(nodes)
        self._root = root
        self._remove = remove
        self._remote_provisioner = remote_provisioner

    def resolve_path(self, recorded_path: str, *, legacy: bool) -> Path:
        """The directory for the path in a PersistentVolume; it may not exist. Blocking. Raises ``RuntimeFailure``."""
        recorded = Path(recorded_path)
        if recorded.parent.name != CLAIMS_DIRECTORY or recorded.name.startswith("."):
            message = f'expected the path of a directory in "{CLAIMS_DIRECTORY}", found "{recorded_path}"'
            raise RuntimeFailure("FailedMount", message)
        candidates = [self._root / recorded.name]
        if legacy and self._remote_provisioner:
            candidates += self._list_legacy_paths(recorded)
        return next((path for path in candidates if path.is_dir()), candidates[0])

    def _list_legacy_paths(self, recorded: Path) -> list[Path]:
        """The paths at which an earlier release may have created the directory."""
        data_dir, recorded_data_dir = self._root.parent, recorded.parent.parent
        paths = []
        if data_dir.name.startswith("member-") and recorded_data_dir.name.startswith("member-"):
            paths.append(data_dir.parent / recorded_data_dir.name / CLAIMS_DIRECTORY / recorded.name)
        if not any(os.path.exists(recorded_data_dir / entry) for entry in DATA_DIRECTORY_ENTRIES):
            paths.append(recorded)
        return paths

    async def handle_request(self, request: ManageVolumeDirectory) -> VolumeDirectory:
        """Perform the provisioner's request. Raises ``Refused``."""
        try:
            path = await asyncio.to_thread(self.resolve_path, request.path, legacy=request.legacy)
            if request.action == "create":
                await asyncio.to_thread(_create_directory, path)
            elif request.action == "remove":
                await self._remove(path)
            directory = await asyncio.to_thread(self.describe_directory, path)
            if request.with_siblings:
                return replace(directory, siblings=await asyncio.to_thread(self._list_used_directories))
            return directory
        except RuntimeFailure as failure:
            raise Refused("failed", failure.message) from failure
        except OSError as error:
            raise Refused("failed", str(error)) from error

    def _list_used_directories(self) -> tuple[str, ...]:
        paths = (path for path in sorted(self._root.glob("[!.]*")) if path.name != "lost+found")
        return tuple(path.name for path in paths if self.describe_directory(path).has_files)

    def describe_directory(self, path: Path) -> VolumeDirectory:
        """The state of a directory. Blocking."""
        try:
            with os.scandir(path) as entries:
                has_files = next(entries, None) is not None
        except FileNotFoundError, NotADirectoryError:
            return VolumeDirectory(self.nodes, str(path))
        except PermissionError:
            has_files = True  # Only a container can have changed the directory's mode.
        return VolumeDirectory(self.nodes, str(path), exists=True, has_files=has_files)


def _create_directory(path: Path) -> None:
    """Create the directory durably. It is world-writable, because a claim does not name a user. Its parent
    is private."""
    if path.is_dir():
        return
    draft = path.with_name(f".{path.name}")
    create_private_directory(draft)
    draft.chmod(0o777)
    draft.rename(path)
    for parent in (path.parent, path.parent.parent):
        descriptor = os.open(parent, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)
