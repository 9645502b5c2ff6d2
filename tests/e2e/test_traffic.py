"""No request to a Service or an Ingress fails while their pods are updated, deleted and drained.

``pytest -m nightly FILE`` runs it. The pods have a readiness probe, and sleep before they are stopped, as
``docs/guides/expose-services.md`` advises.
"""

import os
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.conftest import RUNTIMES
from tests.e2e.daemon import Daemon
from tests.e2e.images import require_docker
from tests.e2e.load_generator import MIN_RATE, LoadGenerator
from tests.e2e.space import NamespaceClient
from tests.e2e.traffic import deploy_web, start_daemon

pytestmark = [pytest.mark.nightly, pytest.mark.skipif(os.geteuid() != 0, reason="cluster addresses need root")]


@pytest.fixture(params=RUNTIMES)
def space(request: pytest.FixtureRequest, newest_kubectl: Path, tmp_path: Path) -> Iterator[NamespaceClient]:
    """A cluster of two nodes."""
    if request.param == "docker":
        require_docker()
    with start_daemon(Daemon(tmp_path, request.param, newest_kubectl, nodes=2)) as namespace:
        yield namespace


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
