"""The request of a relay, the stub process that envtest starts: the server's arguments, port and output streams."""

from __future__ import annotations

import asyncio
import os
import socket
from contextlib import suppress
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Asked:
    """A request to start an API server, from the stub process (relay) that envtest runs in place of etcd.

    ``link`` is the connection to the relay, and ``listener`` is the socket that the relay has bound. ``output`` holds
    the relay's standard output and standard error, and ``folder`` is its working directory.
    """

    link: socket.socket
    listener: socket.socket
    output: tuple[int, int]
    folder: str
    arguments: tuple[str, ...]

    def tell(self, line: str) -> None:
        os.write(self.output[1], f"{line}\n".encode())

    async def ended(self) -> None:
        """Wait until the relay got a signal or has ended."""
        self.link.setblocking(False)
        with suppress(ConnectionError):
            await asyncio.get_running_loop().sock_recv(self.link, 1)

    def end(self, code: int) -> None:
        """Release the port, and let the relay end with this exit code."""
        self.listener.close()
        try:
            self.link.setblocking(True)
            self.link.sendall(bytes([code]))
        except ConnectionError:
            pass  # it was killed
        finally:
            self.link.close()
            for number in self.output:
                os.close(number)


def accept(link: socket.socket) -> Asked:
    """Read the request of a relay, which sends it at once. Raises ConnectionError if it is gone."""
    link.setblocking(True)
    head, passed, _, _ = socket.recv_fds(link, 4, 3)
    if len(passed) != 3:
        raise ConnectionError("the relay has ended")
    left = int.from_bytes(head, "big")
    message = b""
    while len(message) < left:
        received = link.recv(left - len(message))
        if not received:
            raise ConnectionError("the relay has ended")
        message += received
    folder, *arguments = (os.fsdecode(word) for word in message.split(b"\0"))
    return Asked(link, socket.socket(fileno=passed[2]), (passed[0], passed[1]), folder, tuple(arguments))
