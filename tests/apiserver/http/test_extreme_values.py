"""A request that can never succeed gets a 4xx. A 5xx would make its client try again."""

import base64
import json

import pytest

from tests.apiserver.harness import config_map
from tests.apiserver.http.secured_server import CONFIG_MAPS, start_secured_server

pytestmark = pytest.mark.real_loop
TOO_LARGE = (2**63, 2**64, 10**30, 10**200)
ROLES = "/apis/rbac.authorization.k8s.io/v1/clusterroles"


def encode_continue(revision):
    text = json.dumps({"v": "meta.k8s.io/v1", "rv": revision, "start": "a"})
    return base64.urlsafe_b64encode(text.encode()).decode().rstrip("=")


def list_requests(number):
    queries = [f"{name}={number}" for name in ("limit", "resourceVersion", "timeoutSeconds")]
    queries += [f"resourceVersionMatch={match}&resourceVersion={number}" for match in ("Exact", "NotOlderThan")]
    yield "GET", f"{CONFIG_MAPS}?limit=1&continue={encode_continue(number)}", None
    yield from ((method, f"{CONFIG_MAPS}?{query}", None) for query in queries for method in ("GET", "DELETE"))
    yield "GET", f"{CONFIG_MAPS}?watch=1&resourceVersion={number}", None
    yield "GET", f"{CONFIG_MAPS}?watch=1&timeoutSeconds={number}", None
    yield from (("GET", f"/podium/v1/at/{number}{unit}{CONFIG_MAPS}", None) for unit in ("", "h"))
    yield "DELETE", f"{CONFIG_MAPS}/a?gracePeriodSeconds={number}", None
    yield "DELETE", f"{CONFIG_MAPS}/a", {"gracePeriodSeconds": number}
    yield "DELETE", f"{CONFIG_MAPS}/a", {"preconditions": {"resourceVersion": str(number)}}
    yield "PUT", f"{CONFIG_MAPS}/a", {"metadata": {"name": "a", "resourceVersion": str(number)}}
    yield "PUT", f"{CONFIG_MAPS}/a", {"metadata": {"name": "a", "generation": number}}
    yield "POST", "/api/v1/namespaces/default/serviceaccounts/ann/token", {"spec": {"expirationSeconds": number}}


async def test_a_number_beyond_64_bits_is_refused():
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        await server.call(token, CONFIG_MAPS, "POST", json=config_map("a"))
        requests = [request for number in TOO_LARGE for request in list_requests(number)]
        codes = [(await server.call(token, path, method, json=body))[0] for method, path, body in requests]
        assert [(code, request) for code, request in zip(codes, requests, strict=True) if not 400 <= code < 500] == []


async def test_a_name_that_is_too_long_for_the_store_is_refused():
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        for query in ("", "?dryRun=All"):
            code, status = await server.call(token, ROLES + query, "POST", json={"metadata": {"name": "a" * 2000}})
            assert (code, status["details"]["causes"][0]["message"]) == (
                422,
                "Too long: may not be more than 985 bytes",
            )
        assert (await server.call(token, ROLES, "POST", json={"metadata": {"name": "a" * 985}}))[0] == 201
        for method in ("GET", "DELETE"):
            assert (await server.call(token, f"{ROLES}/{'a' * 2000}", method))[0] == 404
