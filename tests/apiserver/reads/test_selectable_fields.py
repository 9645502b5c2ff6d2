"""Field selectors of custom resources read the requested version of an object, in lists and watches."""

import asyncio
from typing import Any

import msgspec

from orchestrator.client.protocol import Options, Verb
from tests.apiserver.harness import ApiServerHarness, body_of, install_crd, request, start_api_server
from tests.apiserver.reads.objects import WIDGETS


async def create_widget(api: ApiServerHarness, name: str, **spec: str) -> None:
    """Create a widget by a request in ``v2``, so that it gets the defaults of this version. Reads apply those of the
    stored version."""
    base_request = request(Verb.CREATE, "widgets", body={"metadata": {"name": name}, "spec": spec})
    target = msgspec.structs.replace(base_request.target, version="v2")
    assert (await api.ask(msgspec.structs.replace(base_request, target=target))).code == 201


async def list_widget_names(api: ApiServerHarness, served: str, selector: str) -> list[str] | str:
    base_request = request(Verb.LIST, "widgets", options=Options(field_selector=selector))
    target = msgspec.structs.replace(base_request.target, version=served)
    response = await api.ask(msgspec.structs.replace(base_request, target=target))
    if response.code >= 400:
        return str(body_of(response)["message"])
    return [item.decode_metadata()["name"] for item in response.items or ()]


async def test_each_version_selects_its_own_fields() -> None:
    async with start_api_server() as api:
        await install_crd(api, WIDGETS)
        await create_widget(api, "plain")
        await create_widget(api, "other", new="c")
        assert (await api.create("widgets", {"metadata": {"name": "old"}, "spec": {"old": "z"}})).code == 201
        assert await list_widget_names(api, "v1", "spec.old=a") == ["other", "plain"]
        assert await list_widget_names(api, "v2", "spec.new=b") == ["plain"]
        assert await list_widget_names(api, "v2", "spec.new!=b") == ["old", "other"]
        assert await list_widget_names(api, "v2", "spec.old=a") == "field label not supported: spec.old"


async def test_a_watch_selects_in_its_own_version() -> None:
    async with start_api_server() as api:
        await install_crd(api, WIDGETS)
        base_request = request(
            Verb.WATCH, "widgets", options=Options(field_selector="spec.new=b", resource_version="1")
        )
        frames: asyncio.Queue[Any] = asyncio.Queue()
        target = msgspec.structs.replace(base_request.target, version="v2")
        assert (await api.watch_with(msgspec.structs.replace(base_request, target=target), frames)).code == 200
        await create_widget(api, "plain")
        await api.patch("widgets", "plain", {"spec": {"new": "c"}})
        events = []
        while len(events) < 2:
            events += [(event.created, event.deleted) for event in (await frames.get()).events]
        assert events == [(True, False), (False, True)]
