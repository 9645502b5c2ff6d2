"""Passes this process's calls to the kernel's network through an ``Injector``, and skips the waits between them."""

import asyncio
import errno
import selectors
import subprocess
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from pyroute2 import IPRoute
from pyroute2.netlink.exceptions import NetlinkError
from pyroute2.netlink.nfnetlink.nfctsocket import NFCTSocket

from orchestrator.machine_network import netlink
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables import kernel
from orchestrator.network.proxy.nftables.loader import NftWorkerClient
from tests.e2e.failed_calls.faults import MESSAGE

RESOURCE_PROBLEM = 4
"""The exit status of iptables when it cannot get its lock or memory."""
NETLINK_METHODS = {
    IPRoute: ("route", "link", "addr", "neigh", "fdb", "link_lookup", "get_links", "get_addr"),
    NFCTSocket: ("dump", "entry"),
}


class SkippingLoop(asyncio.SelectorEventLoop):
    """Has virtual time, but real sockets and threads, which the loop of ``actors.testing`` refuses."""

    def __init__(self):
        self._now, self._thread = 0.0, ThreadPoolExecutor(1)
        selector = selectors.DefaultSelector()
        select = selector.select

        def skip_wait(timeout):
            self._now += timeout
            return select(0)

        selector.select = skip_wait
        super().__init__(selector)

    def time(self):
        return self._now

    def run_in_executor(self, executor, function, *arguments):
        finished, result = self._thread.submit(function, *arguments), self.create_future()
        if error := finished.exception():
            result.set_exception(error)
        else:
            result.set_result(finished.result())
        return result


def intercept_kernel_calls(injector):
    def wrap(owner, name, error, describe):
        """``describe`` gets the arguments, and returns the call's kind, its detail and whether it writes."""
        original = getattr(owner, name)

        def call_or_fail(*arguments, **options):
            kind, detail, is_write = describe(*arguments)
            with injector.intercept(error, kind, detail, is_write=is_write):
                return original(*arguments, **options)

        setattr(owner, name, call_or_fail)

    def intercept_methods(socket_class):
        initialize = socket_class.__init__

        def initialize_and_wrap(self, *arguments, **options):
            initialize(self, *arguments, **options)
            for name in NETLINK_METHODS[socket_class]:  # pyroute2 creates some methods only on access.
                wrap(self, name, NetlinkError(errno.ENOBUFS, MESSAGE), partial(describe_netlink_call, name))

        socket_class.__init__ = initialize_and_wrap

    for socket_class in NETLINK_METHODS:
        intercept_methods(socket_class)
    no_buffers = OSError(errno.ENOBUFS, MESSAGE)
    for module in (netlink, kernel):
        wrap(module, "dump_entries", no_buffers, lambda request, family, *_: ("read", f"{request}/{family:d}", False))
    wrap(netlink, "send_change", no_buffers, lambda *_: ("hairpin", "", True))
    wrap(NftWorkerClient, "execute", RulesError(MESSAGE), lambda *_: ("nftables", "", True))
    run = subprocess.run

    def run_with_exit_status(command, **options):
        if options.get("shell"):  # Only the story itself uses a shell.
            return run(command, **options)
        error = subprocess.CalledProcessError(RESOURCE_PROBLEM, command)
        is_write = not {"-C", "-S", "list"}.intersection(command)
        try:
            with injector.intercept(error, command[0], " ".join(command[1:]), is_write=is_write):
                return run(command, **options)
        except subprocess.CalledProcessError:
            if options.get("check"):
                raise
            return subprocess.CompletedProcess(command, error.returncode, "", MESSAGE)

    subprocess.run = run_with_exit_status


def describe_netlink_call(method, verb="", *_):
    is_write = verb in ("add", "append", "replace", "set", "del")
    return "conntrack" if method in NETLINK_METHODS[NFCTSocket] else method, verb if is_write else "read", is_write
