"""A list of metadata reads no other part of its objects, unless the response depends on that part."""

import aiohttp
import pytest

from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.storage import StoreClient
from tests.api.custom.definitions import crontab, definition
from tests.apiserver.harness import install_crd, pod, start_api_server

pytestmark = pytest.mark.real_loop

CONFIG = ServerConfig(authorize=False)
PODS = "/api/v1/namespaces/default/pods"
CRONTABS = "/apis/stable.example.com/v1/namespaces/default/crontabs"
AUTOSCALERS = "/apis/autoscaling/%s/namespaces/default/horizontalpodautoscalers"
METADATA, TABLE = (f"application/json;as={kind};v=v1;g=meta.k8s.io" for kind in ("PartialObjectMetadataList", "Table"))
AUTOSCALER = {
    "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
    "maxReplicas": 3,
    "behavior": {"scaleDown": {"stabilizationWindowSeconds": 7}},  # Version 1 has this as an annotation.
}


@pytest.fixture
async def api():
    async with start_api_server(CONFIG) as started:
        yield started


@pytest.fixture
async def session(api):
    async with (
        api.serve_http(CONFIG) as port,
        aiohttp.ClientSession(f"http://127.0.0.1:{port}", raise_for_status=True) as session,
    ):
        for name in "abc":
            metadata = {"metadata": {"name": name, "labels": {"name": name}}}
            await session.post(PODS, json=pod(name, schedulerName=name) | metadata)
            await session.post(AUTOSCALERS % "v2", json={"spec": AUTOSCALER} | metadata)
        yield session


@pytest.fixture
def read_values(monkeypatch):
    values, read_range = [], StoreClient._read_range

    async def record_values(client, request):
        reply = await read_range(client, request)
        values.extend(reply.values)
        return reply

    monkeypatch.setattr(StoreClient, "_read_range", record_values)
    return values


@pytest.mark.parametrize(
    ("path", "names", "reads_whole_objects"),
    [
        (PODS, "abc", False),
        (f"{PODS}?limit=2", "ab", False),
        (f"{PODS}?labelSelector=name!=a", "bc", False),
        (f"{PODS}?labelSelector=name=b&limit=1", "b", False),
        (f"{PODS}?fieldSelector=spec.schedulerName!=b", "ac", True),
        (f"{PODS}?fieldSelector=status.phase=Pending", "abc", True),
        (AUTOSCALERS % "v1", "abc", True),
    ],
)
async def test_the_items_are_the_metadata_of_the_whole_objects(session, read_values, path, names, reads_whole_objects):
    await compare_with_whole_objects(session, read_values, path, names, reads_whole_objects)


@pytest.mark.slow
async def test_custom_objects_are_not_converted(api, session, read_values):
    await install_crd(api, definition())
    await session.post(CRONTABS, json=crontab() | {"metadata": {"name": "a"}})
    await compare_with_whole_objects(session, read_values, CRONTABS, "a", reads_whole_objects=False)


async def compare_with_whole_objects(session, read_values, path, names, reads_whole_objects):
    whole = await (await session.get(path)).json()
    read_values.clear()
    partial = await (await session.get(path, headers={"Accept": METADATA})).json()
    assert [item["metadata"] for item in partial["items"]] == [item["metadata"] for item in whole["items"]]
    assert [item["metadata"]["name"] for item in partial["items"]] == list(names)
    assert {any(value.parts[1:]) for value in read_values} == {reads_whole_objects}


async def test_a_table_with_metadata_has_the_cells_of_the_whole_objects(session):
    table = await (await session.get(PODS, headers={"Accept": TABLE})).json()
    assert [row["cells"][:3] for row in table["rows"]] == [[name, "0/1", "Pending"] for name in "abc"]
