"""The parent process of one pod's containers. It survives the daemon, writes their logs and records their exits.

It runs in its own interpreter with ``-I -S``. The start command returns when the socket accepts connections, and the
shim continues in the background. In the pod's directory it creates ``shim.sock``, ``shim.lock`` (locked while it runs),
``shim.pid``, and for each container ``<name>.<attempt>/log`` (in the CRI format) and ``<name>.<attempt>/state``.

A frame is a marshalled tuple after its length in four bytes. Apart from its own files the shim imports only ``ctypes``
and small modules: ``socket`` and ``json`` would take three times as long to load as the interpreter itself.
"""

import errno
import fcntl
import marshal
import os
import select
import sys
import time
from resource import RLIM_INFINITY, RLIMIT_CORE, setrlimit

from orchestrator.kubelet.runtime.process.interception.interceptor import PodSockets
from orchestrator.kubelet.runtime.process.interception.ports import NotKept
from orchestrator.kubelet.runtime.process.isolation.landlock import SCOPES, restrict_scopes
from orchestrator.kubelet.runtime.process.isolation.namespaces import (
    enter_network_namespace,
    enter_pod_namespaces,
    start_pod_init,
)
from orchestrator.kubelet.runtime.process.shim_modules import accept_connection, signal, socket
from orchestrator.kubelet.runtime.process.shim_process import CHUNK, MARSHAL_VERSION, ShimProcess
from orchestrator.kubelet.runtime.process.shim_tree import adopt_orphans, children_of, environment_of, kill_tree

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    Handler = Callable[[int, int], None]

MAX_FRAME = 16 * 1024 * 1024
MAX_PENDING = 4 * 1024 * 1024
"""The number of unsent bytes after which a connection without an exec or attach session is closed."""
GRACE_SECONDS = 0.2
"""How long a stopping shim waits for its killed processes."""


class ShimConnection:
    """One client connection: that of the daemon, or of one exec or attach session."""

    def __init__(self, shim: Shim, sock: socket.socket) -> None:
        self.shim = shim
        self.sock: socket.socket | None = sock
        self.incoming = b""
        self.outgoing = b""
        self.process: ShimProcess | None = None
        self.watching = False
        self.writes = False
        """Whether the client has written to the input of its process."""
        sock.setblocking(False)
        shim.watch_fd(sock.fileno(), select.EPOLLIN, self.on_socket_ready)

    def send(self, frame: tuple[Any, ...]) -> None:
        if self.sock is None:
            return
        data = marshal.dumps(frame, MARSHAL_VERSION)
        self.outgoing += len(data).to_bytes(4, "big") + data
        self.flush()

    def flush(self) -> None:
        if self.sock is None:
            return
        try:
            while self.outgoing:
                self.outgoing = self.outgoing[self.sock.send(self.outgoing) :]
        except BlockingIOError:
            self.shim.watch_fd(self.sock.fileno(), select.EPOLLIN | select.EPOLLOUT, self.on_socket_ready)
            if len(self.outgoing) > MAX_PENDING and self.process is None:
                self.close()
            return
        except OSError:
            self.close()
            return
        self.shim.watch_fd(self.sock.fileno(), select.EPOLLIN, self.on_socket_ready)

    def on_socket_ready(self, fd: int, events: int) -> None:
        if events & select.EPOLLOUT:
            self.flush()
        if not events & (select.EPOLLIN | select.EPOLLHUP) or self.sock is None:
            return
        try:
            data = self.sock.recv(CHUNK)
        except BlockingIOError:
            return
        except OSError:
            data = b""
        if not data:
            self.close()
            return
        self.incoming += data
        while len(self.incoming) >= 4:
            size = int.from_bytes(self.incoming[:4], "big")
            if size > MAX_FRAME:
                self.close()
                return
            if len(self.incoming) < 4 + size:
                return
            frame, self.incoming = marshal.loads(self.incoming[4 : 4 + size]), self.incoming[4 + size :]
            self.shim.dispatch_frame(self, frame)

    def close(self) -> None:
        if self.sock is None:
            return
        self.shim.unwatch_fd(self.sock.fileno())
        self.sock.close()
        self.sock = None
        self.shim.on_connection_closed(self)


class Shim:
    def __init__(self, folder: str, listener: socket.socket, lock: int, init_pid: int) -> None:
        self.folder, self.listener, self.lock = folder, listener, lock
        self.init_pid = init_pid
        """Process 1 of the pod's PID namespace; 0 if the pod has none."""
        adopt_orphans()
        self.processes: dict[str, ShimProcess] = {}
        self.sockets = PodSockets()
        self.connections: list[ShimConnection] = []
        self.handlers: dict[int, Handler] = {}
        self.epoll = select.epoll()
        self.execs = 0
        self.ending = False

    def watch_fd(self, fd: int, events: int, handler: Handler) -> None:
        if fd in self.handlers:
            self.epoll.modify(fd, events)
        else:
            self.epoll.register(fd, events)
        self.handlers[fd] = handler

    def unwatch_fd(self, fd: int) -> None:
        if self.handlers.pop(fd, None) is not None:
            self.epoll.unregister(fd)

    def run(self) -> None:
        wake, waker = os.pipe()
        for fd in (wake, waker):
            os.set_blocking(fd, False)
        signal.signal(signal.SIGCHLD, lambda number, frame: None)
        for number in (signal.SIGPIPE, signal.SIGHUP, signal.SIGINT):
            signal.signal(number, signal.SIG_IGN)
        signal.signal(signal.SIGTERM, lambda number, frame: self.shut_down())
        signal.set_wakeup_fd(waker, warn_on_full_buffer=False)
        self.watch_fd(wake, select.EPOLLIN, self.reap_children)
        self.watch_fd(self.listener.fileno(), select.EPOLLIN, self.accept)
        while not self.ending:
            pauses = (self.enforce_memory_limits(), self.end_exposed_containers())
            for fd, events in self.epoll.poll(min((pause for pause in pauses if pause is not None), default=None)):
                handler = self.handlers.get(fd)
                if handler is not None:
                    handler(fd, events)

    def enforce_memory_limits(self) -> float | None:
        """Kill the containers that have exceeded their limits. Returns the seconds until the next check, if any."""
        limited = [
            process for process in self.processes.values() if process.memory.limit_bytes and not process.finished
        ]
        for container in limited:
            if container.memory.next_check <= time.monotonic():
                self.check_memory(container)
        return min((max(container.memory.next_check - time.monotonic(), 0) for container in limited), default=None)

    def check_memory(self, container: ShimProcess) -> None:
        container.memory.check(lambda: self.list_root_pids(container))
        if container.memory.exceeded:
            container.kill(signal.SIGKILL)

    def end_exposed_containers(self) -> float | None:
        """Kill the watched containers that serve other machines. Returns the seconds until the next check, if any."""
        pauses = []
        for container in self.processes.values():
            if (watch := container.interceptor.watch) is None or container.finished or container.container:
                continue
            if watch.next_check <= time.monotonic():
                try:
                    container.interceptor.check_servers(self.list_root_pids(container))
                except NotKept as refusal:
                    container.end_with(str(refusal))
            pauses.append(max(watch.next_check - time.monotonic(), 0))
        return min(pauses, default=None)

    def list_root_pids(self, container: ShimProcess) -> list[int]:
        """The program of a container, its commands, and the processes that its commands have left behind."""
        running = {process.pid: process for process in self.processes.values() if not process.finished}
        orphans = children_of(self.init_pid or os.getpid()) - running.keys()
        return [
            *(pid for pid, process in running.items() if container in (process, process.container)),
            *(pid for pid in orphans if format_root_variable(container) in environment_of(pid)),
        ]

    def accept(self, fd: int, events: int) -> None:
        self.connections.append(ShimConnection(self, accept_connection(self.listener)))

    def reap_children(self, fd: int, events: int) -> None:
        os.read(fd, CHUNK)
        while True:
            try:
                pid, status = os.waitpid(-1, os.WNOHANG)
            except ChildProcessError:
                return
            if pid == 0:
                return
            if pid == self.init_pid:
                self.shut_down()  # No process can start in the pod's PID namespace any more.
            for process in list(self.processes.values()):
                if process.pid == pid and not process.finished:
                    if process.connection is None:
                        self.kill_remaining_processes(process)
                    process.on_exit(status)

    def kill_remaining_processes(self, ended: ShimProcess) -> None:
        """Kill the commands of an ended container, and all processes that it left behind, such as daemons.

        Those processes have become children of the shim or of the pod's process 1. The only other such children were
        left by the commands of running containers, and have that container's ``PODIUM_ROOT`` in their environment.
        """
        running = [process for process in self.processes.values() if not process.finished and process is not ended]
        roots = {format_root_variable(process) for process in running if process.connection is None}
        for process in running:
            if process.container is ended and process.pid:
                kill_tree(process.pid)
        for pid in children_of(self.init_pid or os.getpid()) - {process.pid for process in running}:
            if roots.isdisjoint(environment_of(pid)):
                kill_tree(pid)

    def dispatch_frame(self, connection: ShimConnection, frame: tuple[Any, ...]) -> None:
        operation = getattr(self, "do_" + frame[0], None)
        if operation is None:
            connection.send(("error", "Unknown", f"no operation {frame[0]!r}"))
            return
        try:
            operation(connection, *frame[1:])
        except Exception as failure:
            connection.send(("error", type(failure).__name__, str(failure)))

    def do_start(self, connection: ShimConnection, spec: dict[str, Any]) -> None:
        if spec["id"] in self.processes:
            connection.send(("error", "ContainerExists", "container {} was started before".format(spec["id"])))
            return
        process = ShimProcess(self, spec)
        self.processes[spec["id"]] = process
        error = process.start()
        if error:
            process.record_start_failure(error)
        connection.send(("ok", [process.state()]))

    def do_signal(self, connection: ShimConnection, container: str, number: int) -> None:
        process = self.processes.get(container)
        if process is not None:
            process.kill(number)
        connection.send(("ok", []))

    def do_limit(self, connection: ShimConnection, container: str, memory_bytes: int) -> None:
        self.processes[container].memory.resize(memory_bytes)
        connection.send(("ok", []))

    def do_forget(self, connection: ShimConnection, container: str) -> None:
        process = self.processes.pop(container, None)
        if process is not None:
            process.kill(signal.SIGKILL)
            process.release_resources()
        connection.send(("ok", []))

    def do_watch(self, connection: ShimConnection) -> None:
        connection.watching = True
        connection.send(("ok", self.states()))

    def do_exec(self, connection: ShimConnection, request: dict[str, Any]) -> None:
        """Run a command with the environment, user and confinement of the container ``request["id"]``."""
        container = self.processes.get(request["id"])
        if container is None or container.finished:
            connection.send(("failed", "container {} does not run".format(request["id"])))
            return
        self.execs += 1
        process = ShimProcess(self, {**container.spec, **request, "id": f"exec {self.execs}"}, connection)
        process.container, process.namespaces = container, container.namespaces
        process.interceptor = container.interceptor
        connection.process = process
        self.processes[process.id] = process
        error = process.start()
        if error:
            connection.send(("failed", error))

    def do_attach(self, connection: ShimConnection, container: str) -> None:
        process = self.processes.get(container)
        if process is None or process.finished:
            connection.send(("failed", f"container {container} does not run"))
            return
        connection.process = process
        process.watchers.append(connection)

    def do_in(self, connection: ShimConnection, data: bytes) -> None:
        connection.writes = True
        if connection.process is not None:
            connection.process.write_input(data)

    def do_eof(self, connection: ShimConnection) -> None:
        if connection.process is not None and connection.process.stdin_once:
            connection.process.close_input()

    def do_size(self, connection: ShimConnection, columns: int, rows: int) -> None:
        if connection.process is not None:
            connection.process.resize(columns, rows)

    def do_end(self, connection: ShimConnection) -> None:
        self.shut_down()

    def shut_down(self) -> None:
        for process in self.processes.values():
            process.kill(signal.SIGKILL)
        self.ending = True
        deadline = time.monotonic() + GRACE_SECONDS
        while any(candidate.pid and not candidate.finished for candidate in self.processes.values()):
            try:
                pid, status = os.waitpid(-1, os.WNOHANG)
            except ChildProcessError:
                break
            if pid == 0:
                if time.monotonic() > deadline:
                    break
                time.sleep(0.002)
            for process in list(self.processes.values()):
                if pid and process.pid == pid and not process.finished:
                    self.kill_remaining_processes(process)
                    process.on_exit(status)
        for pid in children_of(os.getpid()):
            kill_tree(pid)

    def on_connection_closed(self, connection: ShimConnection) -> None:
        if connection in self.connections:
            self.connections.remove(connection)
        process = connection.process
        if process is None:
            return
        if process.connection is connection and process.spec.get("outlives_client"):
            process.close_input()
        elif process.connection is connection:
            process.kill(signal.SIGKILL)
        elif connection in process.watchers:
            process.watchers.remove(connection)
            if process.stdin_once and connection.writes:
                process.close_input()

    def states(self) -> list[dict[str, Any]]:
        return [process.state() for process in self.processes.values() if process.connection is None]

    def broadcast_states(self) -> None:
        states = self.states()
        for connection in list(self.connections):
            if connection.watching:
                connection.send(("states", states))


def format_root_variable(container: ShimProcess) -> bytes:
    return b"PODIUM_ROOT=" + os.fsencode(container.spec["env"].get("PODIUM_ROOT", ""))


def open_listener() -> socket.socket:
    try:
        os.unlink("shim.sock")
    except FileNotFoundError:
        pass
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    listener.bind("shim.sock")
    os.chmod("shim.sock", 0o600)
    listener.listen(64)
    listener.setblocking(False)
    return listener


def confine_pod(options: tuple[str, ...]) -> None:
    """Apply the confinement that all containers of the pod inherit from the shim."""
    if "mount" in options:
        enter_pod_namespaces(os.getcwd(), own_ipc="ipc" in options)
    for name, _, hostname in (option.partition("=") for option in options):
        if name == "network":
            enter_network_namespace(hostname)
    if scopes := [name for name in options if name in SCOPES]:
        restrict_scopes(scopes, may_mount="mount" in options)


def main(folder: str, *options: str) -> None:
    """Start the shim of the pod in ``folder``. ``options`` come from its ``IsolationPolicy`` and ``PodNetwork``."""
    os.chdir(folder)
    lock = os.open("shim.lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as failure:
        if failure.errno in (errno.EAGAIN, errno.EACCES):
            sys.exit(0)  # Another shim already serves this pod.
        raise
    try:
        confine_pod(options)
    except OSError as failure:
        sys.exit(f"the pod cannot be confined: {failure}")
    listener = open_listener()
    pid = os.fork()
    if pid:
        with open("shim.pid", "w") as file:
            file.write(str(pid))
        os._exit(0)
    os.setsid()
    null = os.open("/dev/null", os.O_RDWR)
    for fd in (0, 1, 2):
        os.dup2(null, fd)
    setrlimit(RLIMIT_CORE, (0, RLIM_INFINITY))
    Shim(folder, listener, lock, start_pod_init() if "pid" in options else 0).run()
    os._exit(0)  # Releases socket and lock together: once connections fail, a new shim can start.
