"""A repeated list returns the same as a fresh read."""

import json
import random

import pytest

from orchestrator.apiserver.http.encoding.forms import Form
from orchestrator.apiserver.http.encoding.list_cache import MIN_BYTES, ListCache
from orchestrator.apiserver.http.encoding.object_cache import ObjectCache
from orchestrator.client.protocol import Request, Target, Verb
from tests.api.custom.definitions import definition
from tests.apiserver.harness import install_crd
from tests.apiserver.http.harness import TABLE, fetch, open_http_session, start_http_server

pytestmark = pytest.mark.real_loop
SECRETS = "/api/v1/namespaces/default/secrets"
TEXT = random.Random(1).randbytes(MIN_BYTES).hex()
STREAM = "watch=1&sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan"
METADATA = {"Accept": "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"}
QUERIES = ("", "limit=3", "labelSelector=tier=a", "fieldSelector=type=a", "resourceVersion=0")


def secret(name, tier="a", kind="a"):
    return {
        "metadata": {"name": name, "labels": {"tier": tier}, "annotations": {"text": TEXT}},
        "type": kind,
        "data": {"text": TEXT},
    }


async def test_an_unchanged_list_is_not_encoded_again_and_has_the_current_revision(monkeypatch):
    async with open_http_session() as session:
        await fetch(session, SECRETS, "POST", json=secret("one"))
        _, first = await fetch(session, SECRETS)
        _, other = await fetch(session, "/api/v1/namespaces", "POST", json={"metadata": {"name": "other"}})
        assert len((await fetch(session, SECRETS, headers=TABLE))[1]["rows"]) == 1
        monkeypatch.delattr(ObjectCache, "pack_slice")
        _, second = await fetch(session, SECRETS)
        assert second == first | {"metadata": {"resourceVersion": other["metadata"]["resourceVersion"]}}
        assert await stream_metadata(session, "") == [first["items"][0]["metadata"]]


async def stream_metadata(session, query):
    async with session.get(f"{SECRETS}?{query}&{STREAM}") as watch:
        found = []
        while (event := json.loads(await watch.content.readline()))["type"] == "ADDED":
            found.append(event["object"]["metadata"])
        return found


async def test_a_cached_list_of_custom_objects_gets_the_defaults_of_a_new_schema(monkeypatch):
    custom, fields = definition(), {"text": {"type": "string"}}
    spec, version = custom["spec"], custom["spec"]["versions"][0]
    version.update(
        schema={"openAPIV3Schema": {"type": "object", "properties": fields}}, subresources={}, selectableFields=[]
    )
    api_version = f"{spec['group']}/{version['name']}"
    path = f"/apis/{api_version}/namespaces/default/{spec['names']['plural']}"
    async with start_http_server() as (session, api):
        await install_crd(api, custom)
        obj = {"apiVersion": api_version, "kind": spec["names"]["kind"], "metadata": {"name": "a"}, "text": TEXT}
        await fetch(session, path, "POST", json=obj)
        first = await fetch(session, path)
        with monkeypatch.context() as patch:
            patch.delattr(ObjectCache, "pack_slice")
            assert await fetch(session, path) == first
        fields["size"] = {"type": "integer", "default": 3}
        definition_path = f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{custom['metadata']['name']}"
        headers = {"Content-Type": "application/merge-patch+json"}
        await fetch(session, definition_path, "PATCH", json={"spec": spec}, headers=headers)
        assert (await fetch(session, path))[1]["items"][0]["size"] == 3


@pytest.mark.slow
async def test_lists_follow_random_changes():
    source = random.Random(1)
    async with open_http_session() as session:
        for step in range(80):
            for _ in range(source.randrange(4)):
                name, method = f"s{source.randrange(6)}", source.choice(("POST", "PUT", "DELETE"))
                body = None if method == "DELETE" else secret(name, source.choice("ab"), source.choice("ab"))
                await fetch(session, SECRETS if method == "POST" else f"{SECRETS}/{name}", method, json=body)
            for query in QUERIES:
                _, table = await fetch(session, f"{SECRETS}?{query}&includeObject=Object", headers=TABLE)  # not cached
                expected = [row["object"]["metadata"] for row in table["rows"]]
                for headers in ({}, METADATA):
                    _, listed = await fetch(session, f"{SECRETS}?{query}", headers=headers)
                    assert listed["metadata"] == table["metadata"], (step, query)
                    assert [item["metadata"] for item in listed["items"]] == expected, (step, query)
                    assert all(("data" in item) != bool(headers) for item in listed["items"])
                if "limit" not in query:
                    assert await stream_metadata(session, query) == expected, (step, query)


def test_the_least_recently_requested_list_is_dropped():
    cache, pods = ListCache(3 * MIN_BYTES), Form("v1", "Pod", is_partial=False)

    def entry(namespace):
        return cache.get_entry(Request(Verb.LIST, Target("", "v1", "pods", namespace)), pods)

    for namespace in "abac":
        entry(namespace).store((1, 1), [[bytes(MIN_BYTES)]])
    entry("d").store((1, 1), [[bytes(4 * MIN_BYTES)]])
    assert [namespace for namespace in "abcd" if entry(namespace).cached] == ["a", "c"]
