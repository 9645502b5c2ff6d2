"""Connects the processes of a container to the shim, and passes each of their intercepted calls to its handler."""

import errno
import os
import select
import sys
import time

from orchestrator.kubelet.runtime.process.interception import filters, local_ipc
from orchestrator.kubelet.runtime.process.interception.attributes import AttributeGuard
from orchestrator.kubelet.runtime.process.interception.calls import Call
from orchestrator.kubelet.runtime.process.interception.exposure import ExposureWatch
from orchestrator.kubelet.runtime.process.interception.ports import PodPorts
from orchestrator.kubelet.runtime.process.interception.sockets import Address, CallerSocket, read_address
from orchestrator.kubelet.runtime.process.shim_modules import socket

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

WATCH_SECONDS = 1.0
"""How long the shim looks for the outcome of a call that it could not inspect."""
MAX_ABSTRACT_NAMES = 4096


class PodSockets:
    """What the containers of a pod share."""

    def __init__(self) -> None:
        self.ports: PodPorts | None = None
        self.abstract_names: dict[bytes, None] = {}
        """The abstract Unix sockets that the pod has bound, oldest first."""


class Interceptor:
    """Serves the program of the container with the specification ``spec``, and the commands in that container."""

    def __init__(self, spec: dict[str, Any], pod: PodSockets) -> None:
        self._pod, self._landlock = pod, spec.get("landlock", {})
        if spec["pod_address"] and pod.ports is None:
            pod.ports = PodPorts(spec["pod_address"], spec["public_ports"])
        self._rules = [
            *(filters.list_port_rules() if spec["pod_address"] else ()),
            *(
                filters.list_ipc_rules(checks_sockets=self._landlock["deny_sockets"])
                if self._landlock.get("local_ipc")
                else ()
            ),
        ]
        self._guard: AttributeGuard | None = None
        if self._landlock.get("checks_attributes"):
            self._guard = AttributeGuard(self._landlock["rules"], is_root=self._landlock["root"])
            self._rules += filters.list_attribute_rules()
        self.watch: ExposureWatch | None = None

    def install(self, channel: socket.socket) -> None:
        """In the child that becomes a program: filter its calls, and send the shim their source through ``channel``."""
        listener = None
        if self._rules:
            try:
                listener = filters.intercept_calls(self._rules)
            except OSError:
                pass  # The shim receives no descriptor, and watches the container instead.
        if self._landlock.get("deny_sockets"):
            filters.deny_unix_sockets(except_streams=listener is not None and self._landlock["local_ipc"])
        if self._landlock.get("untrusted"):
            filters.deny_unchecked_changes(is_intercepted=listener is not None and self._guard is not None)
        rights = () if listener is None else (listener.to_bytes(4, sys.byteorder),)
        channel.sendmsg(
            [b"\0"], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, descriptor) for descriptor in rights], socket.MSG_NOSIGNAL
        )
        if listener is None and self._rules:
            channel.recv(1)  # The watch must know the machine's servers before the program starts.

    def accept(self, channel: socket.socket) -> int | None:
        """In the shim: the counterpart of ``install``. Returns the descriptor on which calls arrive, if any."""
        data, rights, _, _ = channel.recvmsg(1, socket.CMSG_SPACE(4), socket.MSG_CMSG_CLOEXEC)
        if rights:
            return int.from_bytes(rights[0][2], sys.byteorder)
        if data:
            self._watch_until(float("inf"))
        return None

    def serve(self, listener: int) -> bool:
        """Answer one waiting call. Returns False once all processes of ``listener`` have ended. Raises ``NotKept``,
        and then leaves the call waiting."""
        poll = select.poll()
        poll.register(listener, select.POLLIN)
        events = sum(events for _, events in poll.poll(0))
        if not events & select.POLLIN:
            return not events & select.POLLHUP
        try:
            call = Call(listener)
            call.answer(self._decide(call))
        except OSError:
            pass  # A signal has interrupted the call, or has ended the caller.
        return True

    def _decide(self, call: Call) -> int | None:
        if self._guard is not None and call.name in filters.ATTRIBUTE_CALLS:
            return self._guard.decide(call)
        try:
            if call.name in local_ipc.PATH_POSITIONS:
                return local_ipc.access_shared_memory(call)
            if call.name in ("listen", "setsockopt"):
                return self._handle_ip_socket(call, None)
            address = read_address(call)
            if address.family == socket.AF_UNIX:
                return self._handle_unix_socket(call, address.packed[2:])
            return self._handle_ip_socket(call, address) if address.host and call.name == "bind" else None
        except PermissionError:
            if call.name in ("bind", "listen"):
                self._watch_until(time.monotonic() + WATCH_SECONDS)
            # What root cannot inspect has become another user, who does not own the sockets of root.
            is_unchecked = call.name == "connect" and self._landlock.get("deny_sockets") and os.geteuid() != 0
            return -errno.EACCES if is_unchecked else None
        except OSError, OverflowError:
            return None  # The kernel reports the invalid pointer or descriptor.

    def _handle_unix_socket(self, call: Call, name: bytes) -> int | None:
        if not self._landlock.get("deny_sockets"):
            return None
        names, is_abstract = self._pod.abstract_names, name.startswith(b"\0")
        if call.name == "connect" and is_abstract:
            return None if name in names else -errno.EACCES
        if call.name == "connect":
            return local_ipc.check_unix_connection(call, name, self._landlock["rules"])
        if is_abstract:
            names[name] = None
            if len(names) > MAX_ABSTRACT_NAMES:
                del names[next(iter(names))]
        return None

    def _handle_ip_socket(self, call: Call, address: Address | None) -> int | None:
        if (ports := self._pod.ports) is None:
            return None
        sock = CallerSocket(call)
        try:
            if call.name == "setsockopt":
                ports.record_option(call, sock)
            elif call.name == "listen":
                ports.listen(sock)
            elif sock.protocol and address is not None:
                return ports.bind(sock, address)
        finally:
            sock.close()
        return None

    def _watch_until(self, deadline: float) -> None:
        if self._pod.ports is not None:
            self.watch = self.watch or ExposureWatch(deadline, self._pod.ports.public)
            self.watch.deadline = max(self.watch.deadline, deadline)

    def check_servers(self, roots: list[int]) -> None:
        """Raise ``NotKept`` if the container, whose processes are below ``roots``, serves other machines."""
        if (watch := self.watch) is not None:
            if watch.deadline < time.monotonic():
                self.watch = None
            watch.check(roots)
