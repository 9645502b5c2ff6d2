"""Plans which files a container sees: as mounts for ``rootfs``, or as rules for ``landlock``. Blocking."""

import os
import pwd
import stat
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.kubelet.runtime.process.isolation.namespaces import SHARED_MEMORY_FOLDER
from orchestrator.kubelet.runtime.process.isolation.rootfs import TMPFS_SIZE
from orchestrator.kubelet.runtime.runtime import Mount

Step = tuple[str, str, dict[str, Any]]
"""An operation of ``rootfs.RootBuilder``, a path in the container, and the operation's other arguments."""

ROOT = Path("/")
SYSTEM_FOLDERS = ("bin", "etc", "gnu", "lib", "lib32", "lib64", "libx32", "nix", "opt", "sbin", "snap", "sys", "usr")
"""The directories in ``/`` that a strictly confined container sees."""
REPLACED_FOLDERS = ("dev", "proc", "run")
"""The directories in ``/`` that every container has for itself. ``/run`` has the sockets of systemd and Docker."""
TEMPORARY_FOLDERS = ("/tmp", "/var/tmp")
DEVICES = ("/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/tty")
DEVICE_LINKS = {
    "/dev/fd": "/proc/self/fd",
    "/dev/stdin": "/proc/self/fd/0",
    "/dev/stdout": "/proc/self/fd/1",
    "/dev/stderr": "/proc/self/fd/2",
    "/dev/ptmx": "pts/ptmx",
}
TERMINATION_LOG = "/dev/termination-log"
READ_ONLY_PROC = ("/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger")
HIDDEN_PROC = ("/proc/acpi", "/proc/kcore", "/proc/keys", "/proc/scsi", "/proc/timer_list")
RESOLV_CONF = Path("/etc/resolv.conf")
VAR_RUN = Path("/var/run")
FIRST_REGULAR_USER = 1000


class ContainerView(msgspec.Struct, frozen=True, kw_only=True):
    """What a container may see. ``folder`` is the container's directory, and ``root`` is its ``PODIUM_ROOT``."""

    folder: Path
    root: Path
    strict: bool
    privileged: bool
    host_pid: bool
    host_ipc: bool
    hidden: frozenset[Path]
    """The paths of the machine that the container must not see, without symbolic links."""
    program_files: frozenset[Path]
    volumes: tuple[Mount, ...]
    """The volumes, outermost first. Their sources have no symbolic links."""
    devices: tuple[str, ...]
    etc_files: dict[str, Path]
    """The pod's own files that replace files in ``/etc``, by name."""
    closed: frozenset[Path] = frozenset()
    """The paths of the machine whose modes would keep the container's mapped IDs from its ``program_files``."""
    read_only_root: bool = False
    message_path: str = TERMINATION_LOG
    """The file for the termination message, which stays writable with ``read_only_root``."""

    @property
    def protects_machine(self) -> bool:
        """Whether the machine's files are read-only."""
        return self.strict or self.read_only_root

    def list_machine_folders(self) -> list[Path]:
        """The entries of the machine's ``/`` that the container sees."""
        names = SYSTEM_FOLDERS if self.strict else sorted(set(os.listdir(ROOT)) - set(REPLACED_FOLDERS))
        return [ROOT / name for name in names if os.path.lexists(ROOT / name)]

    def list_extra_program_files(self) -> list[Path]:
        """The program's files that ``list_machine_folders`` does not cover, under their given and their real paths."""
        folders = self.list_machine_folders()
        extra_files: list[Path] = []
        for path in sorted(self.program_files | {path.resolve() for path in self.program_files}):
            is_visible = _is_below_any(path, folders) and not _is_below_any(path, self.hidden | self.closed)
            if not is_visible and not _is_below_any(path, (*extra_files, Path("/proc"), *map(Path, DEVICE_LINKS))):
                extra_files.append(path)
        return extra_files


def list_home_folders() -> set[Path]:
    """The home directories of root, of regular users and of the daemon, without symbolic links."""
    homes = [user.pw_dir for user in pwd.getpwall() if user.pw_uid == 0 or user.pw_uid >= FIRST_REGULAR_USER]
    real_homes = {Path(os.path.realpath(home)) for home in ("/home", os.path.expanduser("~"), *homes)}
    # Service accounts may have a system directory as their home.
    return real_homes - {ROOT, *(path for name in SYSTEM_FOLDERS for path in (ROOT / name, (ROOT / name).resolve()))}


def list_private_files(folder: Path) -> Iterator[Path]:
    """The files and directories below ``folder`` that not every user may read."""
    with suppress(OSError), os.scandir(folder) as entries:
        for entry in entries:
            if not entry.stat(follow_symlinks=False).st_mode & stat.S_IROTH:
                yield Path(entry.path)
            elif entry.is_dir(follow_symlinks=False):
                yield from list_private_files(Path(entry.path))


def list_closed_paths(view: ContainerView) -> Iterator[Path]:
    """For each program file in the system directories that not every user may read, the first obstacle on its path."""
    folders = view.list_machine_folders()
    for file in {path.resolve() for path in view.program_files}:
        needs = [*((folder, stat.S_IXOTH) for folder in reversed(file.parents)), (file, stat.S_IROTH)]
        if _is_below_any(file, folders) and not _is_below_any(file, view.hidden):
            yield from islice((path for path, bit in needs if not path.stat().st_mode & bit), 1)


def plan_mounts(view: ContainerView) -> list[Step]:
    """The steps that build the root directory of a container, with its volumes below ``PODIUM_ROOT``."""
    steps = [*_plan_machine_folders(view), *_plan_proc(view), *_plan_dev(view)]
    if view.strict:
        steps += [plan_bind(view.folder / "tmp", target) for target in TEMPORARY_FOLDERS]
        steps += _plan_run(view)
    steps += [("hide", str(path), {}) for path in sorted(view.hidden | view.closed)]
    for path in view.list_extra_program_files():
        source = path.resolve()
        steps.append(plan_bind(source, path, read_only=view.protects_machine, map_ids=True, optional=True))
        covered = (hidden for hidden in sorted(view.hidden) if hidden.is_relative_to(source))
        steps += [("hide", str(path / hidden.relative_to(source)), {}) for hidden in covered]
    steps.append(plan_bind(view.folder / "root", view.root, map_ids=True))
    if view.read_only_root:
        message_file = f"{view.folder}/root{view.message_path}"
        steps.append(plan_bind(message_file, f"{view.root}{view.message_path}", map_ids=True, optional=True))
    for volume in view.volumes:
        steps.append(plan_bind(volume.source, f"{view.root}{volume.target}", read_only=volume.read_only, map_ids=True))
    return steps


def list_own_folders(view: ContainerView) -> list[Path]:
    """The mounts that belong to the container's root file system, and that are writable while it is built."""
    return [ROOT, view.root, *sorted(view.hidden | view.closed), *map(Path, ("/run", *TEMPORARY_FOLDERS))]


def _plan_machine_folders(view: ContainerView) -> Iterator[Step]:
    for folder in view.list_machine_folders():
        if folder.name == "etc" and (view.strict or view.etc_files):
            yield from _plan_etc(view)
        else:
            yield _mirror_entry(
                folder, read_only=not view.privileged if folder.name == "sys" else view.protects_machine
            )
    if not RESOLV_CONF.resolve().is_relative_to("/etc") and not (view.strict or view.etc_files):
        yield plan_bind(_find_resolver_source(), _find_resolver_source(), read_only=True, optional=True)


def _plan_run(view: ContainerView) -> Iterator[Step]:
    """Servers keep their sockets and PID files in ``/run``, which must stay writable in a sealed root directory."""
    yield "mount", "/run", {"kind": "tmpfs", "options": f"mode=1777,size={TMPFS_SIZE}"}
    is_volume = any(Path(volume.target) == VAR_RUN for volume in view.volumes)
    if not is_volume and not any(path == VAR_RUN.parent or path.is_relative_to(VAR_RUN) for path in view.program_files):
        yield "link", str(VAR_RUN), {"destination": "/run"}


def _plan_etc(view: ContainerView) -> Iterator[Step]:
    """Mount the entries of ``/etc`` one by one into a directory of the container.

    A mount over the machine's own ``/etc/resolv.conf`` would vanish as soon as the machine replaces that file.
    """
    replacements = {RESOLV_CONF.name: RESOLV_CONF.resolve(), **view.etc_files}
    for entry in sorted(RESOLV_CONF.parent.iterdir()):
        if entry.name not in replacements:
            yield _mirror_entry(entry, read_only=view.protects_machine)
    for name, source in replacements.items():
        yield plan_bind(source, f"/etc/{name}", read_only=view.protects_machine, optional=True)


def _find_resolver_source() -> Path:
    """The directory in which a resolver daemon replaces ``resolv.conf``, or the file if it is directly in ``/run``."""
    file = RESOLV_CONF.resolve()
    return file.parent if len(file.parts) > 3 else file


def _plan_proc(view: ContainerView) -> Iterator[Step]:
    yield plan_bind("/proc", "/proc") if view.host_pid else ("mount", "/proc", {"kind": "proc"})
    if not view.privileged:
        yield from (("protect", path, {}) for path in READ_ONLY_PROC)
        yield from (("hide", path, {}) for path in HIDDEN_PROC)


def _plan_dev(view: ContainerView) -> Iterator[Step]:
    if view.privileged:
        yield plan_bind("/dev", "/dev")
    else:
        yield from (plan_bind(os.path.realpath(device), device, optional=True) for device in (*DEVICES, *view.devices))
        yield from (("link", path, {"destination": destination}) for path, destination in DEVICE_LINKS.items())
        yield "link", TERMINATION_LOG, {"destination": f"{view.root}{TERMINATION_LOG}"}
        yield "mount", "/dev/pts", {"kind": "devpts", "options": "newinstance,ptmxmode=0666,mode=0620"}
    shared_memory = Path("/dev/shm").resolve() if view.host_ipc else view.folder.parent / SHARED_MEMORY_FOLDER
    yield plan_bind(shared_memory, "/dev/shm")


def _mirror_entry(path: Path, *, read_only: bool) -> Step:
    if os.path.islink(path):
        return "link", str(path), {"destination": os.readlink(path)}
    return plan_bind(path, path, read_only=read_only, optional=True)


def plan_bind(source: Path | str, target: Path | str, **options: bool) -> Step:
    return "bind", str(target), {"source": str(source), **options}


def plan_landlock_rules(view: ContainerView) -> list[tuple[str, bool]]:
    """The paths that a container may use, each with whether it is writable."""
    machine_paths = [*view.list_machine_folders(), *view.list_extra_program_files(), Path("/proc")]
    real_paths = sorted({path.resolve() for path in machine_paths} - view.hidden)
    paths = [path for real_path in real_paths for path in _exclude(real_path, view.hidden)]
    return [
        *((str(path), not view.protects_machine) for path in paths),
        *((str(path), True) for path in (() if view.strict else _exclude(Path("/dev"), view.hidden))),
        *((str(view.folder / name), not view.read_only_root) for name in ("root", "tmp")),
        (str(_find_resolver_source()), False),
        (f"{view.folder}/root{view.message_path}", True),
        *((os.path.realpath(path), True) for path in (*DEVICES, *view.devices)),
        *((volume.source, not volume.read_only) for volume in view.volumes),
    ]


def _exclude(path: Path, hidden: Collection[Path]) -> Iterator[Path]:
    """Cover ``path`` without the hidden paths below it. Landlock has no rules that deny, so it needs their siblings."""
    if path in hidden or os.path.islink(path):
        return
    if not any(hidden_path.is_relative_to(path) for hidden_path in hidden):
        yield path
    elif os.path.isdir(path) and os.access(path, os.R_OK):
        for entry in path.iterdir():
            yield from _exclude(entry, hidden)


def _is_below_any(path: Path, folders: Iterable[Path]) -> bool:
    return any(path.is_relative_to(folder) for folder in folders)
