"""A deleted pod waits for its CSI volumes, and ignored mount options cause a warning."""

import asyncio
from unittest.mock import patch

import pytest

from orchestrator.client.kinds import PODS
from orchestrator.kubelet.pods.events import PodEventReporter
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.volume_manager import MinimalVolumeManager
from tests.kubelet.harness import KubeletHarness


class StuckVolumes(MinimalVolumeManager):
    is_stuck, checks = True, 0

    def get_directory_options(self, pod_uid):
        return {"data": ["ro", "noatime"]}

    async def check_unmounted(self, pod_uid):
        self.checks += 1
        if self.is_stuck:
            raise RuntimeFailure("FailedUnmount", "target is busy")


async def run_pod(node):
    spec = {"nodeName": "node-1", "containers": [{"name": "main", "image": "app:1"}]}
    metadata = {"name": "db", "finalizers": ["example.com/hold"]}  # The fake API server knows no grace periods.
    await node.client.create(PODS, {"metadata": metadata, "spec": spec}, "default")
    await asyncio.sleep(10)


async def test_a_pod_is_warned_of_the_mount_options_that_have_no_effect():
    async with KubeletHarness.start() as node:
        events = []
        with patch.object(PodEventReporter, "warning", lambda _, pod, *event: events.append(event)):
            await node.start_kubelet(volume_manager=StuckVolumes())
            await run_pod(node)
        assert [(reason, text.rpartition(": ")[2]) for reason, text in events] == [("MountOptionsIgnored", "noatime")]


@pytest.mark.parametrize("is_forced", [False, True])
async def test_a_deleted_pod_stays_until_its_volumes_are_unmounted_or_its_deletion_is_forced(is_forced):
    async with KubeletHarness.start() as node:
        await node.start_kubelet(volume_manager=(volumes := StuckVolumes()))
        await run_pod(node)
        with patch.object(
            PodState, "build_delete_request", autospec=True, side_effect=PodState.build_delete_request
        ) as deletion:
            await node.client.delete(PODS, "db", "default")
            await asyncio.sleep(120)
            assert (await node.client.get(PODS, "db", "default"))["status"]["phase"] == "Succeeded"
            assert not deletion.called
            if is_forced:
                await node.client.patch(PODS, "db", "default", {"metadata": {"finalizers": None}})
            volumes.is_stuck = is_forced
            await asyncio.sleep(15)
            assert deletion.called is not is_forced
        checks = volumes.checks
        await asyncio.sleep(60)
        assert volumes.checks == checks
