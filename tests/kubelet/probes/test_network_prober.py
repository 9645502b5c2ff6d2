"""Many probes at once: none fails because of the others."""

import asyncio

from orchestrator.kubelet.probes.network_prober import MAX_PROBES, NetworkProber
from orchestrator.kubelet.probes.schedule import ProbeKind
from orchestrator.kubelet.runtime.errors import ExecTimeout
from orchestrator.kubelet.runtime.runtime import ExecResult
from tests.kubelet.pod_builders import container, pod


class FakeExecRuntime:
    """Starts 20 commands a second. A command is the number of seconds that it runs."""

    def __init__(self):
        self._core = asyncio.Lock()

    async def exec(self, container_id, command, timeout):
        async with self._core:
            await asyncio.sleep(0.05)
        await asyncio.sleep(min(float(command[0]), timeout))
        if float(command[0]) > timeout:
            raise ExecTimeout(command, timeout)
        return ExecResult(0, b"")


async def probe_passes(prober, run_seconds, timeout=1):
    probe = {"exec": {"command": [str(run_seconds)]}, "timeoutSeconds": timeout}
    [probed] = pod(container(livenessProbe=probe)).spec.containers
    return (await prober.run_probe(probed, ProbeKind.LIVENESS, probed.liveness_probe, container_id="c", ip="")).success


async def test_the_probes_of_a_full_node_pass_when_all_are_due_at_once():
    prober = NetworkProber(FakeExecRuntime(), "127.0.0.1")
    assert all(await asyncio.gather(*(probe_passes(prober, 0) for _ in range(220))))


async def test_probes_that_hang_fail_alone():
    prober = NetworkProber(FakeExecRuntime(), "127.0.0.1")
    *hanging, healthy = await asyncio.gather(
        *(probe_passes(prober, 999, 30) for _ in range(MAX_PROBES)), probe_passes(prober, 0)
    )
    assert (any(hanging), healthy) == (False, True)


async def test_a_command_gets_the_literal_values_of_the_container_s_variables():
    commands = []

    class RecordingRuntime:
        async def exec(self, container_id, command, timeout):
            commands.append(command)
            return ExecResult(0, b"")

    env = [{"name": "ROLE", "value": "primary"}, {"name": "IP", "valueFrom": {"fieldRef": {}}}]
    probe = {"exec": {"command": ["$(ROLE)", "$$(ROLE)", "[$(IP)]", "$(hostname)"]}}
    [probed] = pod(container(env=env, livenessProbe=probe)).spec.containers
    prober = NetworkProber(RecordingRuntime(), "127.0.0.1")
    await prober.run_probe(probed, ProbeKind.LIVENESS, probed.liveness_probe, container_id="c", ip="")
    assert commands == [["primary", "$(ROLE)", "[]", "$(hostname)"]]


async def test_slow_commands_run_side_by_side():
    prober = NetworkProber(FakeExecRuntime(), "127.0.0.1")
    async with asyncio.timeout(15):
        assert all(await asyncio.gather(*(probe_passes(prober, 10, 20) for _ in range(20))))
