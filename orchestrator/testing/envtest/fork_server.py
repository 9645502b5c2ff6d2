"""A process that has everything imported, and forks itself for each etcd that envtest starts.

It imports the servers for the first one, so a test that does not use envtest costs no more than the creation of this
process.
"""

import gc
import os
import select
import signal
import socket
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from importlib import import_module
from pathlib import Path

from orchestrator.testing.envtest.defaults import EnvtestDefaults
from orchestrator.testing.envtest.relay import FORK_SERVER_SOCKET


@contextmanager
def run_fork_server(folder: Path, defaults: EnvtestDefaults) -> Iterator[None]:
    """Until the context ends, start a server for each relay: a stub process that envtest runs as etcd. ``folder`` has
    the sockets. Call it before any thread runs."""
    parent_end, child_end = socket.socketpair()
    child = os.fork()
    if not child:
        parent_end.close()
        _run_and_exit(lambda: _accept_relays(folder, child_end, defaults))
    child_end.close()
    parent_end.recv(1)  # until it listens
    try:
        yield
    finally:
        os.killpg(child, signal.SIGKILL)  # also kills the servers, whose state is only in memory
        os.waitpid(child, 0)
        parent_end.close()


def _accept_relays(folder: Path, parent_socket: socket.socket, defaults: EnvtestDefaults) -> None:
    """Fork a server for each relay (envtest's stub process) that connects, until the parent's end of ``parent_socket``
    closes."""
    os.setpgid(0, 0)  # In its own process group, this process does not get the Ctrl-C meant for the command.
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_DFL)
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # children leave no zombies
    os.chdir(folder)
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    listener.bind(FORK_SERVER_SOCKET)
    listener.listen()
    parent_socket.sendall(b".")
    is_ready = False
    while parent_socket not in select.select([listener, parent_socket], [], [])[0]:
        link, _ = listener.accept()
        if not is_ready:
            _preload_modules()
            is_ready = True
        if not os.fork():
            listener.close()
            _run_and_exit(partial(_serve_relay, link, parent_socket, defaults))
        link.close()


def _preload_modules() -> None:
    from orchestrator.testing.companion import log_errors_only

    log_errors_only()  # Call this before other imports: it keeps structlog from importing rich.
    from orchestrator.testing.envtest.etcd import warm_up_caches

    warm_up_caches()
    import_module("orchestrator.ui.routes")  # Only a server with a port imports these routes.
    gc.collect()
    gc.freeze()  # Otherwise the garbage collector would write to the pages that the forked children share.


def _serve_relay(link: socket.socket, parent_socket: socket.socket, defaults: EnvtestDefaults) -> None:
    from orchestrator.testing.envtest import etcd
    from orchestrator.testing.envtest.request import read_relay_request

    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    try:
        request = read_relay_request(link)
    except ConnectionError:  # the relay was killed meanwhile
        return
    etcd.run_environment(request, parent_socket, defaults)


def _run_and_exit(work: Callable[[], None]) -> None:
    """End this process after ``work``, without the exit handlers and buffers, which belong to the parent."""
    try:
        work()
    except BaseException:
        sys.excepthook(*sys.exc_info())
        os._exit(1)
    os._exit(0)
