"""No request to a Service or an Ingress fails while their pods are updated, deleted and drained.

``make test-full ARGS=e2e-traffic`` runs it. The pods have a readiness probe, and sleep before they are stopped, as
``docs/guides/expose-services.md`` advises.
"""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e import workloads
from tests.e2e.conftest import RUNTIMES
from tests.e2e.daemon import Daemon
from tests.e2e.images import require_docker
from tests.e2e.load_generator import MIN_RATE, LoadGenerator
from tests.e2e.space import NamespaceClient

pytestmark = [pytest.mark.nightly, pytest.mark.skipif(os.geteuid() != 0, reason="cluster addresses need root")]
INGRESS = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "Ingress",
    "metadata": {"name": "web"},
    "spec": {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}},
}


@pytest.fixture(params=RUNTIMES)
def space(request: pytest.FixtureRequest, newest_kubectl: Path, tmp_path: Path) -> Iterator[NamespaceClient]:
    """A cluster of two nodes."""
    if request.param == "docker":
        require_docker()
    with start_daemon(Daemon(tmp_path, request.param, newest_kubectl, nodes=2)) as namespace:
        yield namespace


@contextlib.contextmanager
def start_daemon(daemon: Daemon) -> Iterator[NamespaceClient]:
    daemon.up()
    try:
        yield NamespaceClient(daemon, "traffic")
    finally:
        daemon.down("--grace-period", "1")


def deploy_web(space: NamespaceClient, replicas: int = 4) -> list[str]:
    """The addresses that lead to the pods: the Service's own, its NodePort and the Ingress."""
    deployment = workloads.web(space.runtime, "web", replicas)
    pod = deployment["spec"]["template"]["spec"]
    pod["terminationGracePeriodSeconds"] = 10
    pod["containers"][0]["lifecycle"] = {"preStop": {"sleep": {"seconds": 1}}}
    budget = {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "web"}}}
    space.apply(
        deployment,
        workloads.service("web", type="NodePort"),
        INGRESS,
        {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "web"}, "spec": budget},
    )
    space.rolled_out("web")
    ingress = space.wait(
        "the Ingress", lambda: space.json("get", "ingress", "web")["status"]["loadBalancer"]["ingress"]
    )
    port = ingress[0].get("ports", [{"port": 80}])[0]["port"]
    cluster_ip = space.json("get", "service", "web")["spec"]["clusterIP"]
    return [
        f"http://{cluster_ip}/",
        f"http://127.0.0.1:{space.node_port('web')}/",
        f"http://{ingress[0]['ip']}:{port}/",
    ]


def disturb_pods(space: NamespaceClient, disturbance: str) -> None:
    if disturbance == "updated":
        space("rollout", "restart", "deployment/web")
    elif disturbance in ("deleted", "killed"):
        options = ("--force", "--grace-period=0") if disturbance == "killed" else ()
        for pod in [item for item in space.pods("web") if "deletionTimestamp" not in item["metadata"]][:3]:
            space("delete", "pod", pod["metadata"]["name"], "--wait=false", *options)
            space.wait("four are ready", lambda: len(space.endpoints("web")) == 4)
    else:
        for node in ("node-1", "node-2"):
            space("drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--force", "--timeout=80s")
            space("uncordon", node)
    space.rolled_out("web")
    space.wait("four are ready", lambda: len(space.endpoints("web")) == 4)


def test_no_request_fails_while_pods_come_and_go(space: NamespaceClient) -> None:
    """A forced deletion skips the pod's delay, so only the requests after such a deletion must succeed."""
    load = LoadGenerator(*deploy_web(space))
    disturb_pods(space, "killed")
    load.start()
    try:
        for disturbance in ("updated", "deleted", "drained"):
            disturb_pods(space, disturbance)
            time.sleep(1)
            print(disturbance, sum(load.answers.values()), load.failures[:5])
    finally:
        load.stop()
    assert load.failures == []
    assert load.rate >= MIN_RATE
