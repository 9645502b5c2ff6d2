import pytest

from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.encoded import encode
from orchestrator.apiserver.reads.selection import parse_selectors
from orchestrator.client.protocol import Options
from orchestrator.store.mvcc import fields
from tests.apiserver.harness import pod as build_pod
from tests.apiserver.harness import start_api_server


@pytest.mark.parametrize(
    ("status", "matches"),
    [({"phase": "Running"}, False), ({"phase": "Pending"}, True), ({"phase": None}, True), ({}, True), (None, True)],
)
def test_pods_are_selected_by_phase_also_without_one(status: dict | None, matches: bool) -> None:
    pods = load_schema().resource("", "v1", "pods")
    assert pods is not None
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "namespace": "b"}, "spec": {"containers": []}}
    encoded = encode(pod if status is None else {**pod, "status": status})
    unsettled = "status.phase!=Running,status.phase!=Succeeded"
    for text in (unsettled, f"{unsettled},spec.nodeName=", f"{unsettled},metadata.namespace=b"):
        assert parse_selectors(pods, Options(field_selector=text)).matches(encoded) is matches


async def test_a_list_waits_until_the_index_of_labels_is_complete(monkeypatch) -> None:
    monkeypatch.setattr(fields, "INDEX_STEP_KEYS", 1)
    async with start_api_server() as api:
        for name, app in zip("abc", ("web", "db", "web"), strict=True):
            await api.create("configmaps", {"metadata": {"name": name, "labels": {"app": app}}})
        response = await api.list("configmaps", label_selector="app=web")
        assert [item.decode_metadata()["name"] for item in response.items] == ["a", "c"]


async def test_a_pod_that_is_bound_is_added_to_a_watch_by_node_and_label() -> None:
    async with start_api_server() as api:
        await api.create("pods", build_pod() | {"metadata": {"name": "web", "labels": {"app": "web"}}})
        _, frames = await api.watch("pods", label_selector="app=web", field_selector="spec.nodeName=node-1")
        binding = {"metadata": {"name": "web"}, "target": {"name": "node-1"}}
        await api.create("pods", binding, name="web", subresource="binding")
        assert [event.created for event in (await frames.get()).events] == [True]
