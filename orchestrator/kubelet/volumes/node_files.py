"""Gives a node of ``podium kind`` its own files for ``hostPath`` and ``local`` volumes. Blocking.

Scripts for kind treat a node as disposable. Outside ``extraMounts``, a path that pods can write is therefore in the
node's directory. So is a path that pods only read, except for the machine's system directories, which monitoring agents
need. A reader of ``/`` gets the node's directory, with those directories mounted into it.

Up to Podium 0.7, all paths were the machine's. A cluster from then keeps the paths that its pods and PersistentVolumes
had at the upgrade. It refuses other paths that have files, because an empty directory may take the place of data.
"""

import os
import re
import sys
import threading
from collections.abc import Sequence
from contextlib import suppress
from enum import IntEnum
from pathlib import Path

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.settings import PathMapping
from orchestrator.kubelet.state_file import load_state, save_state
from orchestrator.kubelet.volumes.host_path import Substitutes, is_missing
from orchestrator.kubelet.volumes.mapped_paths import find_mapping, map_node_path

FILES_DIRECTORY = "files"
RECORD_FILE = "files.json"
MACHINE_INTERFACES = re.compile(
    r"(/sys|/proc(?!/(\d+|self|thread-self)(/|$))|/dev(?=/)(?!/(shm|mqueue)(/|$)))(/.*)?", re.DOTALL
)
"""The kernel's files, which the nodes of kind share too, without those that hold or lead to the files of users."""
CDI_FOLDERS = ("/etc/cdi", "/run/cdi", "/var/run/cdi")
"""Drivers of devices write their specs here, and the machine's engine reads them."""
SYSTEM_TREES = (
    *("/boot", "/lib/modules", "/usr/lib/modules", "/usr/src", "/usr/share", "/etc/ssl", "/etc/pki"),
    *("/run/log", "/run/udev", "/var/log/journal", "/var/lib/docker"),
)
"""Add-ons read these, often without ``readOnly``. They get the machine's files, read-only."""
ROOT_TREES = (
    *("/bin", "/boot", "/etc", "/gnu/store", "/lib", "/lib32", "/lib64", "/nix/store", "/proc", "/sbin", "/sys"),
    *("/usr", "/run/log", "/run/systemd/resolve", "/run/udev", "/var/log/journal"),
    *("/var/lib/dbus", "/var/lib/dpkg", "/var/lib/rpm"),
)
"""The directories of the machine that a pod sees if it only reads one of their parents. None has files of users."""
INTERPRETER_PATHS = (
    os.path.realpath(sys.executable),
    *(os.path.join(os.path.realpath(sys.base_prefix), name) for name in sorted({"lib", sys.platlibdir})),
)
"""The pods of ``podium doctor`` run this Python, which may be installed in a home directory."""
READABLE_TREES = (*(tree for tree in ROOT_TREES if tree != "/proc"), *SYSTEM_TREES, "/var/log", *INTERPRETER_PATHS)
"""A pod that only reads a path in one of these gets the machine's, until the node has its own."""
USER_MEMORY = ("/dev/shm", "/dev/mqueue")
"""The node's own directories cover these in the machine's ``/dev``."""
SYSTEM_FOLDERS = ("/", "/dev", "/etc", "/lib", "/run", "/usr", "/var", "/var/lib", "/var/run")
"""The node has these as the parents of other paths, so they never hide the machine's system directories."""
STANDARD_FOLDERS = dict.fromkeys((*SYSTEM_FOLDERS, "/home", "/media", "/mnt", "/opt", "/root", "/srv"), 0o755) | (
    dict.fromkeys(("/tmp", "/var/tmp", "/dev/shm"), 0o1777)
)
"""The directories that every node has, with their modes."""


class Access(IntEnum):
    """The most that a pod's containers can do with a volume."""

    READ = 0
    WRITE = 1
    PRIVILEGED = 2


class NodeFilesRecord(msgspec.Struct, rename="camel"):
    upgraded_at: int = 0
    """The Unix time at which a node of Podium 0.7 or earlier got its own files; 0 if it has always had them."""
    machine_paths: list[str] = []
    """The paths that stay the machine's, because they were in use then."""


class NodeFiles:
    """The files of the node in the directory ``node``. The methods raise ``RuntimeFailure`` and ``OSError``."""

    def __init__(self, node: Path, mappings: Sequence[PathMapping], substitutes: Substitutes, upgraded_at: int) -> None:
        """``upgraded_at`` is recorded at the first start, and ignored at later starts."""
        self._root, self._data_dir, self._file = node / FILES_DIRECTORY, node.parent.parent, node / RECORD_FILE
        self._mappings = mappings
        self._substitutes = substitutes
        self._lock = threading.Lock()
        if not self._file.exists():
            save_state(NodeFilesRecord(upgraded_at), self._file)
        self._record = load_state(NodeFilesRecord, self._file)

    def keep_earlier_path(self, path: str, created: str | None) -> None:
        """Leave a writable path on the machine if the object that names it was ``created`` before the upgrade."""
        with self._lock:
            record, path = self._record, str(_normalize(path))
            if created and parse_time(created) < record.upgraded_at and path not in record.machine_paths:
                record = NodeFilesRecord(record.upgraded_at, [*record.machine_paths, path])
                save_state(record, self._file)
                self._record = record

    def locate_persistent_volume(self, path: str, metadata: Object) -> Path:
        """Any later pod may write to a PersistentVolume, so its place does not depend on the present pod."""
        self.keep_earlier_path(path, metadata.get("creationTimestamp"))
        return self.locate(path, map_node_path(self._mappings, path), Access.WRITE)

    def locate(self, path: str, resolved: str, access: Access) -> Path:
        """The place of a node's path. ``resolved`` is its place on a node that has no files of its own."""
        if mapping := find_mapping(self._mappings, path):
            if mapping.read_only and path != mapping.node_path and is_missing(Path(resolved)):
                raise _build_error(path, f"does not exist, and the extraMounts entry {mapping.node_path} is read-only")
            if access and not mapping.read_only:
                _require_inside(path, Path(resolved), Path(mapping.machine_path))
        elif resolved == path:
            return self._locate_unmapped(_normalize(path), access)
        elif access:
            _require_inside(path, Path(resolved), self._data_dir)
        return Path(resolved)

    def is_read_only(self, path: str) -> bool:
        """Whether a path is a part of the machine's system, which no pod may change."""
        normal = _normalize(path)
        if find_mapping(self._mappings, path) or str(normal) in self._record.machine_paths:
            return False
        is_shared = _is_in(normal, SYSTEM_TREES) or (normal.parent == Path("/etc") and os.path.isfile(normal))
        return is_shared and _is_system_path(normal) and not self._has_own(normal)

    def list_inner_mounts(self, path: str, place: Path, access: Access) -> dict[str, Path]:
        """What to mount into the volume ``path``, which is at ``place``. The keys are relative to the volume."""
        normal = _normalize(path)
        if place == Path("/dev"):
            covered = [Path(folder) for folder in USER_MEMORY if os.path.isdir(folder) and not os.path.islink(folder)]
            return {folder.name: self._create_own_folder(folder) for folder in covered}
        if access or place != self._get_own_path(normal):
            return {}
        mounts = {}
        for tree in map(Path, ROOT_TREES):
            if (own := self._get_own_path(tree)).is_relative_to(place) and os.path.isdir(tree):
                with suppress(PermissionError):  # A container has created the parent as another user.
                    self._create_own_folder(tree)
                    mounts[str(own.relative_to(place))] = tree
        return mounts

    def _create_own_folder(self, path: Path) -> Path:
        own = _require_inside(path, self._get_own_path(path), self._root)
        self._create_standard_folders(path)
        own.mkdir(parents=True, exist_ok=True)
        return own

    def _has_own(self, path: Path) -> bool:
        """The mount points of ``list_inner_mounts`` do not count."""
        own = self._get_own_path(path)
        return _has_files(own) if str(path) in (*ROOT_TREES, "/var/log") else not is_missing(own)

    def _get_own_path(self, path: Path) -> Path:
        return self._root / re.sub(r"^/(var/(?=run(/|$)))?", "", str(path))  # /var/run is a link to /run.

    def _locate_unmapped(self, path: Path, access: Access) -> Path:
        own = self._get_own_path(path)
        if str(path) in self._record.machine_paths or _is_interface(path, access) or self.is_read_only(str(path)):
            return path
        if self._record.upgraded_at and (substitute := self._substitutes.resolve(path, "")) != path:
            return _require_inside(path, substitute, self._data_dir)
        if not access and _is_system_path(path) and (str(path) in SYSTEM_FOLDERS or not self._has_own(path)):
            return path
        for mapping in self._mappings if access else ():
            if Path(mapping.node_path).is_relative_to(path):
                remedy = f"mount {mapping.node_path} itself, or set readOnly"
                raise _build_error(path, f"contains the extraMounts entry {mapping.node_path}; {remedy}")
        may_be_data = access or str(path) not in SYSTEM_FOLDERS
        if self._record.upgraded_at and may_be_data and is_missing(own) and _has_files(path):
            raise _build_error(
                path,
                "has files of the machine, which may be data of this cluster from before Podium 0.8; "
                f"copy them to {own}, or create that directory to start without them",
            )
        _require_inside(path, own, self._root)
        self._create_standard_folders(path)
        return own

    def _create_standard_folders(self, path: Path) -> None:
        for folder in (*reversed(path.parents), path):
            if str(folder) in STANDARD_FOLDERS and is_missing(own := self._get_own_path(folder)):
                own.mkdir(exist_ok=True)
                own.chmod(STANDARD_FOLDERS[str(folder)])


def find_access(spec: Object, volume: str) -> Access:
    """A volume has one place for all containers of a pod, so that they share its files."""
    are_privileged = [
        bool((container.get("securityContext") or {}).get("privileged"))
        for key in ("initContainers", "containers", "ephemeralContainers")
        for container in spec.get(key) or ()
        if any(mount["name"] == volume and not mount.get("readOnly") for mount in container.get("volumeMounts") or ())
    ]
    return Access.READ if not are_privileged else Access.PRIVILEGED if all(are_privileged) else Access.WRITE


def _normalize(path: str) -> Path:
    return Path(os.path.normpath(f"/{path.lstrip('/')}"))


def _is_in(path: Path, trees: Sequence[str]) -> bool:
    return any(map(path.is_relative_to, trees))


def _is_system_path(path: Path) -> bool:
    """Whether the machine has the path among its system files. A symbolic link there may lead to a user's files."""
    if not _is_in(path, READABLE_TREES) or is_missing(path):
        return False
    return _is_in(Path(os.path.realpath(path)), [os.path.realpath(tree) for tree in READABLE_TREES])


def _is_interface(path: Path, access: Access) -> bool:
    """Only a privileged container can open the devices of ``/dev``, so other writers want it for their own files."""
    if str(path) in CDI_FOLDERS or (str(path) == "/dev" and access is not Access.WRITE):
        return True
    matches = MACHINE_INTERFACES.fullmatch
    return bool(matches(str(path)) and not is_missing(path) and matches(os.path.realpath(path)))


def _has_files(path: Path) -> bool:
    try:
        return any(path.iterdir()) if path.is_dir() else path.is_file() and path.stat().st_size > 0
    except PermissionError:
        return True


def _require_inside(path: Path | str, place: Path, boundary: Path) -> Path:
    """On kind, a symbolic link leads to another path of the node. Here the engine would follow it on the machine."""
    target = Path(os.path.realpath(place))
    if not (target.is_relative_to(os.path.realpath(boundary)) or target.is_block_device()):
        raise _build_error(path, f"is a symbolic link to {target} of the machine; name the link's target instead")
    return place


def _build_error(path: Path | str, problem: str) -> RuntimeFailure:
    return RuntimeFailure("FailedMount", f"the node's path {path} {problem}")
