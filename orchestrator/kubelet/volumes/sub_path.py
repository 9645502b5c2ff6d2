"""Locates the ``subPath`` of a volume and creates it if it is missing. Blocking."""

from __future__ import annotations

import os
import stat
from pathlib import Path

from orchestrator.kubelet.runtime.errors import RuntimeFailure


def sub_path(volume: Path, below: str) -> Path:
    """The real path of ``below`` in ``volume``. Missing directories get the mode of the volume's own.

    Raises ``RuntimeFailure`` for a path that leads out of the volume, directly or by a symbolic link.
    """
    if below.startswith("/") or ".." in Path(below).parts:
        raise _refused(f"expected a relative subPath without '..', found {below!r}")
    root = volume.resolve()
    target = (root / below).resolve()
    if not target.is_relative_to(root):
        raise _refused(f"subPath {below!r} leads out of the volume")
    try:
        if not target.exists():
            _create(root, target.relative_to(root).parts)
    except OSError as failure:
        raise _refused(f"subPath {below!r} could not be created: {failure.strerror}") from failure
    return target


def _create(root: Path, names: tuple[str, ...]) -> None:
    """Create nested directories, each relative to its parent's descriptor, so that no symbolic link can redirect
    them."""
    mode = stat.S_IMODE(root.stat().st_mode)
    folder = os.open(root, os.O_RDONLY | os.O_DIRECTORY)
    try:
        for name in names:
            made = _make(folder, name)
            inner = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=folder)
            os.close(folder)
            folder = inner
            if made:
                os.fchmod(folder, mode)
    finally:
        os.close(folder)


def _make(folder: int, name: str) -> bool:
    try:
        os.mkdir(name, dir_fd=folder)
    except FileExistsError:
        return False
    return True


def _refused(message: str) -> RuntimeFailure:
    return RuntimeFailure("CreateContainerConfigError", message)
