"""Objects that were stored before the schema of their kind changed."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest

from tests.apiserver.harness import ApiServerHarness, body_of, install_crd, start_api_server

NAME = "widgets.example.com"
OLD: dict[str, Any] = {"size": {"type": "integer"}, "gone": {"type": "string"}, "tag": {"type": "string"}}
NEW: dict[str, Any] = {"size": {"type": "integer", "maximum": 5}, "tag": {"type": "string"}} | {
    "colour": {"type": "string", "default": "red"}
}


def versions(fields: dict[str, Any]) -> list[dict[str, Any]]:
    spec = {"type": "object", "properties": fields}
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}
    return [{"name": "v1", "served": True, "storage": True, "schema": schema}]


@pytest.fixture
async def api() -> AsyncIterator[ApiServerHarness]:
    """The schema of the kind has changed since the object ``a`` was stored."""
    names = {"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"}
    spec = {"group": "example.com", "scope": "Namespaced", "names": names, "versions": versions(OLD)}
    async with start_api_server() as harness:
        await install_crd(harness, {"metadata": {"name": NAME}, "spec": spec})
        await harness.create("widgets", {"metadata": {"name": "a"}, "spec": {"size": 9, "gone": "x"}})
        await harness.patch("customresourcedefinitions", NAME, {"spec": {"versions": versions(NEW)}})
        await asyncio.sleep(1.0)
        yield harness


async def test_they_are_read_as_the_schema_wants_them_today(api: ApiServerHarness) -> None:
    assert (await api.get("widgets", "a"))["spec"] == {"size": 9, "colour": "red"}
    listed = await api.list("widgets")
    assert [item.decode()["spec"] for item in listed.items or ()] == [{"size": 9, "colour": "red"}]


async def test_an_update_may_keep_what_is_invalid_now(api: ApiServerHarness) -> None:
    changed = await api.patch("widgets", "a", {"spec": {"tag": "t"}})
    assert (changed.code, body_of(changed)["spec"]) == (200, {"size": 9, "colour": "red", "tag": "t"})
    refused = await api.patch("widgets", "a", {"spec": {"size": 8}})
    assert (refused.code, body_of(refused)["details"]["causes"][0]["field"]) == (422, "spec.size")
    assert (await api.patch("widgets", "a", {"spec": {"size": 5}})).code == 200
    assert (await api.patch("widgets", "a", {"spec": {"size": 9}})).code == 422
    assert (await api.create("widgets", {"metadata": {"name": "b"}, "spec": {"size": 9}})).code == 422
