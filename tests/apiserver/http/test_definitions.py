"""What the HTTPS front end does when definitions change: it ends watches, and makes documents anew."""

import asyncio
import json
import weakref
from typing import Any

import pytest

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.copying import deep_copy
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.http.documents.server_documents import Document, find_api_document
from tests.api.custom.definitions import definition
from tests.apiserver.harness import install_crd
from tests.apiserver.http.harness import start_http_server
from tests.apiserver.reads.objects import WIDGETS

pytestmark = pytest.mark.real_loop
NAME = "widgets.example.com"
WATCH_PATH = "/apis/example.com/{}/namespaces/default/widgets?watch=true"


async def read_event_types(response: Any) -> list[str]:
    """The types of all events until the end of the watch."""
    async with asyncio.timeout(20):
        return [json.loads(line)["type"] async for line in response.content]


async def test_a_watch_ends_when_its_version_is_served_no_more() -> None:
    async with start_http_server() as (session, api):
        await install_crd(api, WIDGETS)
        async with session.get(WATCH_PATH.format("v1")) as first, session.get(WATCH_PATH.format("v2")) as second:
            await api.create("widgets", {"metadata": {"name": "a"}})
            assert json.loads(await second.content.readline())["type"] == "ADDED"
            await api.patch("customresourcedefinitions", NAME, {"metadata": {"labels": {"a": "b"}}})
            await api.create("widgets", {"metadata": {"name": "b"}})
            assert json.loads(await second.content.readline())["type"] == "ADDED", "a change of metadata ends no watch"
            versions = deep_copy(WIDGETS["spec"]["versions"])
            versions[1]["served"] = False
            await api.patch("customresourcedefinitions", NAME, {"spec": {"versions": versions}})
            assert await read_event_types(second) == []
            assert await read_event_types(first) == ["ADDED", "ADDED"], "clients watch again, with the new schema"
        async with session.get(WATCH_PATH.format("v2")) as response:
            assert response.status == 404


async def test_a_watch_ends_with_its_definition() -> None:
    async with start_http_server() as (session, api):
        await install_crd(api, WIDGETS)
        async with session.get(WATCH_PATH.format("v1")) as response:
            await api.create("widgets", {"metadata": {"name": "a"}})
            await api.delete("widgets", "a")
            await api.delete("customresourcedefinitions", NAME)
            await api.patch("customresourcedefinitions", NAME, {"metadata": {"finalizers": None}})
            assert await read_event_types(response) == ["ADDED", "DELETED"]


def test_only_the_current_documents_are_kept() -> None:
    catalog = ResourceCatalog(load_schema())
    config = ServerConfig()

    def openapi(path: str) -> Document:
        document = find_api_document(path, "application/json", config, "", catalog)
        assert document is not None
        return document

    before = openapi("/openapi/v3")
    assert openapi("/openapi/v3") is before
    assert openapi("/openapi/v3/apis/nowhere/v1").code == 404
    weak_document = weakref.ref(before)
    catalog.put(definition())
    assert b"stable.example.com" in openapi("/openapi/v3").body
    assert b"CronTab" in openapi("/openapi/v3/apis/stable.example.com/v1").body
    del before
    assert weak_document() is None


async def test_a_deprecated_version_warns() -> None:
    async with start_http_server() as (session, api):
        changed = deep_copy(WIDGETS)
        changed["spec"]["versions"][0]["deprecated"] = True
        await install_crd(api, changed)
        path = "/apis/example.com/{}/namespaces/default/widgets"
        async with session.get(path.format("v1")) as old, session.get(path.format("v2")) as new:
            text = "example.com/v1 Widget is deprecated; use example.com/v2 Widget"
            assert old.headers["Warning"] == f'299 - "{text}"'
            assert "Warning" not in new.headers
