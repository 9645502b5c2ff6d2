"""Rules of a custom kind that take long."""

from __future__ import annotations

import asyncio

import pytest

from tests.apiserver.harness import body_of, config_map, define, start_api_server

NAMES = {"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"}
SLOW = "self.n.all(a, self.n.all(b, a < b + 1000))"


@pytest.mark.parametrize(("last", "code"), [("self.n.size() > 0", 201), ("self.n.size() == 0", 422)])
async def test_other_requests_run_while_costly_rules_are_evaluated(last: str, code: int) -> None:
    numbers = {"type": "array", "maxItems": 100, "items": {"type": "integer"}}
    rules = [{"rule": SLOW}] * 12 + [{"rule": last}]
    spec = {"type": "object", "properties": {"n": numbers}, "x-kubernetes-validations": rules}
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema}
    its = {"group": "example.com", "scope": "Namespaced", "names": NAMES, "versions": [version]}
    async with start_api_server() as api:
        await define(api, {"metadata": {"name": "widgets.example.com"}, "spec": its})
        costly = {"metadata": {"name": "a"}, "spec": {"n": list(range(100))}}
        slow = asyncio.ensure_future(api.create("widgets", costly))
        assert (await api.create("configmaps", config_map("a"))).code == 201
        assert not slow.done()
        answer = await slow
        assert answer.code == code, body_of(answer)
        assert (await api.create("widgets", {"metadata": {"name": "b"}, "spec": {"n": [1]}})).code == code
