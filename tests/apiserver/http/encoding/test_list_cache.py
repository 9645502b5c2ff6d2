"""A repeated list returns the same as a fresh read."""

from __future__ import annotations

import random

import pytest

from orchestrator.api.schema import load_schema
from orchestrator.apiserver.http.encoding.json_cache import JsonCache
from orchestrator.apiserver.http.encoding.list_cache import MIN_BYTES, ListCache
from orchestrator.client.protocol import Request, Target, Verb
from tests.apiserver.http.harness import TABLE, fetch, open_http_session

pytestmark = pytest.mark.real_loop
SECRETS = "/api/v1/namespaces/default/secrets"
QUERIES = ("", "limit=3", "labelSelector=tier=a", "fieldSelector=type=a", "resourceVersion=0")


def secret(name, tier="a", kind="a"):
    return {
        "metadata": {"name": name, "labels": {"tier": tier}},
        "type": kind,
        "data": {"text": "eHh4" * (MIN_BYTES // 4)},
    }


async def test_an_unchanged_list_is_not_encoded_again_and_has_the_current_revision(monkeypatch):
    async with open_http_session() as session:
        await fetch(session, SECRETS, "POST", json=secret("one"))
        _, first = await fetch(session, SECRETS)
        _, other = await fetch(session, "/api/v1/namespaces", "POST", json={"metadata": {"name": "other"}})
        monkeypatch.delattr(JsonCache, "get")
        _, second = await fetch(session, SECRETS)
        assert second == first | {"metadata": {"resourceVersion": other["metadata"]["resourceVersion"]}}
        assert len((await fetch(session, SECRETS, headers=TABLE))[1]["rows"]) == 1


@pytest.mark.slow
async def test_lists_follow_random_changes():
    source = random.Random(1)
    async with open_http_session() as session:
        for step in range(150):
            for _ in range(source.randrange(4)):
                name, method = f"s{source.randrange(6)}", source.choice(("POST", "PUT", "DELETE"))
                body = None if method == "DELETE" else secret(name, source.choice("ab"), source.choice("ab"))
                await fetch(session, SECRETS if method == "POST" else f"{SECRETS}/{name}", method, json=body)
            for query in QUERIES:
                fresh = await fetch(session, f"{SECRETS}?{query}&timeoutSeconds={100 + step}")
                assert fresh[0] == 200
                assert await fetch(session, f"{SECRETS}?{query}") == fresh, (step, query)


def test_the_least_recently_requested_list_is_dropped():
    cache, pods = ListCache(3 * MIN_BYTES), load_schema().resource("", "v1", "pods")

    def entry(namespace):
        return cache.get_entry(Request(Verb.LIST, Target("", "v1", "pods", namespace)), pods)

    for namespace in "abac":
        entry(namespace).store((1, 1), bytes(MIN_BYTES))
    entry("d").store((1, 1), bytes(4 * MIN_BYTES))
    assert [namespace for namespace in "abcd" if entry(namespace).cached] == ["a", "c"]
