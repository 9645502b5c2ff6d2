"""The request of a relay, the stub process that envtest starts: the server's arguments, port and output streams."""

import asyncio
import os
import socket
from contextlib import suppress
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class RelayRequest:
    """A request to start an API server, from the stub process (relay) that envtest runs in place of etcd.

    ``link`` is the connection to the relay, and ``listener`` is the socket that the relay has bound. ``output`` holds
    the relay's standard output and standard error, and ``folder`` is its working directory.
    """

    link: socket.socket
    listener: socket.socket
    output: tuple[int, int]
    folder: str
    arguments: tuple[str, ...]

    def write_stderr(self, line: str) -> None:
        os.write(self.output[1], f"{line}\n".encode())

    async def wait_for_exit(self) -> None:
        """Wait until the relay got a signal or has ended."""
        self.link.setblocking(False)
        with suppress(ConnectionError):
            await asyncio.get_running_loop().sock_recv(self.link, 1)

    def finish(self, code: int) -> None:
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


def read_relay_request(link: socket.socket) -> RelayRequest:
    """Read the request of a relay, which sends it at once. Raises ConnectionError if it is gone."""
    link.setblocking(True)
    head, descriptors, _, _ = socket.recv_fds(link, 4, 3)
    if len(descriptors) != 3:
        raise ConnectionError("the relay has ended")
    length = int.from_bytes(head, "big")
    message = b""
    while len(message) < length:
        received = link.recv(length - len(message))
        if not received:
            raise ConnectionError("the relay has ended")
        message += received
    folder, *arguments = (os.fsdecode(argument) for argument in message.split(b"\0"))
    return RelayRequest(
        link, socket.socket(fileno=descriptors[2]), (descriptors[0], descriptors[1]), folder, tuple(arguments)
    )
