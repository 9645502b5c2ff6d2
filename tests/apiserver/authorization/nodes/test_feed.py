import asyncio

from orchestrator.apiserver.authorization.nodes.feed import NodeRelationsWatcher
from orchestrator.apiserver.storage import StoreClient
from orchestrator.client.protocol import Verb
from tests.apiserver.authorization.callers import as_kubelet
from tests.apiserver.harness import pod, request, start_api_server


async def test_a_slow_read_does_not_restore_the_references_of_a_deleted_pod(monkeypatch):
    async with start_api_server() as api:
        await api.create("secrets", {"metadata": {"name": "used"}})
        await api.create("pods", pod("web", nodeName="n1", imagePullSecrets=[{"name": "used"}]))
        kubelet, read_range = as_kubelet(api, "n1"), StoreClient.range
        assert (await kubelet.ask(request(Verb.GET, "secrets", "used"))).code == 200

        async def delete_pod_after_read(*args, **options):
            reply = await read_range(*args, **options)
            await api.delete("pods", "web", grace_period_seconds=0)
            await asyncio.sleep(1)
            return reply

        monkeypatch.setattr(StoreClient, "range", delete_pod_after_read)
        for name in "other", "used":
            assert (await kubelet.ask(request(Verb.GET, "secrets", name))).code == 403


async def test_a_node_can_read_its_new_pod_before_the_watch_reports_it(monkeypatch):
    monkeypatch.setattr(NodeRelationsWatcher, "apply_watch_frame", lambda *args: None)
    async with start_api_server() as api:
        assert (await as_kubelet(api, "n1").get("pods", "web"))["code"] == 403
        await api.create("pods", pod("web", nodeName="n1"))
        assert (await as_kubelet(api, "n1").get("pods", "web"))["kind"] == "Pod"
