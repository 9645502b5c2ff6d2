"""Keeps the packets of tests that poll a missing ClusterIP or node address from following the default route."""

import os
import subprocess
from contextlib import contextmanager, nullcontext

import pytest

from orchestrator.machine_network.netlink import read_routes
from orchestrator.machine_network.usage import Usage, read_used_networks
from tests.support.polling import block_until

POOLS = "10.80.0.0/12, 10.96.0.0/12, 10.112.0.0/12"
IPV6_POOL = "fd00:10::/32"
DAEMON_MARKS = ("slow", "e2e", "nightly", "operators")


@contextmanager
def refuse_stray_packets():
    """The table belongs to the ``nft`` process, so the kernel removes it even if the tests are killed."""
    uplinks = {route.interface_index for route in read_routes() if route.destination.endswith("/0")} - {0}
    # The machine's own networks and name servers stay reachable.
    needed = [entry for entry in read_used_networks() if entry.usage is not Usage.SUMMARY and entry.interface != "lo"]
    rules = ["ct direction reply accept", *(f"ip daddr {entry.network} accept" for entry in needed)]
    for index in uplinks:
        for match in (f"oif {index} ip daddr {{ {POOLS} }}", f"oif {index} ip6 daddr {IPV6_POOL}"):
            rules += [f"{match} meta l4proto tcp reject with tcp reset", f"{match} reject"]
    table = f"inet test-guard-{os.getpid()}"
    chains = "".join(
        f"chain stray-{hook} {{ type filter hook {hook} priority 0; {'; '.join(rules)}; }}; "
        for hook in ("output", "forward")
    )
    with subprocess.Popen(["nft", "--interactive"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as nft:
        print(f"table {table} {{ flags owner; {chains} }}", file=nft.stdin, flush=True)
        block_until(lambda: table in subprocess.getoutput("nft list tables"), description="the guard's table")
        try:
            yield
        finally:
            nft.kill()


@pytest.fixture(scope="session", autouse=True)
def leak_guard(request):
    has_daemons = any(item.get_closest_marker(mark) for item in request.session.items for mark in DAEMON_MARKS)
    is_possible = has_daemons and subprocess.getstatusoutput("nft list tables")[0] == 0
    with refuse_stray_packets() if is_possible else nullcontext():
        yield
