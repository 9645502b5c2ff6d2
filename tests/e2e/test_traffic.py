"""No request to a Service or an Ingress fails while their pods are updated, deleted, drained and killed.

``make test-full ARGS=prove-traffic`` runs it. The pods have a readiness probe, and sleep before they are stopped, as
``docs/network.md`` advises.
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
from tests.e2e.space import Space
from tests.e2e.test_load import FLOOR, Load

pytestmark = [pytest.mark.prove, pytest.mark.skipif(os.geteuid() != 0, reason="cluster addresses need root")]
INGRESS = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "Ingress",
    "metadata": {"name": "web"},
    "spec": {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}},
}


@pytest.fixture(params=RUNTIMES)
def space(request: pytest.FixtureRequest, newest_kubectl: Path, tmp_path: Path) -> Iterator[Space]:
    """A cluster of two nodes."""
    if request.param == "docker":
        require_docker()
    with serving(Daemon(tmp_path, request.param, newest_kubectl, nodes=2)) as made:
        yield made


@contextlib.contextmanager
def serving(daemon: Daemon) -> Iterator[Space]:
    daemon.up()
    try:
        yield Space(daemon, "traffic")
    finally:
        daemon.down("--grace-period", "1")


def deploy(space: Space, replicas: int = 4) -> list[str]:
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
    entrance = space.wait(
        "the Ingress", lambda: space.json("get", "ingress", "web")["status"]["loadBalancer"]["ingress"]
    )
    port = entrance[0].get("ports", [{"port": 80}])[0]["port"]
    cluster = space.json("get", "service", "web")["spec"]["clusterIP"]
    return [
        f"http://{cluster}/",
        f"http://127.0.0.1:{space.node_port('web')}/",
        f"http://{entrance[0]['ip']}:{port}/",
    ]


def disturb(space: Space, how: str) -> None:
    if how == "updated":
        space("rollout", "restart", "deployment/web")
    elif how in ("deleted", "killed"):
        more = ("--force", "--grace-period=0") if how == "killed" else ()
        for pod in [one for one in space.pods("web") if "deletionTimestamp" not in one["metadata"]][:3]:
            space("delete", "pod", pod["metadata"]["name"], "--wait=false", *more)
            space.wait("four are ready", lambda: len(space.endpoints("web")) == 4)
    else:
        for node in ("node-1", "node-2"):
            space("drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--force", "--timeout=80s")
            space("uncordon", node)
    space.rolled_out("web")
    space.wait("four are ready", lambda: len(space.endpoints("web")) == 4)


def test_no_request_fails_while_pods_come_and_go(space: Space) -> None:
    load = Load(*deploy(space))
    load.start()
    try:
        for how in ("updated", "deleted", "drained", "killed"):
            disturb(space, how)
            time.sleep(1)
            print(how, sum(load.answers.values()), load.failures[:5])
    finally:
        load.stop()
    assert load.failures == []
    assert load.rate >= FLOOR
