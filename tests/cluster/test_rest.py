"""An idle cluster writes only leases and events.

If the server adds a null or a zero to a status, a component could take this for a difference and write the status
endlessly.
"""

import json
from collections import Counter
from pathlib import Path

import pytest

from orchestrator import Cluster
from orchestrator.apimachinery.encoded import decode_part
from orchestrator.client.protocol import Request, Verb
from orchestrator.embedding.injection.link_transport import LinkTransport

EXAMPLES = Path(__file__).parents[2] / "examples"
FILES = ("web.yaml", "agent.yaml", "scaling.yaml", "batch.yaml", "storage.yaml", "configuration.yaml")
RENEWED_RESOURCES = ("leases", "events")
READS = (Verb.GET, Verb.LIST, Verb.WATCH)
REST_SECONDS = 200.0
"""Shorter than the five minutes after which an unchanged node reports itself."""


@pytest.fixture
def writes(monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    """How often components wrote each object or subresource."""
    counts: Counter[str] = Counter()
    request, batch = LinkTransport.request, LinkTransport.batch

    def count_write(api_request: Request) -> None:
        target = api_request.target
        if api_request.verb not in READS and target.resource not in RENEWED_RESOURCES:
            counts["/".join(filter(None, (target.resource, target.name, target.subresource)))] += 1

    async def counting_request(self, api_request):
        count_write(api_request)
        return await request(self, api_request)

    async def counting_batch(self, api_requests):
        for api_request in api_requests:
            count_write(api_request)
        return await batch(self, api_requests)

    monkeypatch.setattr(LinkTransport, "request", counting_request)
    monkeypatch.setattr(LinkTransport, "batch", counting_batch)
    return counts


async def test_a_cluster_at_rest_writes_nothing(writes: Counter[str]) -> None:
    async with Cluster(nodes=3, seed=1) as cluster:
        for name in FILES:
            await cluster.apply(EXAMPLES / name)
        await cluster.advance(400.0)
        await cluster.delete("cronjob/minutely")
        await cluster.advance(200.0)
        writes.clear()
        await cluster.advance(REST_SECONDS)
        assert dict(writes) == {}


async def test_the_status_of_a_new_pod_is_written_once_and_kept_as_it_is(
    writes: Counter[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The order of the keys must be the same too: the kubelet compares bytes, and decodes a pod again when they
    differ."""
    sent = {}
    batch = LinkTransport.batch

    async def recording_batch(self, requests):
        sent.update(
            {
                request.target.name: decode_part(request.body)
                for request in requests
                if request.target.subresource == "status"
            }
        )
        return await batch(self, requests)

    monkeypatch.setattr(LinkTransport, "batch", recording_batch)
    async with Cluster(nodes=1, seed=1) as cluster:
        await cluster.apply(EXAMPLES / "web.yaml")
        await cluster.advance(60.0)
        pods = await cluster.list("pods")
        assert pods
        for pod in pods:
            assert writes[f"pods/{pod.metadata.name}/status"] == 1
            assert json.dumps(pod.status) == json.dumps(sent[pod.metadata.name]["status"])
