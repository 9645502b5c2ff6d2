"""``componentstatuses``."""

from orchestrator.api.groups.core.components import RULES
from orchestrator.client.protocol import Options, Request, Response, Target, Verb
from tests.apiserver.harness import ApiServerHarness, body_of, start_api_server


async def request_component_statuses(api: ApiServerHarness, verb: Verb, name: str = "", fields: str = "") -> Response:
    target = Target("", "v1", "componentstatuses", "", name)
    return await api.ask(Request(verb, target, options=Options(field_selector=fields)))


async def test_the_store_is_reported_healthy() -> None:
    async with start_api_server() as api:
        (listed,) = (await request_component_statuses(api, Verb.LIST)).items or ()
        assert RULES[0].row(listed.decode(), 0.0) == ["etcd-0", "Healthy", "ok", ""]
        assert body_of(await request_component_statuses(api, Verb.GET, "etcd-0")) == listed.decode()
        assert (await request_component_statuses(api, Verb.GET, "other")).code == 404
        assert not (await request_component_statuses(api, Verb.LIST, fields="metadata.name=other")).items
