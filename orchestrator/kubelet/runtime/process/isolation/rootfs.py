"""Builds the root directory of a container from the steps that ``view`` planned. Runs in a child of the shim.

The root is a new tmpfs, into which parts of the machine's file system are mounted. The machine's own root is then
detached, so that no path leads back to it.
"""

import errno
import os
import stat

from orchestrator.kubelet.runtime.process.isolation import syscalls
from orchestrator.kubelet.runtime.process.isolation.beneath import DIRECTORY, FILE, create_link_beneath, open_beneath
from orchestrator.kubelet.runtime.process.isolation.syscalls import MS_NODEV, MS_NOEXEC, MS_NOSUID, call_kernel

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

    Step = tuple[str, str, dict[str, Any]]
    """The name of a method of ``RootBuilder``, a path in the container, and the method's other arguments."""

TMPFS_SIZE = "64m"
"""The size of each tmpfs, which is also the size of ``/dev/shm`` in Kubernetes."""
MISSING_PATH_ERRORS = (FileNotFoundError, NotADirectoryError, PermissionError)


def mount_tmpfs(target: str, mode: int) -> None:
    syscalls.mount_filesystem("tmpfs", target, MS_NOSUID | MS_NODEV, f"mode={mode:o},size={TMPFS_SIZE}")


def enter_new_root(staging: str, steps: list[Step], user_namespace: int | None, read_only: Iterable[str] = ()) -> None:
    """Move this process into a new mount namespace whose root is built at the empty directory ``staging``.

    The mounts at the paths ``read_only`` are sealed last. A path that is no mount point is passed over.
    """
    call_kernel("unshare", syscalls.CLONE_NEWNS)
    os.umask(0o022)
    mount_tmpfs(staging, 0o755)
    # The staging directory lies below directories that are mounted into it, and must not be copied with them.
    syscalls.set_propagation(staging, syscalls.MS_UNBINDABLE)
    builder = RootBuilder(staging, user_namespace)
    for operation, target, arguments in steps:
        try:
            getattr(builder, operation)(target, **arguments)
        except OSError as error:
            raise OSError(f"{target} cannot be mounted: {error.strerror}") from error
    for target in read_only:
        try:
            builder.seal(target)
        except OSError as error:
            if not isinstance(error, MISSING_PATH_ERRORS) and error.errno not in (errno.EINVAL, errno.ELOOP):
                raise
    syscalls.set_propagation(staging, syscalls.MS_PRIVATE)
    os.chdir(staging)
    call_kernel("pivot_root", b".", b".")
    call_kernel("umount2", b".", syscalls.MNT_DETACH)
    os.chdir("/")


class RootBuilder:
    """The operations of a plan. Each takes a path in the container, and creates that path if it is missing."""

    def __init__(self, root: str, user_namespace: int | None) -> None:
        self._root = root
        self._user_namespace = user_namespace

    def bind(
        self, target: str, source: str, *, read_only: bool = False, map_ids: bool = False, optional: bool = False
    ) -> None:
        """Mount ``source``, a path without symbolic links. With ``map_ids`` its files keep their owners in the
        container's user namespace."""
        try:
            source_fd = open_beneath("/", source)
        except MISSING_PATH_ERRORS:
            if optional:
                return
            raise
        tree = syscalls.clone_tree(source_fd)
        if read_only:
            syscalls.set_mount_attributes(tree, syscalls.MOUNT_ATTR_RDONLY)
        if map_ids and self._user_namespace is not None:
            _map_owners(tree, self._user_namespace)
        target_fd = open_beneath(self._root, target, DIRECTORY if stat.S_ISDIR(os.fstat(tree).st_mode) else FILE)
        try:
            syscalls.attach_tree(tree, target_fd)
        except FileNotFoundError:  # The source has just been deleted, as happens in /tmp.
            if not optional:
                raise
        for descriptor in (source_fd, tree, target_fd):
            os.close(descriptor)

    def link(self, target: str, destination: str) -> None:
        create_link_beneath(self._root, target, destination)

    def hide(self, target: str) -> None:
        """Cover a path with an empty directory or file, if the container would see the path."""
        try:
            descriptor = open_beneath(self._root, target)
        except MISSING_PATH_ERRORS:
            return
        if stat.S_ISDIR(os.fstat(descriptor).st_mode):
            mount_tmpfs(f"/proc/self/fd/{descriptor}", 0o755)
        else:
            self.bind(target, "/dev/null")
        os.close(descriptor)

    def protect(self, target: str) -> None:
        """Make a path of the container read-only, if the path exists."""
        self.bind(target, self._root + target, read_only=True, optional=True)

    def seal(self, target: str) -> None:
        """Make the mount at ``target`` read-only, but not the mounts below it."""
        descriptor = open_beneath(self._root, target)
        syscalls.set_mount_attributes(descriptor, syscalls.MOUNT_ATTR_RDONLY, recursive=False)
        os.close(descriptor)

    def mount(self, target: str, kind: str, options: str = "") -> None:
        descriptor = open_beneath(self._root, target, DIRECTORY)
        flags = MS_NOSUID | (0 if kind == "tmpfs" else MS_NOEXEC) | (0 if kind == "devpts" else MS_NODEV)
        syscalls.mount_filesystem(kind, f"/proc/self/fd/{descriptor}", flags, options)
        os.close(descriptor)


def _map_owners(tree: int, user_namespace: int) -> None:
    try:
        syscalls.set_mount_attributes(tree, syscalls.MOUNT_ATTR_IDMAP, user_namespace=user_namespace)
    except OSError as error:
        # The file system has no ID-mapped mounts. The container then has the rights that the files give to everybody.
        if error.errno not in (errno.EINVAL, errno.EPERM):
            raise
