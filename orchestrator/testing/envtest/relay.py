"""The process that envtest starts as ``etcd`` or ``kube-apiserver``. It lives as long as the server behind it.

It takes the port at once and passes it on, so that connections wait for a server that is still starting. As etcd it
answers the health checks, which are all that envtest asks of one.

``python -I -S`` runs this file, which therefore imports only the standard library.
"""

import os
import select
import signal
import sys
from socket import (
    AF_INET,
    AF_INET6,
    AF_UNIX,
    SCM_RIGHTS,
    SHUT_WR,
    SO_REUSEADDR,
    SOCK_STREAM,
    SOL_SOCKET,
    socket,
)

FORK_SERVER_SOCKET = "nursery"
"""The socket that starts an etcd. The socket ``etcd-PORT`` starts an API server on the etcd with this port."""
BACKLOG = 128
HEALTHY_RESPONSE = b'HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 17\r\n\r\n{"health":"true"}'
REQUEST_BYTES = 4096
POLL_SECONDS = 0.01
ETCD_POLLS = 1000
"""How many times an API server polls for its etcd, which takes ten seconds in total."""


def read_flag(arguments: list[str], name: str, default: str) -> str:
    """The value of ``--name=value`` or ``--name value``."""
    for index, argument in enumerate(arguments):
        if argument.startswith(f"--{name}="):
            return argument.partition("=")[2]
        if argument == f"--{name}" and index + 1 < len(arguments):
            return arguments[index + 1]
    return default


def parse_address(url: str) -> tuple[str, int]:
    """Host and port of the first of several URLs."""
    host, _, port = url.split(",")[0].partition("://")[2].rstrip("/").rpartition(":")
    return host.strip("[]"), int(port)


def listen_tcp(host: str, port: int) -> socket:
    listener = socket(AF_INET6 if ":" in host else AF_INET, SOCK_STREAM)
    listener.setsockopt(SOL_SOCKET, SO_REUSEADDR, 1)
    listener.bind((host, port))
    listener.listen(BACKLOG)
    return listener


def listen_for_servers(port: int) -> socket:
    name = f"etcd-{port}"
    if os.path.exists(name):  # An etcd that was killed left this socket file behind.
        os.unlink(name)
    listener = socket(AF_UNIX, SOCK_STREAM)
    listener.bind(name)
    listener.listen(BACKLOG)
    return listener


def connect_unix(path: str) -> socket:
    link = socket(AF_UNIX, SOCK_STREAM)
    try:
        link.connect(path)
    except OSError:
        link.close()
        raise
    return link


def wait_for_etcd(url: str) -> socket:
    """Connect to an etcd that may still be starting. Its socket's file exists before the socket listens."""
    for _ in range(ETCD_POLLS):
        try:
            return connect_unix(f"etcd-{parse_address(url)[1]}")
        except FileNotFoundError, ConnectionRefusedError:
            select.select([], [], [], POLL_SECONDS)
    raise ValueError(f"no etcd of `podium test` answers at {url}")


def request_server(link: socket, message: bytes, descriptors: list[int]) -> None:
    """Ask for a server, which gets the file descriptors ``descriptors`` and the other end of ``link``."""
    numbers = b"".join(number.to_bytes(4, sys.byteorder) for number in descriptors)
    link.sendmsg([len(message).to_bytes(4, "big")], [(SOL_SOCKET, SCM_RIGHTS, numbers)])
    link.sendall(message)
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda received, frame: link.shutdown(SHUT_WR))


def run_etcd(arguments: list[str], message: bytes) -> socket:
    host, port = parse_address(read_flag(arguments, "listen-client-urls", "http://localhost:2379"))
    clients, servers = listen_tcp(host, port), listen_for_servers(port)
    link = connect_unix(FORK_SERVER_SOCKET)
    request_server(link, message, [1, 2, servers.fileno()])
    servers.close()
    while clients in (ready := select.select([link, clients], [], [])[0]):
        if link in ready:
            break
        client, _ = clients.accept()
        client.recv(REQUEST_BYTES)
        client.sendall(HEALTHY_RESPONSE)
        client.close()
    os.unlink(f"etcd-{port}")
    return link


def run_apiserver(arguments: list[str], message: bytes) -> socket:
    secure = int(read_flag(arguments, "secure-port", "6443"))
    listener = listen_tcp(read_flag(arguments, "bind-address", "127.0.0.1"), secure)
    link = wait_for_etcd(read_flag(arguments, "etcd-servers", "http://localhost:2379"))
    request_server(link, message, [1, 2, listener.fileno()])
    listener.close()
    return link


def main(program: str, folder: str, arguments: list[str]) -> int:
    """Run ``program`` until it ends or a signal arrives. Returns its exit code."""
    message = b"\0".join(os.fsencode(argument) for argument in (os.getcwd(), *arguments))
    os.chdir(folder)  # the path of a socket has at most 107 bytes
    try:
        link = (run_etcd if program == "etcd" else run_apiserver)(arguments, message)
    except (OSError, ValueError) as error:
        print(f"{program}: {error}", file=sys.stderr)
        return 1
    code = link.recv(1)  # This blocks until the server ends and sends its exit code.
    return code[0] if code else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2], sys.argv[3:]))
