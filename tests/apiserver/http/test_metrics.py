"""``/metrics`` has the series of Kubernetes, for the requests, the controllers and the scheduler."""

import json
import re
from contextlib import asynccontextmanager
from pathlib import Path

import aiohttp
import pytest
import yaml
from prometheus_client.parser import text_string_to_metric_families

from actors import System
from orchestrator import Cluster
from orchestrator.apiserver.http.metrics import group_samples, list_component_samples
from orchestrator.apiserver.http.request_metrics import MAX_SERIES, RequestLabels, RequestMetrics
from orchestrator.client.credentials import create_tls_context
from orchestrator.client.kubeconfig import parse_kubeconfig
from orchestrator.client.metrics.components import collect_local_metrics
from orchestrator.client.metrics.exposition import encode_metrics
from orchestrator.client.protocol import Verb
from orchestrator.health import report_missed_events
from tests.apiserver.harness import request
from tests.apiserver.http.harness import open_http_session
from tests.apiserver.http.secured_server import start_secured_server
from tests.apiserver.reads.objects import WIDGETS
from tests.http.limits.clients import settle

pytestmark = pytest.mark.real_loop

DASHBOARD = Path(__file__).parents[3] / "examples/grafana/podium.json"
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
CONFIG_MAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}}


def parse_samples(text):
    return [sample for family in text_string_to_metric_families(text) for sample in family.samples]


def sum_samples(samples, metric, /, **labels):
    return sum(sample.value for sample in samples if sample.name == metric and labels.items() <= sample.labels.items())


async def scrape(session):
    async with session.get("/metrics") as response:
        return parse_samples(await response.text())


def test_requests_are_counted_by_code_and_timed_without_it():
    requests = RequestMetrics()
    for code, seconds in ((200, 0.01), (404, 0.3)):
        requests.observe(RequestLabels("GET", "apps", "v1", "deployments"), code, seconds)
    samples = parse_samples(encode_metrics(group_samples(requests.collect_samples())).decode())
    assert sum_samples(samples, "apiserver_request_total", code="404", group="apps") == 1
    for name in ("apiserver_request_duration_seconds", "apiserver_request_sli_duration_seconds"):
        assert sum_samples(samples, f"{name}_bucket", le="0.025") == 1
        assert sum_samples(samples, f"{name}_bucket", le="+Inf") == 2
        assert sum_samples(samples, f"{name}_sum") == 0.31


def test_series_beyond_the_limit_are_merged():
    requests = RequestMetrics()
    for number in range(MAX_SERIES + 5):
        requests.observe(RequestLabels("GET", "", "v1", f"r{number}"), 200, 1.0)
    totals = [sample for sample in requests.collect_samples() if sample.metric.name == "apiserver_request_total"]
    assert (len(totals), totals[-1].value) == (MAX_SERIES + 1, 5)


@pytest.mark.parametrize(
    ("method", "path", "content_type", "labels"),
    [
        ("POST", CONFIG_MAPS, "json", {"verb": "POST", "scope": "resource", "code": "201", "dry_run": ""}),
        ("POST", f"{CONFIG_MAPS}?dryRun=All", "json", {"verb": "POST", "dry_run": "All"}),
        ("PUT", f"{CONFIG_MAPS}/a", "json", {"verb": "PUT", "code": "404"}),
        ("PATCH", f"{CONFIG_MAPS}/a", "merge-patch+json", {"verb": "PATCH"}),
        ("PATCH", f"{CONFIG_MAPS}/a?fieldManager=m", "apply-patch+yaml", {"verb": "APPLY", "code": "201"}),
        ("GET", CONFIG_MAPS, "", {"verb": "LIST", "scope": "namespace"}),
        ("GET", "/api/v1/configmaps?watch=false", "", {"verb": "LIST", "scope": "cluster"}),
        ("GET", f"{CONFIG_MAPS}?labelSelector=%21%21", "", {"verb": "LIST", "code": "400"}),
        ("DELETE", CONFIG_MAPS, "", {"verb": "DELETE", "scope": "namespace"}),
        ("GET", "/healthz", "", {"verb": "GET", "subresource": "/healthz", "component": ""}),
        ("GET", "/api/v1/invented/a", "", {"verb": "GET", "resource": "", "code": "404"}),
    ],
)
async def test_a_request_has_the_labels_of_kubernetes(method, path, content_type, labels):
    body = {"data": json.dumps(CONFIG_MAP), "headers": {"Content-Type": f"application/{content_type}"}}
    async with open_http_session() as session:
        async with session.request(method, path, **(body if content_type else {})) as response:
            await response.read()
        assert sum_samples(await scrape(session), "apiserver_request_total", **labels) == 1


async def test_an_open_watch_is_long_running_and_not_in_flight():
    async with open_http_session() as session, session.get(f"{CONFIG_MAPS}?watch=1"):
        samples = await scrape(session)
    assert sum_samples(samples, "apiserver_longrunning_requests", verb="WATCH", resource="configmaps") == 1
    assert sum_samples(samples, "apiserver_current_inflight_requests") == 1  # the request for the metrics


async def test_only_the_deprecated_apis_that_clients_have_requested_are_listed():
    async with open_http_session() as session, session.get("/api/v1/endpoints?watch=1"):
        for path in (CONFIG_MAPS, "/api/v1/componentstatuses", "/api/v1/componentstatuses/scheduler"):
            async with session.get(path) as response:
                await response.read()
        samples = [sample for sample in await scrape(session) if sample.name == "apiserver_requested_deprecated_apis"]
    labels = {"group": "", "version": "v1", "subresource": "", "removed_release": ""}
    assert [(sample.labels, sample.value) for sample in samples] == [
        (labels | {"resource": resource}, 1) for resource in ("componentstatuses", "endpoints")
    ]


@asynccontextmanager
async def open_busy_cluster():
    """A session with a cluster that has three running pods, a gated pod and a pod that fits on no node."""

    def build_pod(name, cpu="1m", **spec):
        container = {"name": "a", "image": "a", "resources": {"requests": {"cpu": cpu}}}
        spec["containers"] = [container]
        return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}

    async with Cluster(nodes=1, serve=True) as cluster:
        await cluster.apply([build_pod("gated", schedulingGates=[{"name": "wait"}]), build_pod("huge", cpu="9000")])
        await cluster.apply(str(DASHBOARD.parents[1] / "web.yaml"))
        await cluster.wait("deployment/web", lambda deployment: deployment["status"].get("readyReplicas") == 3)
        access = parse_kubeconfig(yaml.safe_load(cluster.kubeconfig()), "kubeconfig")
        connector = aiohttp.TCPConnector(ssl=create_tls_context(access))
        async with aiohttp.ClientSession(access.server, connector=connector) as session:
            yield session


async def test_the_components_report_their_work_and_the_dashboard_uses_only_served_series():
    async with open_busy_cluster() as session:
        async with session.get(CONFIG_MAPS) as response:
            await response.read()
        samples = await scrape(session)
    assert (
        sum_samples(samples, "scheduler_schedule_attempts_total", result="scheduled", profile="default-scheduler") == 3
    )
    assert sum_samples(samples, "scheduler_schedule_attempts_total", result="unschedulable") >= 1
    assert sum_samples(samples, "scheduler_pod_scheduling_sli_duration_seconds_count", attempts="1") == 3
    assert sum_samples(samples, "scheduler_pending_pods", queue="gated") == 1
    assert sum_samples(samples, "scheduler_pending_pods") == 2
    assert sum_samples(samples, "workqueue_work_duration_seconds_count", name="replicaset") >= 1
    assert sum_samples(samples, "workqueue_adds_total", name="endpoint_slice") >= 1
    assert sum_samples(samples, "podium_component_cpu_seconds_total", name="deployment") > 0

    panels = json.loads(DASHBOARD.read_text())["panels"]
    queries = [target["expr"] for panel in panels for target in panel.get("targets", ())]
    assert len(queries) == 15
    for query in queries:
        name, grouping = re.search(r"(\w+)\{", query)[1], re.search(r"by \((.*?)\)", query)[1]
        served_labels = {label for sample in samples if sample.name == name for label in ("instance", *sample.labels)}
        assert set(grouping.split(", ")) <= served_labels, query


async def test_missed_events_are_counted_by_source_and_process():
    async with System() as system, System() as other_system:
        for source in ("docker", "docker", "etcd"):
            report_missed_events(source, "something has changed", system=system)
        samples = list_component_samples(collect_local_metrics(system))
        assert [(sample.metric.name, sample.label_values, sample.value) for sample in samples] == [
            ("podium_missed_events_total", ("docker", system.name), 2),
            ("podium_missed_events_total", ("etcd", system.name), 1),
        ]
        assert collect_local_metrics(other_system) == []


async def test_the_series_of_a_deleted_definition_and_flow_schema_are_dropped():
    resources = {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "clusterScope": True}
    rules = [{"subjects": [{"kind": "Group", "group": {"name": "*"}}], "resourceRules": [resources]}]
    flow_schema = {"matchingPrecedence": 2, "priorityLevelConfiguration": {"name": "workload-low"}, "rules": rules}
    async with start_secured_server() as server:
        token, name = await server.create_user("ann", "cluster-admin"), "widgets.example.com"
        conditions = [{"type": kind, "status": "True"} for kind in ("NamesAccepted", "Established")]
        status = {"conditions": conditions, "acceptedNames": WIDGETS["spec"]["names"]}
        await server.api.create("customresourcedefinitions", WIDGETS)
        await server.api.patch("customresourcedefinitions", name, {"status": status}, subresource="status")
        await server.api.create("flowschemas", {"metadata": {"name": name}, "spec": flow_schema}, namespace="")
        await settle()
        assert (await server.call(token, "/apis/example.com/v1/widgets"))[0] == 200
        metrics = (await server.call(token, "/metrics"))[1]
        assert b'resource="widgets"' in metrics
        assert b'flow_schema="widgets' in metrics
        for plural in ("flowschemas", "customresourcedefinitions"):
            await server.api.ask(request(Verb.DELETE, plural, name, namespace=""))
        await server.api.patch("customresourcedefinitions", name, {"metadata": {"finalizers": None}})
        await settle()
        assert b"widgets" not in (await server.call(token, "/metrics"))[1]
