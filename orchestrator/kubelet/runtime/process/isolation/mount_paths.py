"""Plans the mounts that put a container's volumes at their ``mountPath``. Blocking.

A container sees directories of the machine, in which no mount point may be created. If such a directory lacks the
mount point, the container gets a *mirror* in its place: a directory of its own, into which each entry of the machine's
directory is mounted. An overlay would also keep the container's writes to the subdirectories from the machine.

The plan uses only operations that the shims of the previous release know, because those shims still restart containers.
"""

import errno
import os
import stat
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path

from orchestrator.kubelet.runtime.process.isolation.beneath import open_beneath
from orchestrator.kubelet.runtime.process.isolation.view import ROOT, TEMPORARY_FOLDERS, ContainerView, Step, plan_bind
from orchestrator.kubelet.runtime.runtime import Mount

MAX_MIRRORED_ENTRIES = 5000
"""Each entry costs a mount at the start of the container."""
MAX_LINKS = 40
"""The most symbolic links in one path, as in the kernel."""
SYSTEM_PATHS = ("/bin/sh", "/etc", "/lib", "/lib64", "/usr/bin", "/usr/lib")
"""The paths of the machine that every program needs."""
KERNEL_FOLDERS = (Path("/proc"), Path("/dev/pts"))


class _NotMountable(Exception):
    """A volume cannot be at its ``mountPath``. The message is the reason."""


class MountPathPlanner:
    """Adds volumes to the ``steps`` that build the rest of a container's root directory.

    No volume may hide ``program_paths``. ``named_paths`` are the paths in the container's arguments and environment.
    """

    def __init__(
        self, view: ContainerView, steps: Sequence[Step], *, program_paths: set[Path], named_paths: set[Path]
    ) -> None:
        self.warnings: list[str] = []
        self.misplaced: dict[Mount, str] = {}
        """The volumes that are only below ``PODIUM_ROOT``, each with the reason."""
        self._view = view
        self._steps = list(steps)
        self._first_volume = len(steps)
        self._positions = {Path(step[1]): position for position, step in enumerate(steps) if _covers_target(step)}
        """For each path of the container, the position of the last step that puts something there."""
        self._mirrors: dict[int, dict[Path, set[str]]] = {}
        """For the position of a step, the mirrors within its mount, each with the names of its entries."""
        self._program_paths = {
            variant
            for path in (*program_paths, *filter(os.path.exists, map(Path, SYSTEM_PATHS)))
            for variant in (path.parent.resolve() / path.name, path.resolve())
        }
        self._named_paths = named_paths | self._program_paths

    def plan(self, volumes: Sequence[Mount]) -> list[Step]:
        """Create the directories of the mirrors, and return all steps."""
        # Links decide which volume is the outer volume: /var/run/app contains /run/app/cache.
        for volume in sorted(volumes, key=lambda volume: os.path.realpath(volume.target).count("/")):
            try:
                self._add_volume(volume)
            except _NotMountable as reason:
                self.misplaced[volume] = str(reason)
        steps, seals = [], list[Step]()
        for position, step in enumerate(self._steps):
            steps.append(step)
            for folder, names in sorted(self._mirrors.get(position, {}).items()):
                steps += _create_mirror(step, folder, names, self._view.folder / "mirrors" / str(len(steps)))
                if step[2].get("read_only") and self._find_position(folder) == position:
                    seals.append(("seal", str(folder), {}))
        return steps + seals

    def is_in_volume(self, path: Path) -> bool:
        """Whether a volume provides this path of the container. Call it after ``plan``."""
        return self._find_position(path) >= self._first_volume

    def _add_volume(self, volume: Mount) -> None:
        target = self._resolve_links(Path(volume.target))
        self._check_target(volume, target)
        position = self._find_position(target)
        if self._find_machine_path(target) is not None:
            self._provide_mount_point(position, target, is_directory=os.path.isdir(volume.source))
        elif position >= self._first_volume:
            outer = self._steps[position]
            if outer[2]["read_only"] and not _exists_in_volume(_locate_source(outer, target)):
                raise _NotMountable(f"the volume at {outer[1]} is read-only")
        self._positions[target] = len(self._steps)
        self._steps.append(plan_bind(volume.source, target, read_only=volume.read_only, map_ids=True))

    def _check_target(self, volume: Mount, target: Path) -> None:
        for folder in (self._view.root, *KERNEL_FOLDERS):
            if folder.is_relative_to(target) or target.is_relative_to(folder):
                raise _NotMountable(f"the container needs its own {folder}")
        if Path(volume.source) == target:
            return
        for path in sorted(path for path in self._program_paths if path.is_relative_to(target)):
            if not (os.path.isfile(path) and _exists_in_volume(volume.source / path.relative_to(target))):
                raise _NotMountable(f"the mount would hide {path}, which the program needs")

    def _find_position(self, path: Path) -> int:
        """The position of the step that provides a path of the container; -1 for the root directory's own tmpfs."""
        return max(self._positions.get(ancestor, -1) for ancestor in (path, *path.parents))

    def _find_machine_path(self, path: Path) -> Path | None:
        """Where the machine has a path of the container. None in volumes and in the pod's own directories."""
        position = self._find_position(path)
        if not 0 <= position < self._first_volume or (step := self._steps[position])[0] != "bind":
            return None
        return None if Path(step[2]["source"]).is_relative_to(self._view.folder.parent) else _locate_source(step, path)

    def _resolve_links(self, path: Path) -> Path:
        """Follow the links of the machine, such as ``/var/run``, as the container does, but no link in a volume."""
        resolved, names, links = ROOT, list(reversed(path.parts)), 0
        while names:
            candidate = Path(os.path.normpath(resolved / names.pop()))
            if destination := self._read_link(candidate):
                names += reversed(Path(destination).parts)
                links += 1
            else:
                resolved = candidate
            if links > MAX_LINKS:
                raise _NotMountable(f"{candidate} is a loop of symbolic links")
        return resolved

    def _read_link(self, path: Path) -> str:
        position = self._find_position(path)
        if position >= 0 and self._steps[position][0] == "link":
            return str(self._steps[position][2]["destination"])
        source = self._find_machine_path(path)
        return os.readlink(source) if source is not None and os.path.islink(source) else ""

    def _provide_mount_point(self, position: int, target: Path, *, is_directory: bool) -> None:
        """Unless the machine has a suitable mount point, plan a mirror of the nearest directory that it has."""
        step = self._steps[position]
        source = _locate_source(step, target)
        if os.path.exists(source) and os.path.isdir(source) == is_directory:
            return
        for folder in target.parents:
            if folder.is_relative_to(step[1]) and os.path.isdir(_locate_source(step, folder)):
                mirrors = self._mirrors.setdefault(position, {})
                if folder not in mirrors:
                    mirrors[folder] = self._list_entries(_locate_source(step, folder))
                mirrors[folder].discard(target.relative_to(folder).parts[0])
                return
        raise _NotMountable(f"the machine's {step[1]} is in the way")

    def _list_entries(self, folder: Path) -> set[str]:
        if not os.access(folder, os.X_OK):
            return set()  # The container could not use the entries either.
        try:
            with os.scandir(folder) as entries:
                names = {entry.name for entry in islice(entries, MAX_MIRRORED_ENTRIES + 1)}
        except OSError as error:
            raise _NotMountable(f"the machine's {folder} cannot be listed: {error.strerror}") from error
        if len(names) <= MAX_MIRRORED_ENTRIES:
            return names
        problem = f"the machine's {folder} has more than {MAX_MIRRORED_ENTRIES} entries"
        if str(folder) not in TEMPORARY_FOLDERS:
            raise _NotMountable(problem)
        self.warnings.append(f"{folder} has only volumes and what the command or environment names, because {problem}")
        return {path.relative_to(folder).parts[0] for path in self._named_paths if folder in path.parents}


def _covers_target(step: Step) -> bool:
    operation, target, arguments = step
    if operation in ("bind", "hide"):
        return os.path.lexists(arguments.get("source", target))
    return operation in ("link", "mount")


def _locate_source(bind_step: Step, path: Path) -> Path:
    return Path(bind_step[2]["source"]) / path.relative_to(bind_step[1])


def _exists_in_volume(path: Path) -> bool:
    """A path through a link counts as existing, because every file of a ConfigMap is behind a link."""
    try:
        os.close(open_beneath("/", str(path)))
    except OSError as error:
        return error.errno == errno.ELOOP
    return True


def _create_mirror(bind_step: Step, folder: Path, names: Collection[str], mirror: Path) -> Iterator[Step]:
    """Create the directory ``mirror``, and yield the steps that put it at ``folder`` within ``bind_step``'s mount."""
    source = _locate_source(bind_step, folder)
    status = source.stat()
    mirror.mkdir(parents=True, exist_ok=True)
    with suppress(OSError):  # An ordinary user's containers run as that user.
        os.chown(mirror, status.st_uid, status.st_gid)
    mirror.chmod(stat.S_IMODE(status.st_mode) | stat.S_IRWXU)
    yield plan_bind(mirror, folder)
    for name in sorted(names):
        with suppress(OSError):  # The entry is gone, or its file system does not respond.
            if stat.S_ISLNK(os.lstat(source / name).st_mode):
                yield "link", str(folder / name), {"destination": os.readlink(source / name)}
            else:
                yield "bind", str(folder / name), bind_step[2] | {"source": str(source / name), "optional": True}
