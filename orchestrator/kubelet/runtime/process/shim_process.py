"""One program within a shim: its start, streams and end. May import only the modules that ``shim`` may import."""

import fcntl
import marshal
import os
import select
import sys
import termios
import time
import warnings  # noqa: F401  # ``os.execvpe`` imports it when Python's own files may be out of sight.
from pwd import getpwuid
from resource import RLIMIT_CORE, setrlimit

from orchestrator.kubelet.runtime.process.interception.interceptor import Interceptor, PodSockets
from orchestrator.kubelet.runtime.process.interception.ports import NotKept
from orchestrator.kubelet.runtime.process.isolation.beneath import read_file_beneath
from orchestrator.kubelet.runtime.process.isolation.landlock import restrict_files
from orchestrator.kubelet.runtime.process.isolation.namespaces import ContainerNamespaces
from orchestrator.kubelet.runtime.process.shim_log import MAX_LINE, LogWriter
from orchestrator.kubelet.runtime.process.shim_memory import MemoryLimit
from orchestrator.kubelet.runtime.process.shim_modules import signal, socket
from orchestrator.kubelet.runtime.process.shim_tree import adopt_orphans, drop_privileges, session_pids, start_ticks

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any, Protocol

    class Connection(Protocol):
        """A client that is sent output and the exit code."""

        def send(self, frame: tuple[Any, ...]) -> None: ...

    class Shim(Protocol):
        """The event loop that a process belongs to."""

        processes: dict[str, ShimProcess]
        sockets: PodSockets

        def watch_fd(self, fd: int, events: int, handler: Callable[[int, int], None]) -> None: ...

        def unwatch_fd(self, fd: int) -> None: ...

        def broadcast_states(self) -> None: ...


CHUNK = 65536
MAX_LAST_READS = 64
"""The most reads of a stream after the exit of its program. A background process of an exec may write for ever."""
MARSHAL_VERSION = 2
START_FAILED = 128


def read_log_tail(log: LogWriter) -> bytes:
    """The end of a log without timestamps, for FallbackToLogsOnError: at most 80 lines and 2 KB."""
    with open(log.path, "rb") as file:
        file.seek(max(0, log.size - 8 * MAX_LINE))
        entries = [line.split(b" ", 3) for line in file.read().split(b"\n")]
    text = b"".join(entry[3] + b"\n" * (entry[2] == b"F") for entry in entries if len(entry) == 4)
    return b"".join(text.splitlines(keepends=True)[-80:])[-2048:]


class ShimProcess:
    """The main process of a container, or that of an exec, which has the ``connection`` of its session."""

    def __init__(self, shim: Shim, spec: dict[str, Any], connection: Connection | None = None) -> None:
        self.shim, self.spec, self.connection = shim, spec, connection
        self.id = spec["id"]
        self.namespaces: ContainerNamespaces | None = None
        """The namespaces of the container, which belong to its main process."""
        self.container: ShimProcess | None = None
        """For an exec, the main process of its container."""
        self.memory = MemoryLimit(spec["memory"])
        self.interceptor = Interceptor(spec, shim.sockets)
        """An exec uses that of its container."""
        self.watchers: list[Connection] = []
        self.pid = self.ticks = self.finished = self.code = self.signal = 0
        self.reason = self.message = ""
        self.started = time.time_ns()
        self.log = LogWriter(spec["log"], *spec["log_rotation"]) if connection is None else None
        self.output_fds: dict[int, int] = {}
        self.input: int | None = None
        self.backlog = b""
        self.close_input_after = False
        self.stdin_once = bool(spec.get("stdin_once")) or connection is not None
        """Whether stdin is closed when the client that writes to it disconnects."""

    def start(self) -> str:
        """Start the program. Returns why that failed, or ""."""
        try:
            if self.connection is None and "namespaces" in self.spec:
                self.namespaces = ContainerNamespaces(self.spec["namespaces"])
            if self.memory.limit_bytes and self.spec.get("may_create_cgroup"):
                self.memory.create_cgroup(os.path.dirname(self.spec["log"]))
        except OSError as failure:
            return str(failure)
        return self.spawn()

    def spawn(self) -> str:
        tty = bool(self.spec.get("tty"))
        if tty:
            master, slave = os.openpty() if self.namespaces is None else self.namespaces.open_terminal()
            child, self.output_fds, self.input = (slave, slave, slave), {master: 1}, master
            child_fds = [slave]
        else:
            in_read, in_write = os.pipe() if self.spec.get("stdin") else (os.open("/dev/null", os.O_RDONLY), None)
            out_read, out_write = os.pipe()
            err_read, err_write = os.pipe()
            child, self.output_fds, self.input = (in_read, out_write, err_write), {out_read: 1, err_read: 2}, in_write
            child_fds = [in_read, out_write, err_write]
        if self.namespaces is not None:
            for fd in child_fds if tty else child[1:]:
                os.fchmod(fd, 0o666)  # Any user of the container may open /dev/stdout.
        fail_read, fail_write = os.pipe()
        channel, child_channel = socket.socketpair()
        self.pid = os.fork()
        if self.pid == 0:
            channel.close()
            self.exec_in_child(child, fail_write, child_channel)
        for fd in [*child_fds, fail_write, child_channel.detach()]:
            os.close(fd)
        if (listener := self.interceptor.accept(channel)) is not None:
            self.shim.watch_fd(listener, select.EPOLLIN, (self.container or self).on_call)
        channel.close()
        error = os.read(fail_read, CHUNK)
        os.close(fail_read)
        self.ticks = start_ticks(self.pid)
        for fd in self.output_fds:
            os.set_blocking(fd, False)
            self.shim.watch_fd(fd, select.EPOLLIN, self.on_output_readable)
        if self.input is not None and not tty:
            os.set_blocking(self.input, False)
        self.save_state()
        return error.decode(errors="replace")

    def exec_in_child(self, child: tuple[int, int, int], error_fd: int, channel: socket.socket) -> None:
        """Turn the forked child into the program. Never returns."""
        try:
            os.setsid()
            if self.spec.get("tty"):
                fcntl.ioctl(child[0], termios.TIOCSCTTY, 0)
            for target, fd in enumerate(child):
                os.dup2(fd, target)
            signal.set_wakeup_fd(-1)
            for number in (signal.SIGCHLD, signal.SIGPIPE, signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
                signal.signal(number, signal.SIG_DFL)
            setrlimit(RLIMIT_CORE, (0, 0))
            if cgroup := (self.container or self).memory.cgroup:
                cgroup.enter()
            os.umask(0o022)
            self.confine()
            drop_privileges(self.spec.get("dropped") or (), bool(self.spec.get("no_new_privileges")))
            self.change_user()
            os.chdir(self.spec["cwd"])
            if self.connection is None:
                adopt_orphans()  # As with process 1 of a container, all of the program's descendants stay below it.
            self.interceptor.install(channel)
            os.execvpe(self.spec["argv"][0], self.spec["argv"], self.spec["env"])
        except FileNotFoundError as failure:
            program = self.spec["argv"][0]
            if failure.filename == self.spec["cwd"]:
                error = f"no such working directory: {failure.filename}"
            elif "/" in program:
                error = "no such file or directory" + self.explain_hidden_program()
            else:
                error = "executable file not found in $PATH"
            os.write(error_fd, f'exec: "{program}": {error}'.encode())
        except BaseException as failure:
            hint = self.explain_hidden_program() if getattr(failure, "filename", None) == self.spec["argv"][0] else ""
            os.write(error_fd, 'exec: "{}": {}{}'.format(self.spec["argv"][0], failure, hint).encode())
        finally:
            os._exit(START_FAILED)

    def explain_hidden_program(self) -> str:
        if self.spec.get("hidden_program") != self.spec["argv"][0]:
            return ""
        return "; a pod does not see your files, so name the program in the setting images, or mount a hostPath"

    def confine(self) -> None:
        if self.namespaces is not None:
            self.namespaces.enter()
        elif landlock := self.spec.get("landlock"):
            terminal = [(os.ttyname(0), True)] if self.spec.get("tty") else []  # /dev/stdout leads there.
            restrict_files([*landlock["rules"], *terminal], landlock["abi"])

    def change_user(self) -> None:
        user: int | None = self.spec.get("user")
        group: int | None = self.spec.get("group")
        if self.spec.get("namespaces", {}).get("id_map"):
            user = user or 0  # The process is still the machine's root, who has no ID in the container.
        elif user is None and group is None:
            return
        elif os.geteuid() != 0:
            if user not in (None, os.getuid()):
                raise PermissionError(f"expected the daemon to run as root to run a container as user {user}")
            return
        if group is None and user is not None:
            try:
                group = getpwuid(user).pw_gid
            except KeyError:
                group = 0
        os.setgroups(self.spec.get("groups") or [])
        os.setgid(group or 0)
        if user is not None:
            os.setuid(user)

    def on_call(self, listener: int, events: int) -> None:
        try:
            if not self.interceptor.serve(listener):
                self.shim.unwatch_fd(listener)
                os.close(listener)
        except NotKept as refusal:
            self.end_with(str(refusal))

    def end_with(self, message: str) -> None:
        """Kill the container, with ``message`` in its log and its status."""
        if self.log is not None and not self.message:
            self.message = message
            self.log.write(2, f"podium: {message}\n".encode())
        self.kill(signal.SIGKILL)

    def on_output_readable(self, fd: int, events: int) -> None:
        try:
            data = os.read(fd, CHUNK)
        except BlockingIOError:
            return
        except OSError:
            data = b""  # A terminal returns EIO after its other end was closed.
        stream = self.output_fds[fd]
        if not data:
            self.close_output(fd)
            self.report_exit()
            return
        if self.log is not None:
            self.log.write(stream, data)
        elif self.connection is not None:
            self.connection.send(("out", stream, data))
        for watcher in self.watchers:
            watcher.send(("out", stream, data))

    def close_output(self, fd: int) -> None:
        stream = self.output_fds.pop(fd)
        self.shim.unwatch_fd(fd)
        if self.input == fd:
            self.input = None
        os.close(fd)
        if self.log is not None:
            self.log.close_stream(stream)

    def write_input(self, data: bytes) -> None:
        """Write to the program's standard input."""
        if self.input is None:
            return
        self.backlog += data
        self.flush_input(self.input, 0)

    def flush_input(self, fd: int, events: int) -> None:
        if events & select.EPOLLIN and fd in self.output_fds:
            self.on_output_readable(fd, events)
        if self.input is None:
            return
        try:
            while self.backlog:
                self.backlog = self.backlog[os.write(self.input, self.backlog[:CHUNK]) :]
        except BlockingIOError:
            wanted = select.EPOLLOUT | (select.EPOLLIN if self.input in self.output_fds else 0)
            self.shim.watch_fd(self.input, wanted, self.flush_input)
            return
        except OSError:
            self.backlog = b""
        if self.input in self.output_fds:
            self.shim.watch_fd(self.input, select.EPOLLIN, self.on_output_readable)
        else:
            self.shim.unwatch_fd(self.input)
        if self.close_input_after and self.input is not None and self.input not in self.output_fds:
            os.close(self.input)
            self.input = None

    def close_input(self) -> None:
        if self.input is None:
            return
        if self.input in self.output_fds:
            self.write_input(b"\x04")
            return
        self.close_input_after = True
        self.flush_input(self.input, 0)

    def resize(self, columns: int, rows: int) -> None:
        for fd in self.output_fds:
            try:
                size = rows.to_bytes(2, sys.byteorder) + columns.to_bytes(2, sys.byteorder) + b"\0\0\0\0"
                fcntl.ioctl(fd, termios.TIOCSWINSZ, size)
            except OSError:
                return

    def kill(self, number: int) -> None:
        """Send a signal to the program. Only SIGKILL reaches the rest of its process group too."""
        if self.pid and not self.finished:
            try:
                (os.killpg if number == signal.SIGKILL else os.kill)(self.pid, number)
            except ProcessLookupError:
                pass

    def on_exit(self, status: int) -> None:
        """Handle the exit of the program: kill the rest of its session, read the remaining output, save the state.

        The background processes of an exec that was not killed run until their container ends.
        """
        self.signal = os.WTERMSIG(status) if os.WIFSIGNALED(status) else 0
        self.code = 128 + self.signal if self.signal else os.WEXITSTATUS(status)
        exited_at = time.time_ns()
        for pid in session_pids(self.pid) if self.connection is None or self.signal == signal.SIGKILL else ():
            try:
                os.kill(pid, signal.SIGKILL)
            except OSError:
                pass
        for fd in list(self.output_fds):
            self.drain_output(fd)
        if self.input is not None:
            self.shim.unwatch_fd(self.input)
            os.close(self.input)
            self.input = None
        self.release_resources()
        if self.memory.exceeded:
            self.reason, self.signal, self.code = "OOMKilled", int(signal.SIGKILL), 128 + signal.SIGKILL
        self.message = self.message or self.termination_message()
        self.finished = exited_at  # Set last, because closing the output above would report an incomplete state.
        self.save_state()
        self.report_exit()

    def drain_output(self, fd: int) -> None:
        """Pass on what a stream holds, and close the stream."""
        for _ in range(MAX_LAST_READS):
            try:
                if fd not in self.output_fds or not select.select([fd], [], [], 0)[0]:
                    break
            except OSError, ValueError:
                break
            self.on_output_readable(fd, 0)
        if fd in self.output_fds:
            self.close_output(fd)

    def release_resources(self) -> None:
        self.memory.release()
        if self.namespaces is not None and self.connection is None:
            self.namespaces.close()

    def termination_message(self) -> str:
        path = self.spec.get("message_path")
        text = b""
        if path:
            try:
                text = read_file_beneath("/", path, 4096)
            except OSError:
                pass
        if not text and self.code and self.spec.get("message_from_log") and self.log is not None:
            text = read_log_tail(self.log)
        return text.decode(errors="replace")

    def report_exit(self) -> None:
        """Report the exit, once all output has been passed on."""
        if not self.finished or self.output_fds:
            return
        if self.connection is not None:
            self.connection.send(("exit", self.code))
            self.shim.processes.pop(self.id, None)
            return
        for watcher in self.watchers:
            watcher.send(("exit", self.code))
        self.watchers = []
        self.shim.broadcast_states()

    def record_start_failure(self, message: str) -> None:
        """Record that the program could not be started."""
        self.release_resources()
        self.reason, self.message = "StartError", message
        self.code, self.finished = START_FAILED, time.time_ns()
        self.save_state()

    def state(self) -> dict[str, Any]:
        return {
            "id": self.id,
            "pid": self.pid,
            "ticks": self.ticks,
            "started": self.started,
            "finished": self.finished,
            "code": self.code,
            "signal": self.signal,
            "reason": self.reason,
            "message": self.message,
        }

    def save_state(self) -> None:
        """Write the state to disk before it is reported, so that a restarted daemon can read it."""
        if self.connection is not None:
            return
        path = os.path.join(os.path.dirname(self.spec["log"]), "state")
        with open(path + ".new", "wb") as file:
            marshal.dump(self.state(), file, MARSHAL_VERSION)
        os.rename(path + ".new", path)
