"""Responses for clients that ask for protobuf."""

import struct
from typing import Any

import pytest

from orchestrator.api.codec import protobuf
from orchestrator.api.codec.protobuf import decode_message
from orchestrator.api.custom.definition import build_served_resources
from orchestrator.api.schema import load_schema
from orchestrator.apiserver.http.encoding.negotiation import JSON, PROTOBUF, parse_media_type
from orchestrator.apiserver.http.encoding.protobuf import has_protobuf
from orchestrator.apiserver.http.encoding.responses import ResponseFormat, prefer_protobuf
from tests.api.custom.definitions import definition
from tests.apiserver.harness import config_map
from tests.apiserver.http.harness import open_http_session

pytestmark = pytest.mark.real_loop
MAPS = "/api/v1/namespaces/default/configmaps"
BINARY = {"Accept": PROTOBUF}


async def test_objects_lists_and_errors_are_messages() -> None:
    async with open_http_session() as session:
        async with session.post(MAPS, json=config_map("a", x="1"), headers=BINARY) as response:
            assert (response.status, response.headers["Content-Type"]) == (201, PROTOBUF)
            assert protobuf.decode(await response.read())["data"] == {"x": "1"}
        async with session.get(MAPS, headers=BINARY) as response:
            listed = protobuf.decode(await response.read())
        assert (listed["kind"], [item["metadata"]["name"] for item in listed["items"]]) == ("ConfigMapList", ["a"])
        async with session.get(f"{MAPS}/none", headers=BINARY) as response:
            assert (response.status, protobuf.decode(await response.read())["reason"]) == (404, "NotFound")


async def test_watch_events_are_frames() -> None:
    async with open_http_session() as session:
        await session.post(MAPS, json=config_map("a", x="1"))
        initial = "sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"
        async with session.get(f"{MAPS}?watch=1&timeoutSeconds=1&{initial}", headers=BINARY) as response:
            assert response.headers["Content-Type"] == f"{PROTOBUF};stream=watch"
            events = [await read_next_event(response.content) for _ in range(2)]
    assert [(kind, obj["metadata"].get("name")) for kind, obj in events] == [("ADDED", "a"), ("BOOKMARK", None)]


async def read_next_event(content: Any) -> tuple[str, Any]:
    [size] = struct.unpack(">I", await content.readexactly(4))
    event = decode_message(await content.readexactly(size), load_schema().type("", "v1", "WatchEvent"))
    return event["type"], event["object"]


@pytest.mark.parametrize(
    ("path", "accept", "expected"),
    [
        (MAPS, f"{PROTOBUF},{JSON}", PROTOBUF),
        (MAPS, f"{PROTOBUF}, */*", PROTOBUF),
        (f"{MAPS}?watch=1", f"{PROTOBUF},{JSON}", PROTOBUF),
        (MAPS, f"{PROTOBUF};q=0.5,{JSON}", JSON),
        (MAPS, f"{PROTOBUF};as=Table;g=meta.k8s.io;v=v1,{JSON}", JSON),
        ("/api/v1/namespaces/default", f"{PROTOBUF},{JSON}", JSON),
    ],
)
async def test_only_lists_and_watches_follow_a_preference_for_protobuf(path, accept, expected) -> None:
    async with open_http_session() as session, session.get(path, headers={"Accept": accept}) as response:
        assert (response.status, response.content_type) == (200, expected)


def test_a_list_of_custom_objects_stays_in_json() -> None:
    resource, view = build_served_resources(definition())[0], ResponseFormat(parse_media_type(JSON))
    assert prefer_protobuf(view, resource, f"{PROTOBUF},{JSON}") == view


async def test_tables_have_no_message() -> None:
    async with open_http_session() as session:
        table = {"Accept": f"{PROTOBUF};as=Table;g=meta.k8s.io;v=v1"}
        async with session.get(MAPS, headers=table) as response:
            assert response.status == 406


def test_of_custom_objects_only_the_metadata_has_a_message() -> None:
    resource = build_served_resources(definition())[0]
    assert has_protobuf(resource, parse_media_type(f"{PROTOBUF};as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"))
    assert not has_protobuf(resource, parse_media_type(PROTOBUF))


async def test_metadata_is_sent_in_the_preferred_format() -> None:
    """client-go's metadata client sends these headers, and expects items without a kind, as protobuf has them."""
    view = "as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
    async with open_http_session() as session:
        await session.post(MAPS, json=config_map("a", x="1"))
        async with session.get(MAPS, headers={"Accept": f"{PROTOBUF};{view},application/json;{view}"}) as response:
            [item] = protobuf.decode(await response.read())["items"]
            assert (list(item), item["metadata"]["name"]) == (["metadata"], "a")
        async with session.get(MAPS, headers={"Accept": f"application/json;{view},{PROTOBUF};{view}"}) as response:
            assert (await response.json())["kind"] == "PartialObjectMetadataList"
