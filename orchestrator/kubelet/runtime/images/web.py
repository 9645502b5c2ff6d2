"""The demo's web server, run as a script. It listens on ``POD_IP`` and ``PORT``, with ``POD_IPV6`` on all addresses.

``/`` and unknown paths return the pod's name and address, ``/healthz`` and ``/readyz`` return ok, ``/slow`` responds
after half a second. After SIGTERM it serves for ``GRACE_SECONDS`` more, until load balancers have removed it.
"""

import os
import select
import signal
import socket
import time

GRACE_SECONDS = 1.0
MAX_REQUEST_BYTES = 65536
MAX_CONNECTIONS = 1024


def response_body(path: bytes, name: str, address: str) -> bytes:
    if path in (b"/healthz", b"/readyz", b"/livez"):
        return b"ok\n"
    if path == b"/slow":
        time.sleep(0.5)
    return (f"Hello from {name} at {address}\n").encode()


def build_response(request: bytes, name: str, address: str) -> tuple[bytes, bool]:
    """The response to one complete request, and whether the connection stays open."""
    head = request.split(b"\r\n\r\n", 1)[0].split(b"\r\n")
    request_line = head[0].split(b" ")
    if len(request_line) != 3:
        return b"HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", False
    fields = [line.lower() for line in head[1:]]
    keep_alive = request_line[2] == b"HTTP/1.1" and b"connection: close" not in fields
    body = response_body(request_line[1].split(b"?", 1)[0], name, address)
    connection_header = b"keep-alive" if keep_alive else b"close"
    text = b"HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: %d\r\nConnection: %s\r\n\r\n" % (
        len(body),
        connection_header,
    )
    return text if request_line[0] == b"HEAD" else text + body, keep_alive


def request_length(request: bytes) -> int:
    """The size of the first request in the buffer including its body, 0 while it is incomplete."""
    end = request.find(b"\r\n\r\n")
    if end < 0:
        return 0
    size = 0
    for line in request[:end].split(b"\r\n"):
        if line.lower().startswith(b"content-length:"):
            size = int(line.split(b":", 1)[1])
    return end + 4 + size if len(request) >= end + 4 + size else 0


class DemoWebServer:
    """The HTTP server. With ``everywhere`` it listens on all IPv4 and IPv6 addresses, and ``address`` only appears in
    responses.
    """

    def __init__(self, address: str, port: int, name: str, everywhere: bool = False) -> None:
        self.name, self.address = name, address
        family = socket.AF_INET6 if everywhere else socket.AF_INET
        self.listener = socket.socket(family, socket.SOCK_STREAM)
        self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if everywhere:
            self.listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        self.listener.bind(("::" if everywhere else address, port))
        self.listener.listen(256)
        self.listener.setblocking(False)
        self.epoll = select.epoll()
        self.epoll.register(self.listener.fileno(), select.EPOLLIN)
        self.connections: dict[int, tuple[socket.socket, bytes]] = {}
        self.deadline: float | None = None
        # A signal handler alone does not end a poll (PEP 475).
        self.wake, waker = os.pipe()
        for end in (self.wake, waker):
            os.set_blocking(end, False)
        self.epoll.register(self.wake, select.EPOLLIN)
        signal.set_wakeup_fd(waker)

    def stop(self, number: int, frame: object) -> None:
        if self.deadline is None:
            self.deadline = time.monotonic() + GRACE_SECONDS

    def run(self) -> None:
        while True:
            timeout = -1.0
            if self.deadline is not None:
                timeout = self.deadline - time.monotonic()
                if timeout <= 0:
                    return
            for fd, _ in self.epoll.poll(timeout):
                if fd == self.listener.fileno():
                    self.accept()
                elif fd == self.wake:
                    os.read(fd, MAX_REQUEST_BYTES)
                elif fd in self.connections:
                    self.serve_connection(fd)

    def accept(self) -> None:
        try:
            connection, _ = self.listener.accept()
        except OSError:
            return
        if len(self.connections) >= MAX_CONNECTIONS:
            connection.close()
            return
        descriptor = connection.fileno()
        connection.settimeout(5.0)
        self.connections[descriptor] = (connection, b"")
        self.epoll.register(descriptor, select.EPOLLIN)

    def serve_connection(self, fd: int) -> None:
        connection, buffered = self.connections[fd]
        try:
            data = connection.recv(MAX_REQUEST_BYTES)
            buffered += data
            keep_alive = bool(data) and len(buffered) <= MAX_REQUEST_BYTES
            size = request_length(buffered)
            while keep_alive and size:
                text, keep_alive = build_response(buffered[:size], self.name, self.address)
                connection.sendall(text)
                buffered = buffered[size:]
                size = request_length(buffered)
        except OSError, ValueError:
            keep_alive = False
        if keep_alive and self.deadline is None:
            self.connections[fd] = (connection, buffered)
            return
        self.epoll.unregister(fd)
        del self.connections[fd]
        connection.close()


def find_own_address() -> str:
    """The address that the container engine has given to this host name in ``/etc/hosts``."""
    try:
        with open("/etc/hosts", "rb") as hosts:
            entries = [line.split() for line in hosts]
    except OSError:
        entries = []
    hostname = socket.gethostname().encode()
    return next((entry[0].decode() for entry in entries if hostname in entry[1:]), "0.0.0.0")


def main() -> None:
    address = os.environ.get("POD_IP") or "0.0.0.0"
    name = os.environ.get("POD_NAME") or os.environ.get("HOSTNAME") or "podium"
    port = int(os.environ.get("PORT") or "8080")
    server = DemoWebServer(address, port, name, everywhere=bool(os.environ.get("POD_IPV6")))
    if address == "0.0.0.0":
        server.address = find_own_address()
    signal.signal(signal.SIGTERM, server.stop)
    signal.signal(signal.SIGINT, server.stop)
    os.write(1, f"{name} listens on {address}:{port}\n".encode())
    server.run()


if __name__ == "__main__":
    main()
