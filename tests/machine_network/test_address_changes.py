"""The watch of the machine's addresses, in a network namespace of its own."""

import subprocess
import sys

import pytest

from orchestrator.cluster.host.privileges import may_change_network

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not may_change_network(), reason="namespaces need root")]

PROGRAM = """
import asyncio, os, uvloop
from orchestrator.machine_network.address_changes import watch_machine_addresses

async def main():
    changes = asyncio.Queue()
    watch = asyncio.create_task(watch_machine_addresses(changes.put_nowait))
    for command in "", "add fe80::1/64 dev lo; ip address add 192.0.2.2/24 dev lo", "del 192.0.2.2/24 dev lo":
        command and os.system(f"ip address {command}")
        print(sorted(await changes.get()))
    watch.cancel()

uvloop.run(main())
"""


def test_each_change_is_reported_with_all_addresses_that_are_not_link_local():
    output = subprocess.check_output(["unshare", "--net", sys.executable, "-c", PROGRAM], text=True, timeout=60)
    assert output.splitlines() == ["[]", "['192.0.2.2']", "[]"]
