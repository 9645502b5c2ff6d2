"""``metrics.k8s.io`` at the API server."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from orchestrator.api.usage import Measurement, ResourceAmount, Usage, UsageProvider
from orchestrator.client.protocol import Options, Request, Response, Target, Verb
from tests.apiserver.harness import ApiServerHarness, body_of, pod, start_api_server

MEASURED = Measurement(1_000_000.0, 15.0, {"c": ResourceAmount(250_000_000, 3 * 1024 * 1024 + 5)})


async def measure() -> Usage:
    return Usage({"default/one": MEASURED, "default/two": MEASURED, "default/gone": MEASURED}, {"n": MEASURED})


@asynccontextmanager
async def start_measured_server(source: UsageProvider | None = measure) -> AsyncIterator[ApiServerHarness]:
    async with start_api_server(measure=source) as api:
        for name in ("one", "two"):
            await api.create("pods", pod() | {"metadata": {"name": name, "labels": {"app": name}}})
        yield api


async def request_metrics(
    api: ApiServerHarness, verb: Verb, resource: str = "pods", name: str = "", labels: str = ""
) -> Response:
    target = Target("metrics.k8s.io", "v1beta1", resource, "default" if resource == "pods" else "", name)
    return await api.ask(Request(verb, target, options=Options(label_selector=labels)))


async def test_the_metrics_of_a_pod_are_rate_memory_and_window() -> None:
    async with start_measured_server() as api:
        metrics = body_of(await request_metrics(api, Verb.GET, name="one"))
        assert (metrics["kind"], metrics["window"]) == ("PodMetrics", "15.000s")
        assert metrics["containers"] == [{"name": "c", "usage": {"cpu": "250000000n", "memory": "3Mi"}}]


async def test_listed_are_the_pods_that_are_there_and_selected() -> None:
    async with start_measured_server() as api:
        everything = [item.decode()["metadata"]["name"] for item in (await request_metrics(api, Verb.LIST)).items or ()]
        selected = [
            item.decode()["metadata"]["name"]
            for item in (await request_metrics(api, Verb.LIST, labels="app=two")).items or ()
        ]
        assert (everything, selected) == (["one", "two"], ["two"])


async def test_a_pod_that_was_not_measured_is_not_found() -> None:
    async with start_measured_server() as api:
        await api.create("pods", pod("new"))
        response = await request_metrics(api, Verb.GET, name="new")
        assert (response.code, body_of(response)["details"]["group"]) == (404, "metrics.k8s.io")


async def test_a_node_that_is_not_there_has_no_metrics() -> None:
    async with start_measured_server() as api:
        assert (await request_metrics(api, Verb.GET, "nodes", "n")).code == 404
        await api.create("nodes", {"metadata": {"name": "n"}})
        assert body_of(await request_metrics(api, Verb.GET, "nodes", "n"))["usage"] == {
            "cpu": "250000000n",
            "memory": "3Mi",
        }


async def test_metrics_are_not_written() -> None:
    async with start_measured_server() as api:
        assert (await request_metrics(api, Verb.DELETE, name="one")).code == 405


async def test_without_a_source_the_answer_is_unavailable() -> None:
    async with start_measured_server(None) as api:
        assert (await request_metrics(api, Verb.LIST)).code == 503


async def test_who_may_not_read_metrics_is_refused() -> None:
    async with start_measured_server() as api:
        assert (await request_metrics(api.as_("nobody"), Verb.LIST)).code == 403


async def test_a_list_of_metrics_has_no_stamp_by_which_it_could_be_reused() -> None:
    async with start_measured_server() as api:
        assert (await api.list("pods")).stamp is not None
        assert (await request_metrics(api, Verb.LIST)).stamp is None
