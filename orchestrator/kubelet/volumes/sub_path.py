"""Locates the ``subPath`` of a volume and creates it if it is missing. Blocking."""

from __future__ import annotations

import os
import stat
from pathlib import Path

from orchestrator.kubelet.runtime.errors import RuntimeFailure


def resolve_sub_path(volume: Path, relative_path: str) -> Path:
    """The real path of ``relative_path`` in ``volume``. Missing directories get the mode of the volume's own.

    Raises ``RuntimeFailure`` for a path that leads out of the volume, directly or by a symbolic link.
    """
    if relative_path.startswith("/") or ".." in Path(relative_path).parts:
        raise _config_error(f"expected a relative subPath without '..', found {relative_path!r}")
    root = volume.resolve()
    target = (root / relative_path).resolve()
    if not target.is_relative_to(root):
        raise _config_error(f"subPath {relative_path!r} leads out of the volume")
    try:
        if not target.exists():
            _create_directories(root, target.relative_to(root).parts)
    except OSError as failure:
        raise _config_error(f"subPath {relative_path!r} could not be created: {failure.strerror}") from failure
    return target


def _create_directories(root: Path, names: tuple[str, ...]) -> None:
    """Create nested directories, each relative to its parent's descriptor, so that no symbolic link can redirect
    them."""
    mode = stat.S_IMODE(root.stat().st_mode)
    folder = os.open(root, os.O_RDONLY | os.O_DIRECTORY)
    try:
        for name in names:
            created = _try_mkdir(folder, name)
            inner = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=folder)
            os.close(folder)
            folder = inner
            if created:
                os.fchmod(folder, mode)
    finally:
        os.close(folder)


def _try_mkdir(folder: int, name: str) -> bool:
    try:
        os.mkdir(name, dir_fd=folder)
    except FileExistsError:
        return False
    return True


def _config_error(message: str) -> RuntimeFailure:
    return RuntimeFailure("CreateContainerConfigError", message)
