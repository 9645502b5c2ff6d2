"""Rules of a custom kind that take long."""

import asyncio

import pytest

from tests.apiserver.harness import body_of, config_map, install_crd, start_api_server

NAMES = {"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"}
SLOW = "self.n.all(a, self.n.all(b, a < b + 1000))"


@pytest.mark.parametrize(("last", "code"), [("self.n.size() > 0", 201), ("self.n.size() == 0", 422)])
async def test_other_requests_run_while_costly_rules_are_evaluated(last: str, code: int) -> None:
    numbers = {"type": "array", "maxItems": 100, "items": {"type": "integer"}}
    rules = [{"rule": SLOW}] * 12 + [{"rule": last}]
    spec = {"type": "object", "properties": {"n": numbers}, "x-kubernetes-validations": rules}
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema}
    crd_spec = {"group": "example.com", "scope": "Namespaced", "names": NAMES, "versions": [version]}
    async with start_api_server() as api:
        await install_crd(api, {"metadata": {"name": "widgets.example.com"}, "spec": crd_spec})
        costly = {"metadata": {"name": "a"}, "spec": {"n": list(range(100))}}
        slow = asyncio.ensure_future(api.create("widgets", costly))
        assert (await api.create("configmaps", config_map("a"))).code == 201
        assert not slow.done()
        response = await slow
        assert response.code == code, body_of(response)
        assert (await api.create("widgets", {"metadata": {"name": "b"}, "spec": {"n": [1]}})).code == code
