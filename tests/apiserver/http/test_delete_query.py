"""The query of a DELETE with a body counts only where it prevents a loss."""

import json

import aiohttp
import pytest

from orchestrator import Cluster
from orchestrator.apiserver.http.delete_query import EMPTY_POLICY_WARNING, IGNORED_QUERY_WARNING
from orchestrator.client.kubeconfig import parse_kubeconfig
from orchestrator.client.kubeconfig.connector import create_connector
from orchestrator.embedding.verbs import get_runtime
from tests.apiserver.harness import pod
from tests.apiserver.http.harness import fetch, start_http_server

pytestmark = pytest.mark.real_loop
PODS = "/api/v1/namespaces/default/pods"
KEPT, DELETED, ORPHANING = (None, None), (30, None), (30, ["orphan"])


@pytest.mark.parametrize(
    ("query", "body", "outcome", "warning"),
    [
        *(
            (path + query, *rest)
            for path in ("/a", "")
            for query, *rest in [
                ("?propagationPolicy=Foreground", {}, DELETED, "propagationPolicy"),
                ("?gracePeriodSeconds=0", {}, DELETED, "gracePeriodSeconds"),
                ("?orphanDependents=true", {}, ORPHANING, "propagationPolicy"),
                ("?orphanDependents=true", {"propagationPolicy": "Orphan"}, ORPHANING, None),
                ("?dryRun=All", {}, KEPT, "dryRun"),
                ("?dryRun=All", {"dryRun": ["All"]}, KEPT, None),
                ("?dryRun=true", {}, KEPT, None),
                ("?uid=other", {}, KEPT, "preconditions.uid"),
            ]
        ),
        ("/a?resourceVersion=1", {}, KEPT, "preconditions.resourceVersion"),
        ("?resourceVersion=1", {}, DELETED, None),
        ("?labelSelector=other", {}, KEPT, None),
    ],
)
async def test_a_delete_with_a_body_warns_of_its_query(query, body, outcome, warning):
    async with start_http_server() as (session, api):
        await api.create("pods", pod("a", nodeName="node"))
        async with session.delete(PODS + query, json=body) as response:
            assert response.headers.get("Warning") == (warning and f'299 - "{IGNORED_QUERY_WARNING}{warning}"')
        metadata = (await api.get("pods", "a"))["metadata"]
        assert (metadata.get("deletionGracePeriodSeconds"), metadata.get("finalizers")) == outcome


@pytest.mark.slow
async def test_an_ignored_query_fails_a_strict_run():
    async with Cluster(nodes=0, serve=True) as cluster:
        access = parse_kubeconfig(json.loads(cluster.kubeconfig()), "kubeconfig")
        async with aiohttp.ClientSession(access.server, connector=create_connector(access)) as session:
            for body, fails in ((None, False), ({"dryRun": ["All"]}, False), ({}, True)):
                await fetch(session, f"{PODS}?dryRun=All", "DELETE", json=body)
                assert get_runtime(cluster).record.take_findings().fails_strict_run() == fails


@pytest.mark.parametrize("path", ["/a", ""])
@pytest.mark.parametrize(("body", "warning"), [(None, f'299 - "{EMPTY_POLICY_WARNING}"'), ({}, None)])
async def test_an_empty_policy_deletes_and_warns_where_kubernetes_refuses(path, body, warning):
    async with start_http_server() as (session, api):
        await api.create("pods", pod("a", nodeName="node"))
        async with session.delete(f"{PODS}{path}?propagationPolicy=", json=body) as response:
            assert (response.status, response.headers.get("Warning")) == (200, warning)
        assert "deletionTimestamp" in (await api.get("pods", "a"))["metadata"]


@pytest.mark.slow
async def test_an_empty_policy_fails_a_strict_run():
    async with Cluster(nodes=0, serve=True) as cluster:
        access = parse_kubeconfig(json.loads(cluster.kubeconfig()), "kubeconfig")
        async with aiohttp.ClientSession(access.server, connector=create_connector(access)) as session:
            await fetch(session, f"{PODS}?propagationPolicy=", "DELETE")
        findings = get_runtime(cluster).record.take_findings()
        assert findings.fails_strict_run()
        assert "empty propagationPolicy" in "".join(findings.format_lines())
