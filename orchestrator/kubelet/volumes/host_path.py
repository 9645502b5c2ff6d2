"""Creates and checks the paths of hostPath volumes.

The engine creates a path that the daemon may not create. If the engine cannot either, pods get a substitute in the data
directory. A substitute stays in use when the real path appears, so that no pod loses its files.
"""

import asyncio
import hashlib
import os
import stat
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Protocol, runtime_checkable

from orchestrator.client.recorder import NORMAL, WARNING, EventRecorder, InvolvedObject
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.sub_path import resolve_sub_path
from orchestrator.private_files import create_private_directory

HOST_PATH_TYPES: dict[str, tuple[str, Callable[[Path], bool]]] = {
    "DirectoryOrCreate": ("directory", Path.is_dir),
    "Directory": ("directory", Path.is_dir),
    "FileOrCreate": ("file", Path.is_file),
    "File": ("file", Path.is_file),
    "Socket": ("socket file", Path.is_socket),
    "CharDevice": ("character device", Path.is_char_device),
    "BlockDevice": ("block device", Path.is_block_device),
}
"""The name of each ``hostPath.type`` in messages, and its check."""
CREATED_TYPES = ("", "DirectoryOrCreate", "FileOrCreate")


@runtime_checkable
class PathCreator(Protocol):
    """A runtime whose engine may have more rights than the daemon."""

    @property
    def is_unprivileged(self) -> bool:
        """Whether the engine runs on this machine without root."""

    async def create_path(self, parent: Path, path: Path, mode: int, *, is_file: bool) -> bool:
        """Create ``path`` with access to ``parent`` alone. False if the engine may not. Raises ``RuntimeFailure``."""


class Substitutes:
    """The substitute of ``/mnt/data`` is ``mnt/data`` in ``folder``. A marker tells it from its parents. Blocking."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def resolve(self, path: Path, kind: str) -> Path:
        """The substitute that is in use for ``path``, or else ``path``."""
        if not self._folder.exists():
            return path
        substitute = self._locate(path)
        is_marked = any(
            self._locate_marker(entry).exists() and not is_missing(self._locate(entry))
            for entry in (path, *path.parents)
        )
        if is_missing(substitute):
            return substitute if is_marked and is_missing(path) else path
        return substitute if is_missing(path) or (is_marked and kind in CREATED_TYPES) else path

    def mark(self, path: Path) -> Path:
        """Record that ``path`` has a substitute, and return the place of the substitute."""
        marker, substitute = self._locate_marker(path), self._locate(path)
        if not marker.exists():
            create_private_directory(self._folder)
            marker.parent.mkdir(exist_ok=True)
            marker.touch()
        return substitute

    def _locate(self, path: Path) -> Path:
        return self._folder / os.path.abspath(path).lstrip("/")

    def _locate_marker(self, path: Path) -> Path:
        return self._folder / ".markers" / hashlib.sha256(os.fsencode(path)).hexdigest()


class HostPathProvider:
    """Provides the paths for the pods of one node."""

    def __init__(
        self,
        substitutes: Substitutes | None = None,
        engine: PathCreator | None = None,
        recorder: EventRecorder | None = None,
    ) -> None:
        self._substitutes = substitutes
        self._engine = engine
        self._recorder = recorder
        self._hidden_paths: dict[str, set[Path]] = {}
        """For each pod, the paths that the engine has created where the daemon cannot see them."""
        self._messages: dict[str, set[str]] = {}

    async def _resolve(self, path: Path, kind: str) -> Path:
        return await asyncio.to_thread(self._substitutes.resolve, path, kind) if self._substitutes else path

    async def prepare(self, pod: Pod, path: Path, kind: str) -> None:
        """Create or check the path as ``hostPath.type`` requires. Raises ``RuntimeFailure`` and ``OSError``."""
        if not kind:
            self._report_substitute(pod, path, await self._resolve(path, kind))
            return
        target = await self.provide(pod, path, kind)
        name, check = HOST_PATH_TYPES.get(kind, ("", None))
        if check and target not in self._hidden_paths.get(pod.uid, ()) and not await asyncio.to_thread(check, target):
            raise RuntimeFailure("FailedMount", f"hostPath type check failed: {path} is not a {name}")

    async def find_path(self, pod: Pod, path: Path, kind: str) -> Path:
        """What a new container mounts. Only then is a path without a type created, unless the runtime can do that."""
        if not kind and self._substitutes and (self._engine is None or self._engine.is_unprivileged):
            with suppress(OSError):  # The runtime reports the error.
                return await self.provide(pod, path, kind)
        return await self._resolve(path, kind)

    async def provide(self, pod: Pod, path: Path, kind: str) -> Path:
        """The path or its substitute, created if the type allows that. Raises ``RuntimeFailure`` and ``OSError``."""
        target, is_file = await self._resolve(path, kind), kind == "FileOrCreate"
        if kind in CREATED_TYPES:
            try:
                await self._create(pod, target, is_file=is_file)
                needs_substitute = target != path
            except PermissionError:
                if self._substitutes is None or not await asyncio.to_thread(is_missing, path):
                    raise
                needs_substitute = True
            if needs_substitute and self._substitutes is not None:
                target = await asyncio.to_thread(self._substitutes.mark, path)
                await self._create(pod, target.parent, is_file=False)
                await self._create(pod, target, is_file=is_file)
        self._report_substitute(pod, path, target)
        return target

    async def _create(self, pod: Pod, path: Path, *, is_file: bool) -> None:
        if path in self._hidden_paths.get(pod.uid, ()):
            return
        try:
            await asyncio.to_thread(_create_locally, path, is_file=is_file)
        except PermissionError:
            parent, real_path = await asyncio.to_thread(_find_visible_parent, path)
            mode = 0o644 if is_file else 0o755
            if self._engine is None or not await self._engine.create_path(parent, real_path, mode, is_file=is_file):
                raise
            if not await asyncio.to_thread(os.path.exists, path):
                self._hidden_paths.setdefault(pod.uid, set()).add(path)

    async def provide_sub_path(self, volume: Path, relative_path: str) -> Path:
        """Like ``resolve_sub_path``, also in a volume that only the engine may change."""
        try:
            return await asyncio.to_thread(resolve_sub_path, volume, relative_path)
        except RuntimeFailure as failure:
            is_denied = isinstance(failure.__cause__, PermissionError)
            if not (self._engine and is_denied and await asyncio.to_thread(is_missing, volume / relative_path)):
                raise
        mode = stat.S_IMODE((await asyncio.to_thread(volume.stat)).st_mode)
        await self._engine.create_path(volume, volume / relative_path, mode, is_file=False)
        return await asyncio.to_thread(resolve_sub_path, volume, relative_path)

    def _report_substitute(self, pod: Pod, path: Path, target: Path) -> None:
        if target == path or self._recorder is None:
            return
        if is_missing(path):
            severity, reason = NORMAL, "HostPathSubstituted"
            message = f"This user may not create the hostPath {path}, so the pod uses {target}"
        else:
            severity, reason = WARNING, "HostPathIgnored"
            message = (
                f"The hostPath {path} exists now, but the pod still uses {target}. "
                f"To use {path}, delete the pods of the volume, move the files there, and remove {target}"
            )
        if message not in (reported := self._messages.setdefault(pod.uid, set())):
            reported.add(message)
            about = InvolvedObject("v1", "Pod", pod.metadata.namespace, pod.metadata.name, pod.uid)
            self._recorder.event(about, severity, reason, message)

    def forget_pod(self, pod_uid: str) -> None:
        self._hidden_paths.pop(pod_uid, None)
        self._messages.pop(pod_uid, None)


def is_missing(path: Path) -> bool:
    """False if this user cannot tell."""
    try:
        path.lstat()
    except OSError as error:
        return isinstance(error, FileNotFoundError)
    return False


def _create_locally(path: Path, *, is_file: bool) -> None:
    if os.path.exists(path):
        return
    if is_file:
        path.touch()
    else:
        path.mkdir(parents=True, exist_ok=True)


def _find_visible_parent(path: Path) -> tuple[Path, Path]:
    """The nearest existing parent and the path itself, both without symbolic links."""
    real_path = Path(os.path.realpath(path))
    return next(filter(os.path.exists, real_path.parents)), real_path
