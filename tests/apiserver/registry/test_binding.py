from typing import Any

from orchestrator.client.protocol import Verb
from tests.apiserver.harness import ApiServerHarness, body_of, pod, request, start_api_server


def binding(name: str, node: str) -> dict[str, Any]:
    return {"metadata": {"name": name}, "target": {"kind": "Node", "name": node}}


async def bind(api: ApiServerHarness, name: str, node: str) -> Any:
    return body_of(await api.ask(request(Verb.CREATE, "pods", name, body=binding(name, node), subresource="binding")))


async def test_a_bound_pod_is_on_its_node_and_scheduled() -> None:
    async with start_api_server() as api:
        await api.create("pods", pod("p"))
        assert (await bind(api, "p", "n1"))["status"] == "Success"
        bound = await api.get("pods", "p")
        assert bound["spec"]["nodeName"] == "n1"
        assert [(condition["type"], condition["status"]) for condition in bound["status"]["conditions"]] == [
            ("PodScheduled", "True")
        ]


async def test_a_pod_is_bound_once() -> None:
    async with start_api_server() as api:
        await api.create("pods", pod("p"))
        await bind(api, "p", "n1")
        error = await bind(api, "p", "n2")
        assert error["code"] == 409
        assert 'pod p is already assigned to node "n1"' in error["message"]


async def test_an_eviction_is_refused_by_its_budget() -> None:
    async with start_api_server() as api:
        body = pod("p", nodeName="n1")
        body["metadata"]["labels"] = {"a": "b"}
        created = body_of(await api.create("pods", body))
        await api.update(
            "pods",
            created | {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}},
            subresource="status",
        )
        spec = {"minAvailable": 1, "selector": {"matchLabels": {"a": "b"}}}
        budget = body_of(await api.create("poddisruptionbudgets", {"metadata": {"name": "b"}, "spec": spec}))
        status = {
            "observedGeneration": 1,
            "disruptionsAllowed": 0,
            "currentHealthy": 1,
            "desiredHealthy": 1,
            "expectedPods": 1,
        }
        await api.update("poddisruptionbudgets", budget | {"status": status}, subresource="status")
        eviction = request(Verb.CREATE, "pods", "p", body={"metadata": {"name": "p"}}, subresource="eviction")
        error = body_of(await api.ask(eviction))
        assert error["code"] == 429
        assert error["details"]["causes"][0]["reason"] == "DisruptionBudget"


async def test_a_service_gets_an_address_and_a_node_port() -> None:
    async with start_api_server() as api:
        spec = {"type": "NodePort", "selector": {"a": "b"}, "ports": [{"port": 80}]}
        created = body_of(await api.create("services", {"metadata": {"name": "s"}, "spec": spec}))
        assert created["spec"]["clusterIP"].startswith("10.96.")
        assert 30000 <= created["spec"]["ports"][0]["nodePort"] <= 32767


async def test_a_service_that_becomes_a_name_gives_its_address_back_and_gets_none() -> None:
    async with start_api_server() as api:
        service = {"metadata": {"name": "web", "namespace": "default"}, "spec": {"ports": [{"port": 80}]}}
        created = body_of(await api.create("services", {"apiVersion": "v1", "kind": "Service", **service}))
        created["spec"] |= {"type": "ExternalName", "externalName": "example.com"}
        named = body_of(await api.update("services", created))
        assert "clusterIP" not in named["spec"]
        named["spec"]["clusterIP"] = "None"
        refused = body_of(await api.update("services", named))
        assert "spec.clusterIPs: Forbidden: may not be set for ExternalName services" in refused["message"]
