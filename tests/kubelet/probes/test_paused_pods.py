"""The probes of a pod that a backup has paused."""

import asyncio

from orchestrator.kubelet.probes.prober import ProbeResult
from tests.kubelet.pods.harness import Node, RecordingVolumes


class PausedNode(RecordingVolumes):
    """Also the prober. The first probe after ``pause_next`` is set meets the beginning of a pause."""

    does_io = True
    paused = pause_next = False
    probes = 0

    def is_paused(self, pod_uid):
        return self.paused

    async def run_probe(self, *arguments, **options):
        self.probes += 1
        self.paused = self.pause_next
        return ProbeResult(not self.paused)


async def test_a_paused_pod_stays_ready_and_is_probed_again_afterwards():
    parts, probe = PausedNode(), {"tcpSocket": {"port": 80}, "failureThreshold": 1, "periodSeconds": 1}
    async with Node.start() as node:
        await node.start_kubelet(prober=parts, volume_manager=parts)
        await node.create({"name": "app", "image": "app", "livenessProbe": probe, "readinessProbe": probe})
        await asyncio.sleep(5)
        parts.pause_next, before = True, parts.probes
        await asyncio.sleep(60)
        [status] = (await node.read_status())["containerStatuses"]
        assert (status["ready"], status["restartCount"], parts.probes) == (True, 0, before + 1)
        parts.paused = parts.pause_next = False
        await asyncio.sleep(5)
        assert parts.probes > before + 5
