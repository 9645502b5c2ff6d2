"""Opens paths without following symbolic links. Blocking; runs in the daemon and in the shim.

A pod can put links into its volumes. Whoever followed such a link outside of the pod would reach the machine's files
on the pod's behalf.
"""

import errno
import os
import stat

FILE, DIRECTORY = "file", "directory"


def open_beneath(base: str, path: str, create: str = "") -> int:
    """Return an ``O_PATH`` descriptor of ``path`` below the trusted directory ``base``.

    With ``create``, which is ``FILE`` or ``DIRECTORY``, a missing path is created with its parents. Raises ``OSError``
    if a component of ``path`` is a symbolic link.
    """
    names = [name for name in os.path.normpath("/" + path).split("/") if name]
    descriptor = os.open(base, os.O_PATH)
    try:
        for position, name in enumerate(names, 1):
            if create:
                _create_entry(descriptor, name, create if position == len(names) else DIRECTORY)
            parent, descriptor = descriptor, os.open(name, os.O_PATH | os.O_NOFOLLOW, dir_fd=descriptor)
            os.close(parent)
            if stat.S_ISLNK(os.fstat(descriptor).st_mode):
                raise OSError(errno.ELOOP, f"a symbolic link is in the way of {path}")
    except OSError:
        os.close(descriptor)
        raise
    return descriptor


def _create_entry(parent: int, name: str, kind: str) -> None:
    try:
        if kind == DIRECTORY:
            os.mkdir(name, 0o755, dir_fd=parent)
        else:
            os.mknod(name, stat.S_IFREG | 0o644, dir_fd=parent)
    except FileExistsError:
        return


def create_link_beneath(base: str, path: str, destination: str) -> None:
    """Create a symbolic link at ``path`` below ``base``, unless the path exists."""
    parent = open_beneath(base, os.path.dirname(path), DIRECTORY)
    try:
        os.symlink(destination, os.path.basename(path), dir_fd=parent)
    except FileExistsError:
        return
    finally:
        os.close(parent)


def read_file_beneath(base: str, path: str, max_bytes: int) -> bytes:
    """Read the beginning of a regular file. Any other file, such as a pipe that would block, counts as empty."""
    descriptor = open_beneath(base, path)
    try:
        if not stat.S_ISREG(os.fstat(descriptor).st_mode):
            return b""
        with open(f"/proc/self/fd/{descriptor}", "rb") as file:
            return file.read(max_bytes)
    finally:
        os.close(descriptor)
