"""The namespaces of a pod and of its containers. Runs in the shim.

The containers of a pod share a PID and an IPC namespace. Each container has a mount namespace and, if its IDs are
mapped, a user namespace. The shim holds descriptors of these two, so that the container's program and every exec enter
the same namespaces in the same way.
"""

import fcntl
import os

from orchestrator.kubelet.runtime.process.isolation import syscalls
from orchestrator.kubelet.runtime.process.isolation.rootfs import enter_new_root, mount_tmpfs
from orchestrator.kubelet.runtime.process.isolation.syscalls import call_kernel, set_process_option
from orchestrator.kubelet.runtime.process.shim_modules import signal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

SHARED_MEMORY_FOLDER = "shm"
"""The directory in the pod's folder that the containers see as ``/dev/shm``."""
TIOCSPTLCK, TIOCGPTPEER = 0x40045431, 0x5441
SUCCESS = b"\0"
FIRST_MAPPED_ID = 0x7000_0000
"""The machine's ID for root in a strictly confined container. It lies above the usual ranges of ``/etc/subuid``."""


def enter_user_namespace() -> None:
    """Get all capabilities in a new user namespace, with the same user and group."""
    user, group = os.geteuid(), os.getegid()
    call_kernel("unshare", syscalls.CLONE_NEWUSER)
    _write_process_file("self", "setgroups", "deny")
    _write_process_file("self", "uid_map", f"{user} {user} 1")
    _write_process_file("self", "gid_map", f"{group} {group} 1")


def enter_network_namespace(hostname: str) -> None:
    """Get an empty network and a host name. Call it in a user namespace."""
    call_kernel("unshare", syscalls.CLONE_NEWNET | syscalls.CLONE_NEWUTS)
    name = hostname.encode()
    call_kernel("sethostname", name, len(name))
    # As with container engines, any user may listen on port 80 and ping.
    settings = {"ipv4/ip_unprivileged_port_start": "0", "ipv4/ping_group_range": f"{os.getegid()} {os.getegid()}"}
    if os.path.exists("/proc/sys/net/ipv6"):
        settings["ipv6/conf/default/disable_ipv6"] = "1"  # The loopback interface keeps ::1.
    for path, value in settings.items():
        with open(f"/proc/sys/net/{path}", "w") as file:
            file.write(value)


def enter_pod_namespaces(folder: str, *, own_ipc: bool) -> None:
    """Give the shim the mount and IPC namespaces of its pod. An ordinary user needs a user namespace for that."""
    if os.geteuid() != 0:
        enter_user_namespace()
    call_kernel("unshare", syscalls.CLONE_NEWNS | syscalls.CLONE_NEWIPC * own_ipc)
    syscalls.set_propagation("/", syscalls.MS_REC | syscalls.MS_SLAVE)
    shared_memory = os.path.join(folder, SHARED_MEMORY_FOLDER)
    os.makedirs(shared_memory, exist_ok=True)
    mount_tmpfs(shared_memory, 0o1777)


def start_pod_init() -> int:
    """Create the PID namespace of all later children, and return the host's pid of its process 1.

    That process only reaps orphans. It exits when the shim does, and the kernel then kills the pod's other processes.
    """
    call_kernel("unshare", syscalls.CLONE_NEWPID)
    shim_alive, _held_by_shim = os.pipe()
    pid = os.fork()
    if pid == 0:
        try:
            os.dup2(shim_alive, 0)
            os.closerange(1, os.sysconf("SC_OPEN_MAX"))
            signal.signal(signal.SIGCHLD, signal.SIG_IGN)
            signal.signal(signal.SIGINT, signal.SIG_DFL)
            # The pod sees this process, so /proc/1/root and /proc/1/cwd must not lead to the machine's files.
            os.chroot("/proc/self/fdinfo")
            os.chdir("/")
            set_process_option(syscalls.PR_SET_DUMPABLE, 0)
            os.read(0, 1)
        finally:
            os._exit(0)
    os.close(shim_alive)
    return pid


class ContainerNamespaces:
    """The mount and user namespaces of one container. The constructor raises ``OSError``."""

    def __init__(self, plan: dict[str, Any]) -> None:
        self.descriptors: dict[str, int] = {}
        try:
            if plan["id_map"]:
                self._create_user_namespace(plan["id_map"])
            self._create_mount_namespace(plan)
        except OSError:
            self.close()
            raise

    def _create_user_namespace(self, id_map: str) -> None:
        with _Helper(lambda: call_kernel("unshare", syscalls.CLONE_NEWUSER)) as pid:
            for name in ("uid_map", "gid_map"):
                _write_process_file(str(pid), name, id_map)
            self.descriptors["user"] = os.open(f"/proc/{pid}/ns/user", os.O_RDONLY)

    def _create_mount_namespace(self, plan: dict[str, Any]) -> None:
        user, read_only = self.descriptors.get("user"), plan.get("read_only", [])
        with _Helper(lambda: enter_new_root(plan["staging"], plan["steps"], user, read_only)) as pid:
            self.descriptors["mount"] = os.open(f"/proc/{pid}/ns/mnt", os.O_RDONLY)
            self.descriptors["terminals"] = os.open(f"/proc/{pid}/root/dev/pts", os.O_PATH)

    def enter(self) -> None:
        """Move this process into the container. The user namespace comes last, because it has no right to mount."""
        set_process_option(syscalls.PR_SET_DUMPABLE, 0)  # The pod must not open the descriptors of this process.
        call_kernel("setns", self.descriptors["mount"], syscalls.CLONE_NEWNS)
        if "user" in self.descriptors:
            call_kernel("setns", self.descriptors["user"], syscalls.CLONE_NEWUSER)

    def open_terminal(self) -> tuple[int, int]:
        """Like ``os.openpty``, but in the container's own ``/dev/pts``."""
        master = os.open("ptmx", os.O_RDWR | os.O_NOCTTY, dir_fd=self.descriptors["terminals"])
        fcntl.ioctl(master, TIOCSPTLCK, bytes(4))
        return master, fcntl.ioctl(master, TIOCGPTPEER, os.O_RDWR | os.O_NOCTTY | os.O_CLOEXEC)

    def close(self) -> None:
        while self.descriptors:
            os.close(self.descriptors.popitem()[1])


class _Helper:
    """A child that runs ``prepare`` and then waits until the block ends, so that its namespaces can be opened."""

    def __init__(self, prepare: Callable[[], object]) -> None:
        self._prepare = prepare

    def __enter__(self) -> int:
        result_read, result_write = os.pipe()
        self._pid = os.fork()
        if self._pid == 0:
            try:
                self._prepare()
                os.write(result_write, SUCCESS)
                os.read(os.pipe()[0], 1)
            except Exception as error:
                os.write(result_write, os.fsencode(str(error)))
            finally:
                os._exit(1)
        os.close(result_write)
        result = os.read(result_read, 4096)
        os.close(result_read)
        if result != SUCCESS:
            self.__exit__()
            raise OSError(result.decode(errors="replace") or "the process that creates the namespaces was killed")
        return self._pid

    def __exit__(self, *_: object) -> None:
        os.kill(self._pid, signal.SIGKILL)
        os.waitpid(self._pid, 0)


def _write_process_file(process: str, name: str, text: str) -> None:
    with open(f"/proc/{process}/{name}", "w") as file:
        file.write(text)


def print_usable_namespaces(folder: str, data_dir: str) -> None:
    """Create a small container in ``folder``. Print ``mount``, ``user``, ``tmpfs`` and ``data`` for what works."""
    enter_pod_namespaces(folder, own_ipc=True)
    start_pod_init()
    steps = [
        ("mount", "/proc", {"kind": "proc"}),
        ("mount", "/dev/pts", {"kind": "devpts"}),
        ("protect", "/proc/sys", {}),
    ]
    for name, id_map in (("mount", ""), ("user", f"0 {FIRST_MAPPED_ID} 1")):
        namespaces = ContainerNamespaces({"staging": folder, "steps": steps, "id_map": id_map})
        print(name, flush=True)
    user_namespace = namespaces.descriptors["user"]
    for name, path in (("tmpfs", os.path.join(folder, SHARED_MEMORY_FOLDER)), ("data", data_dir)):
        tree = syscalls.clone_tree(os.open(path, os.O_PATH))
        syscalls.set_mount_attributes(tree, syscalls.MOUNT_ATTR_IDMAP, user_namespace=user_namespace, recursive=False)
        print(name, flush=True)
