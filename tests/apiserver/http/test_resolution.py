"""A request is tied to the scope of its kind, and to what its write turns out to be. See also ``oracle/access``."""

import pytest

from orchestrator.apiserver.writes.delete_options import UNSAFE_OPTION
from orchestrator.client.protocol import Request, Target, Verb
from tests.apiserver.harness import config_map, encode, start_api_server
from tests.apiserver.http.secured_server import CONFIG_MAPS, start_secured_server
from tests.support.grants import build_binding, build_cluster_role

pytestmark = pytest.mark.real_loop
MISPLACED_NODE = "/api/v1/namespaces/default/nodes/node-1"


async def test_no_route_serves_a_cluster_scoped_kind_below_a_namespace():
    async with start_secured_server() as server:
        revision = (await server.api.create("nodes", {"metadata": {"name": "node-1"}})).revision
        await server.api.create(
            "rolebindings", build_binding("cluster-admin", "default", "system:serviceaccount:default:ann")
        )
        owner, stranger = await server.create_user("ann"), await server.create_user("eve")
        paths = [
            "/api/v1/namespaces/default/nodes",
            f"{MISPLACED_NODE}/proxy/pods",
            f"/podium/v1/at/{revision}/api/v1/namespaces/default/nodes",
            f"/podium/v1/history?path={MISPLACED_NODE}",
        ]
        for path in paths:
            assert [(await server.call(token, path))[0] for token in (owner, stranger)] == [404, 403], path
        for route in ("why", "chain"):
            assert (await server.call(owner, f"/podium/v1/{route}?path={MISPLACED_NODE}"))[0] == 404


async def test_a_client_in_the_same_process_cannot_misplace_an_object():
    async with start_api_server() as api:
        request = Request(Verb.CREATE, Target("", "v1", "nodes", "default"), encode({"metadata": {"name": "a"}}))
        assert (await api.ask(request)).code == 404


@pytest.mark.parametrize("query", ["", "&dryRun=All"])
async def test_an_apply_needs_create_whenever_its_object_is_missing(query):
    async with start_secured_server() as server:
        await server.api.create("clusterroles", build_cluster_role("patch", ["patch"]))
        token = await server.create_user("ann", "patch")

        async def apply():
            headers, body = (
                {"Content-Type": "application/apply-patch+yaml"},
                "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}",
            )
            return await server.call(token, f"{CONFIG_MAPS}/a?fieldManager=ann{query}", "PATCH", headers, data=body)

        await server.api.create("configmaps", config_map("a"))
        assert [(await apply())[0] for _ in range(3)] == [200] * 3
        await server.api.delete("configmaps", "a")
        assert 'cannot create resource "configmaps"' in (await apply())[1]["message"]


async def test_an_unsafe_deletion_in_the_query_is_refused():
    async with start_secured_server() as server:
        await server.api.create("configmaps", config_map("a"))
        token = await server.create_user("ann", "edit")
        assert (await server.call(token, f"{CONFIG_MAPS}/a?{UNSAFE_OPTION}=true", "DELETE"))[0] == 409
