"""The gauge of a node's volumes."""

from orchestrator.kubelet.metrics.definitions import VOLUMES
from orchestrator.kubelet.metrics.registry import collect_samples
from orchestrator.kubelet.volumes.metrics import ACTUAL, DESIRED, VolumeMetrics
from tests.kubelet.volumes.harness import CLAIM
from tests.support.degradations import run_in_actor


async def test_each_volume_but_an_image_counts_once_under_its_plugin(node):
    async def refresh_volumes():
        metrics, volumes = VolumeMetrics(), [CLAIM, {"name": "keys", "secret": {}}, {"name": "model", "image": {}}]
        metrics.add_desired_volumes("u1", volumes)
        for name, succeeded, plugin in (("data", True, "nfs"), ("keys", False, ""), ("model", True, "")):
            metrics.record_mount("u1", name, 1, succeeded=succeeded, plugin=plugin)
        metrics.add_desired_volumes("u1", volumes)
        counts.update(
            {
                each.label_values: each.value
                for each in collect_samples()
                if each.metric == VOLUMES.metric and each.value
            }
        )

    counts = {}
    await run_in_actor(node.system, refresh_volumes())
    assert counts == {("nfs", DESIRED): 1, ("nfs", ACTUAL): 1, ("kubernetes.io/secret", DESIRED): 1}
