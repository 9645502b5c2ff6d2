"""All components of a process share the encoded bytes of an object."""

from typing import Any

from orchestrator import Cluster
from orchestrator.client.kinds import PODS
from orchestrator.kubelet.kubelet import Kubelet
from tests.cluster.objects import deployment, is_rolled_out


def get_kubelet_pod_parts(cluster: Any) -> dict[str, tuple[bytes, ...]]:
    inner = [getattr(cell.actor, "_inner", cell.actor) for cell in cluster.system.cells.values()]
    records = [record for actor in inner if isinstance(actor, Kubelet) for record in actor._pod_states.values()]
    return {record.title: (record.metadata, record.status, record.rest) for record in records}


async def test_store_informer_and_kubelet_hold_the_very_same_bytes_of_a_running_pod() -> None:
    async with Cluster(nodes=2, seed=1) as cluster:
        await cluster.apply(deployment(replicas=6))
        await cluster.wait("deployment/web", is_rolled_out)
        await cluster.settle()
        store: Any = cluster.system.cells["server/store"].actor
        live = store._replica.machine.live
        kubelets = get_kubelet_pod_parts(cluster)
        assert len(kubelets) == 6
        cache = await cluster._runtime.informers.cache(PODS)
        for title, parts in kubelets.items():
            stored = live[f"core/pods/{title}"].parts
            assert [part is stored_part for part, stored_part in zip(parts, stored, strict=True)] == [True] * 3, title
            view = cache.get_key(title)
            assert view is not None
            cached = view.encoded.parts()
            assert [part is stored_part for part, stored_part in zip(cached, stored, strict=True)] == [True] * 3, title
