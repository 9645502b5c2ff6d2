"""What other programs remove from the kernel returns, and a step that keeps failing is reported."""

import asyncio
import os
import subprocess
import sys
from functools import partial

import pytest

from actors import System
from orchestrator.health import BackgroundWork, count_missed_events, list_lasting_failures
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.restorer import MAX_PASS_SECONDS, STEP_SECONDS, KernelRestorer, RestoreStep
from tests.e2e.binaries import needs_program

WORK = BackgroundWork("rules", "rules are missing", "install nft")


class ScriptedKernel:
    def __init__(self):
        self.has_changed, self.error, self.passes = True, "", 0
        self.unannounced_change, self.comparisons, self.is_stuck = "", 0, False

    def poll(self):
        has_changed, self.has_changed = self.has_changed, False
        return has_changed

    async def find_unannounced_change(self):
        self.comparisons += 1
        change, self.unannounced_change = self.unannounced_change, ""
        return change

    def close(self):
        self.has_changed = True

    async def restore_first(self):
        if self.is_stuck:
            await asyncio.Event().wait()
        if self.error:
            raise RulesError(self.error)

    async def restore_second(self):
        self.passes += 1

    def list_steps(self):
        return [RestoreStep(WORK, self.restore_first, "first"), RestoreStep(WORK, self.restore_second, "second")]


async def test_steps_run_after_a_change_and_otherwise_rarely():
    kernel = ScriptedKernel()
    async with System() as system:
        await system.spawn(partial(KernelRestorer, kernel.list_steps, kernel))
        await asyncio.sleep(30)
        assert kernel.passes == 1
        kernel.has_changed = True
        await asyncio.sleep(5)
        assert kernel.passes == 2
        await asyncio.sleep(MAX_PASS_SECONDS)
        assert kernel.passes == 3


async def test_a_failing_step_is_reported_and_repeated_without_holding_up_the_others():
    kernel = ScriptedKernel()
    kernel.error = "refused"
    async with System() as system:
        await system.spawn(partial(KernelRestorer, kernel.list_steps, kernel))
        await asyncio.sleep(30)
        assert [failure.cause for failure in list_lasting_failures(system)] == ["first: refused"]
        assert kernel.passes > 2
        kernel.error = ""
        await asyncio.sleep(5)
        assert list_lasting_failures(system) == []


async def test_an_unannounced_change_is_repaired_and_counted_and_renews_the_subscription():
    kernel = ScriptedKernel()
    async with System() as system:
        await system.spawn(partial(KernelRestorer, kernel.list_steps, kernel))
        await asyncio.sleep(30)
        assert (kernel.passes, kernel.comparisons, count_missed_events(system)) == (1, 1, {})
        kernel.unannounced_change = "a route was removed"
        await asyncio.sleep(MAX_PASS_SECONDS)
        assert (kernel.passes, count_missed_events(system)) == (3, {"kernel": 1})


async def test_a_step_that_never_ends_is_reported_and_the_others_run():
    kernel = ScriptedKernel()
    kernel.is_stuck = True
    async with System() as system:
        await system.spawn(partial(KernelRestorer, kernel.list_steps, kernel))
        await asyncio.sleep(2 * STEP_SECONDS + 10)
        assert [failure.cause for failure in list_lasting_failures(system)] == ["first: no result within 300 s"]
        assert kernel.passes == 2
        kernel.is_stuck = False
        await asyncio.sleep(STEP_SECONDS)


UNANNOUNCED_CHANGES = """
import asyncio, os
from orchestrator.network.kernel_changes import KernelChanges

async def main():
    changes = KernelChanges()
    os.system("ip link set lo up")
    for verb, is_subscription_dead in (("add", False), ("delete", True)):
        changes.poll()
        assert await changes.find_unannounced_change() == ""
        if is_subscription_dead:
            changes._notifications.bind((changes._notifications.getsockname()[0], 0))
        os.system(f"ip route {verb} local 10.96.0.9 dev lo proto 193")
        print(repr(await changes.find_unannounced_change()), changes.poll())

asyncio.run(main())
"""


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@needs_program("ip")
def test_the_comparison_with_the_kernel_finds_only_changes_without_a_notification():
    output = subprocess.check_output(["unshare", "--net", sys.executable, "-c", UNANNOUNCED_CHANGES], text=True)
    assert output.splitlines() == ["'' True", "'the route to 10.96.0.9/32 was removed' False"]


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@needs_program("nft")
@needs_program("iptables")
@needs_program("ip")
@pytest.mark.parametrize("firewall", ["iptables", "nft"])
def test_the_kernel_is_the_same_after_each_removal_and_one_pass(firewall, tmp_path):
    script = 'mount -t sysfs sysfs /sys && exec "$@"'
    program = [sys.executable, "-m", "tests.network.removals", firewall, str(tmp_path)]
    command = ["unshare", "--net", "--mount", "sh", "-c", script, "sh", *program]
    result = subprocess.run(command, capture_output=True, text=True)
    assert (result.returncode, result.stdout) == (0, "restored\n"), result.stderr
