"""A disk for one member: a small file system in a file, which can be frozen and filled.

Needs root and loop devices.
"""

import fcntl
import os
import subprocess
from pathlib import Path

BYTES = 32 << 20
BLOCK_BYTES = 1024
FIFREEZE = 0xC0045877
FITHAW = 0xC0045878


class LoopVolume:
    """An ext4 file system mounted at ``path``. While it is frozen, all writes block, as on a disk that does not
    respond."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._image = path.with_suffix(".img")
        self._frozen = False
        path.mkdir(parents=True, exist_ok=True)
        with self._image.open("wb") as file:
            file.truncate(BYTES)
        _run_command("mkfs.ext4", "-q", "-F", "-m", "0", str(self._image))
        _run_command("mount", "-o", "loop", str(self._image), str(path))

    def freeze(self) -> None:
        self._send_ioctl(FIFREEZE)
        self._frozen = True

    def thaw(self) -> None:
        if self._frozen:
            self._send_ioctl(FITHAW)
            self._frozen = False

    def fill(self) -> None:
        """Use up all free space."""
        size = BYTES
        with self._ballast_path.open("wb") as file:
            while size >= BLOCK_BYTES:
                try:
                    os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, size)
                except OSError:
                    size //= 2

    def make_room(self) -> None:
        self._ballast_path.unlink(missing_ok=True)

    def close(self) -> None:
        self.thaw()
        subprocess.run(["umount", "-l", str(self.path)], check=False, capture_output=True)
        self._image.unlink(missing_ok=True)

    @property
    def _ballast_path(self) -> Path:
        return self.path / "ballast"

    def _send_ioctl(self, request: int) -> None:
        handle = os.open(self.path, os.O_RDONLY)
        try:
            fcntl.ioctl(handle, request, 0)
        finally:
            os.close(handle)


def unavailable_reason(folder: Path) -> str:
    """Why this machine cannot have such disks; "" if it can."""
    if os.geteuid() != 0:
        return "not root: no file system can be mounted"
    try:
        volume = LoopVolume(folder / "probe")
    except (OSError, subprocess.CalledProcessError) as error:
        output = getattr(error, "stderr", b"") or str(error).encode()
        return f"no file system in a file: {output.decode(errors='replace').strip()}"
    volume.close()
    return ""


def _run_command(*command: str) -> None:
    subprocess.run(command, check=True, capture_output=True)
