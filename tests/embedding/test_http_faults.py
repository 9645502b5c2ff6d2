"""Faults hit clients over HTTPS as they hit the components."""

import json
import threading
import time
from collections.abc import Iterator
from typing import Any

import pytest
from kubernetes import client, config, watch
from urllib3.exceptions import HTTPError

from orchestrator import Cluster
from orchestrator.embedding.blocking import BlockingCluster
from orchestrator.embedding.faults import Compact, Late

pytestmark = [pytest.mark.dev_packages, pytest.mark.slow]


@pytest.fixture(scope="module")
def served() -> Iterator[BlockingCluster]:
    with Cluster.start(nodes=0, serve=True) as cluster:
        yield cluster


@pytest.fixture
def cluster(served: BlockingCluster) -> Iterator[BlockingCluster]:
    yield served
    served.heal()


@pytest.fixture
def core(cluster: BlockingCluster) -> Iterator[client.CoreV1Api]:
    """A client that never repeats a request."""
    settings = client.Configuration()
    settings.retries = False
    config.load_kube_config_from_dict(json.loads(cluster.kubeconfig()), client_configuration=settings)
    api = client.CoreV1Api(client.ApiClient(settings))
    yield api
    api.api_client.close()


def create_config_map(core: client.CoreV1Api, name: str, **options: Any) -> Any:
    return core.create_namespaced_config_map("default", {"metadata": {"name": name}}, **options)


def test_requests_are_lost(cluster: BlockingCluster, core: client.CoreV1Api) -> None:
    cluster.drop(1.0, "podium-admin")
    with pytest.raises(HTTPError):
        create_config_map(core, "lost")
    cluster.heal()
    core.list_node()


@pytest.mark.parametrize(
    ("code", "reason"),
    [(409, "Conflict"), (429, "TooManyRequests"), (500, "InternalError"), (503, "ServiceUnavailable")],
)
def test_requests_are_refused(cluster: BlockingCluster, core: client.CoreV1Api, code: int, reason: str) -> None:
    cluster.faults.refuse(code, verb="create", path="configmaps", times=1, retry_after=7)
    core.list_namespaced_config_map("default")
    core.create_namespaced_secret("default", {"metadata": {"generateName": "a"}})
    with pytest.raises(client.ApiException) as refused:
        create_config_map(core, f"refused-{code}")
    assert (refused.value.status, json.loads(refused.value.body)["reason"]) == (code, reason)
    assert refused.value.headers["Retry-After"] == "7"
    create_config_map(core, f"refused-{code}")


def test_streams_are_refused_too(cluster: BlockingCluster, core: client.CoreV1Api) -> None:
    cluster.faults.refuse(500, path="*/log", verb="get")
    with pytest.raises(client.ApiException, match="500"):
        core.read_namespaced_pod_log("any", "default")


def test_one_client_is_chosen_by_its_user_agent(cluster: BlockingCluster, core: client.CoreV1Api) -> None:
    cluster.faults.refuse(503, "operator/*")
    core.list_node()
    core.api_client.user_agent = "operator/1.0"
    with pytest.raises(client.ApiException, match="503"):
        core.list_node()


@pytest.mark.parametrize("applied", [False, True])
def test_a_write_times_out_before_or_after_its_commit(
    cluster: BlockingCluster, core: client.CoreV1Api, applied: bool
) -> None:
    name = f"timed-out-{applied}".lower()
    cluster.faults.time_out(0.01, applied=applied, path="*/configmaps", verb="create")
    with pytest.raises(client.ApiException) as refused:
        create_config_map(core, name)
    assert refused.value.status == 504
    assert (cluster.find(f"configmap/{name}") is not None) is applied


def test_a_write_arrives_after_its_caller_gave_up(cluster: BlockingCluster, core: client.CoreV1Api) -> None:
    cluster.do(Late(1.0, 0.1, "podium-admin"))
    with pytest.raises(HTTPError):
        create_config_map(core, "late")
    cluster.wait("configmap/late", "exists")


def test_an_outage_ends_by_itself(cluster: BlockingCluster, core: client.CoreV1Api) -> None:
    cluster.faults.outage(3.0)
    with pytest.raises(HTTPError):
        core.list_node()
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        try:
            core.list_node()
            return
        except HTTPError:
            time.sleep(0.05)
    pytest.fail("the outage did not end")


def test_a_watch_is_cut(cluster: BlockingCluster, core: client.CoreV1Api) -> None:
    create_config_map(core, "watched")
    stream = watch.Watch().stream(core.list_namespaced_config_map, "default")
    next(stream)
    threading.Timer(0.1, lambda: cluster.faults.cut_watches("configmaps", "podium-admin")).start()
    with pytest.raises(HTTPError):
        for _ in stream:
            pass


def test_a_silent_watch_gets_no_more_events(cluster: BlockingCluster, core: client.CoreV1Api) -> None:
    response = core.list_namespaced_service_account(
        "default",
        watch=True,
        resource_version=core.list_node().metadata.resource_version,
        _preload_content=False,
        _request_timeout=1.0,
    )
    assert cluster.faults.cut_watches("serviceaccounts", silent=True)
    core.create_namespaced_service_account("default", {"metadata": {"name": "unseen"}})
    with pytest.raises(HTTPError):
        response.read(1)


@pytest.mark.parametrize("injected", [False, True])
def test_a_revision_expires(cluster: BlockingCluster, core: client.CoreV1Api, injected: bool) -> None:
    old = create_config_map(core, f"old-{injected}".lower()).metadata.resource_version
    create_config_map(core, f"new-{injected}".lower())
    if injected:
        cluster.faults.refuse(410, verb="watch")
    else:
        cluster.do(Compact())
    response = core.list_namespaced_config_map("default", watch=True, resource_version=old, _preload_content=False)
    event = json.loads(response.data)
    assert (response.status, event["type"], event["object"]["code"]) == (200, "ERROR", 410)


def test_a_wait_in_virtual_time_leaves_a_client_the_time_to_react() -> None:
    with Cluster.start(nodes=0, serve=True, clock="virtual") as cluster:
        core = client.CoreV1Api(config.new_client_from_config_dict(json.loads(cluster.kubeconfig())))
        core.list_node()

        def react() -> None:
            time.sleep(1.0)
            create_config_map(core, "made")

        reacting = threading.Thread(target=react)
        reacting.start()
        cluster.wait("configmap/made", "exists", timeout=60)
        reacting.join()
        core.api_client.close()


def test_the_requests_of_a_client_are_known(cluster: BlockingCluster, core: client.CoreV1Api) -> None:
    core.api_client.user_agent = "known/1.0"
    create_config_map(core, "known")
    core.patch_namespaced_config_map("known", "default", {"data": {"a": "b"}})
    with pytest.raises(client.ApiException):
        core.read_namespaced_config_map("unknown", "default")
    cluster.drop(1.0, "known/*")
    with pytest.raises(HTTPError):
        core.list_node()
    requests = [
        (request.verb, request.path.rpartition("/")[2], request.code) for request in cluster.list_requests("known/*")
    ]
    assert requests == [
        ("create", "configmaps", 201),
        ("patch", "known", 200),
        ("get", "unknown", 404),
        ("list", "nodes", 0),
    ]
    (written,) = cluster.list_requests("known/*", verb="patch", path="configmaps")
    assert written.body == {"data": {"a": "b"}}
