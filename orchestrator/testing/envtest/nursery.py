"""A process that has everything imported, and forks itself for each etcd that envtest starts.

It imports the servers for the first one, so a test that does not use envtest costs no more than the creation of this
process.
"""

from __future__ import annotations

import gc
import os
import select
import signal
import socket
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from orchestrator.testing.envtest.relay import NURSERY


@contextmanager
def nursery(folder: Path) -> Iterator[None]:
    """Until the context ends, start a server for each relay: a stub process that envtest runs as etcd. ``folder`` has
    the sockets. Call it before any thread runs."""
    ours, line = socket.socketpair()
    child = os.fork()
    if not child:
        ours.close()
        _ended_with(lambda: _live(folder, line))
    line.close()
    ours.recv(1)  # until it listens
    try:
        yield
    finally:
        os.killpg(child, signal.SIGKILL)  # also kills the servers, whose state is only in memory
        os.waitpid(child, 0)
        ours.close()


def _live(folder: Path, line: socket.socket) -> None:
    """Fork a server for each relay (envtest's stub process) that connects, until the parent's end of ``line``
    closes."""
    os.setpgid(0, 0)  # In its own process group, this process does not get the Ctrl-C meant for the command.
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_DFL)
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # children leave no zombies
    os.chdir(folder)
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    listener.bind(NURSERY)
    listener.listen()
    line.sendall(b".")
    is_ready = False
    while line not in select.select([listener, line], [], [])[0]:
        link, _ = listener.accept()
        if not is_ready:
            _prepare()
            is_ready = True
        if not os.fork():
            listener.close()
            _ended_with(partial(_serve, link, line))
        link.close()


def _prepare() -> None:
    from orchestrator.testing.companion import log_errors_only

    log_errors_only()  # Call this before other imports: it keeps structlog from importing rich.
    from orchestrator.testing.envtest.etcd import rehearse

    rehearse()
    gc.collect()
    gc.freeze()  # Otherwise the garbage collector would write to the pages that the forked children share.


def _serve(link: socket.socket, line: socket.socket) -> None:
    from orchestrator.testing.envtest import etcd
    from orchestrator.testing.envtest.asked import accept

    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    try:
        asked = accept(link)
    except ConnectionError:  # the relay was killed meanwhile
        return
    etcd.run(asked, line)


def _ended_with(work: Callable[[], None]) -> None:
    """End this process after ``work``, without the exit handlers and buffers, which belong to the parent."""
    try:
        work()
    except BaseException:
        sys.excepthook(*sys.exc_info())
        os._exit(1)
    os._exit(0)
