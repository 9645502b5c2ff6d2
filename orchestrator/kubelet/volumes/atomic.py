"""Replaces all files of a directory atomically, as the AtomicWriter of Kubernetes does. Blocking.

``<directory>/<file>`` is a link into ``..data``, which is a link to the current generation of files. An update writes a
new generation beside the old one and then replaces ``..data`` with one rename.
"""

import asyncio
import hashlib
import os
import shutil
import stat
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from orchestrator.kubelet.volumes.ownership import OwnerSetter, apply_fs_group, set_file_owner

DATA_LINK = "..data"
GENERATION_PREFIX = "..gen-"


class PayloadFile(msgspec.Struct, frozen=True):
    """One file of a volume. ``user`` owns the file; None: the daemon's own user does."""

    content: bytes
    mode: int
    user: int | None = None
    is_placeholder: bool = False
    """Whether an existing file keeps its content."""


Payload = dict[str, PayloadFile]
"""Files by path, relative to the directory."""


def write_atomically(directory: Path, payload: Payload, group: int | None = None) -> bool:
    """Make ``directory`` contain exactly ``payload``. False if nothing had to change.

    ``group`` may read the files in addition to whom their modes allow."""
    current = directory / DATA_LINK
    existing = _read_generation(current) if current.is_symlink() else {}
    payload = {
        path: msgspec.structs.replace(file, content=existing[path])
        if file.is_placeholder and path in existing
        else file
        for path, file in payload.items()
    }
    if current.is_symlink() and existing == {path: file.content for path, file in payload.items()}:
        return False
    generation = stage_generation(directory, payload)
    for path, file in payload.items():
        if file.user is not None:
            set_file_owner(directory / generation / path, file.user)
    if group is not None:
        apply_fs_group(directory, group, read_only=True)
    publish_generation(directory, generation, payload)
    return True


def stage_generation(directory: Path, payload: Payload) -> str:
    """Write the next generation, which programs do not see yet, and return its name."""
    directory.mkdir(parents=True, exist_ok=True)
    current = directory / DATA_LINK
    generation = _generation_after(os.readlink(current) if current.is_symlink() else "")
    _write_files(directory / generation, payload)
    return generation


def publish_generation(directory: Path, generation: str, payload: Payload) -> None:
    current = directory / DATA_LINK
    before = os.readlink(current) if current.is_symlink() else ""
    link = directory / "..data_tmp"
    link.unlink(missing_ok=True)
    link.symlink_to(generation)
    link.rename(current)
    _link_names(directory, {path.split("/", 1)[0] for path in payload})
    if before:
        shutil.rmtree(directory / before, ignore_errors=True)


def preserve_generation_path(path: Path, name: str) -> Path:
    """Return a path with the present content of ``path`` that updates of its volume do not delete.

    A path outside of a generation is returned unchanged. ``name`` identifies the copy, which replaces an earlier copy.
    """
    generation = next((parent for parent in path.parents if parent.name.startswith(GENERATION_PREFIX)), None)
    if generation is None:
        return path
    copy = generation.with_name(f"..kept-{name}") / path.name
    shutil.rmtree(copy.parent, ignore_errors=True)
    copy.parent.mkdir()
    if path.is_dir():
        shutil.copytree(path, copy, symlinks=True, copy_function=os.link)
    else:
        os.link(path, copy, follow_symlinks=False)
    return copy


def _generation_after(before: str) -> str:
    number = int(before.removeprefix(GENERATION_PREFIX)) + 1 if before.startswith(GENERATION_PREFIX) else 1
    return f"{GENERATION_PREFIX}{number}"


def _read_generation(link: Path) -> dict[str, bytes]:
    root = link.resolve()
    files = (path for path in root.rglob("*") if path.is_file())
    return {str(path.relative_to(root)): path.read_bytes() if os.access(path, os.R_OK) else b"" for path in files}


def _write_files(folder: Path, payload: Payload) -> None:
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(mode=0o755)
    for path, file in payload.items():
        target = folder / path
        target.parent.mkdir(parents=True, exist_ok=True)
        target.touch(mode=0o600)
        target.write_bytes(file.content)
        target.chmod(file.mode)


def _link_names(directory: Path, names: set[str]) -> None:
    for entry in list(directory.iterdir()):
        if entry.is_symlink() and not entry.name.startswith("..") and entry.name not in names:
            entry.unlink()
    for name in sorted(names):
        link = directory / name
        if not os.path.lexists(link):  # The place of a nested mount may have the name.
            link.symlink_to(f"{DATA_LINK}/{name}")


def depends_on_owners(payload: Payload, group: int | None) -> bool:
    return group is not None or any(file.user is not None or not file.mode & stat.S_IROTH for file in payload.values())


@dataclass
class _VolumeState:
    digest: bytes = b""
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)


class EngineOwnedFiles:
    """Writes the files for a daemon without root, whose engine sets their owners.

    The directories stay the daemon's, so the daemon can replace and delete files that it may no longer read.
    """

    def __init__(self) -> None:
        self._volumes: dict[str, dict[Path, _VolumeState]] = {}

    async def write(self, engine: OwnerSetter, pod_uid: str, folder: Path, payload: Payload, group: int | None) -> None:
        """Like ``write_atomically``. Programs see new files only after these have their owners."""
        state = self._volumes.setdefault(pod_uid, {}).setdefault(folder, _VolumeState())
        digest = hashlib.sha256(msgspec.msgpack.encode(payload)).digest()
        async with state.lock:
            is_current = state.digest == digest or any(file.is_placeholder for file in payload.values())
            if is_current and await asyncio.to_thread((folder / DATA_LINK).exists):
                return
            generation = await asyncio.to_thread(stage_generation, folder, payload)
            owners = {f"{generation}/{path}": file.user or 0 for path, file in payload.items()}
            await engine.set_owners(folder, owners, group, read_only=True)
            await asyncio.to_thread(publish_generation, folder, generation, payload)
            state.digest = digest

    def forget_pod(self, pod_uid: str) -> None:
        self._volumes.pop(pod_uid, None)
