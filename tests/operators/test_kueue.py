"""Kueue lets Jobs start when their queue has room, and lists the others through an aggregated API."""

import json
from typing import Any

import pytest

from tests.e2e.daemon import Daemon
from tests.e2e.images import IMAGE
from tests.e2e.space import NamespaceClient
from tests.operators.building import GoModule, import_image
from tests.operators.charts import install

pytestmark = pytest.mark.operators
MODULE = GoModule("sigs.k8s.io/kueue", "v0.17.8", shared=False)
IMAGE_NAME = "us-central1-docker.pkg.dev/k8s-staging-images/kueue/kueue:release-0.17"
API = "kueue.x-k8s.io/v1beta2"
PENDING = "/apis/visibility.kueue.x-k8s.io/v1beta2/clusterqueues/team/pendingworkloads"


@pytest.fixture(scope="module", autouse=True)
def controller(cluster: Daemon) -> None:
    import_image(IMAGE_NAME, MODULE.program("cmd/kueue"), "/manager")
    manager = "controllerManager.manager"
    small = f"{manager}.resources.requests.cpu=10m"
    install(cluster, MODULE.folder() / "charts/kueue", "kueue", f"{manager}.image.pullPolicy=IfNotPresent", small)


def queue_manifests() -> list[dict[str, Any]]:
    """A queue with room for one CPU."""
    flavor = {"name": "default", "resources": [{"name": "cpu", "nominalQuota": 1}]}
    spec = {"namespaceSelector": {}, "resourceGroups": [{"coveredResources": ["cpu"], "flavors": [flavor]}]}
    return [
        {"apiVersion": API, "kind": "ResourceFlavor", "metadata": {"name": "default"}},
        {"apiVersion": API, "kind": "ClusterQueue", "metadata": {"name": "team"}, "spec": spec},
        {"apiVersion": API, "kind": "LocalQueue", "metadata": {"name": "jobs"}, "spec": {"clusterQueue": "team"}},
    ]


def job(name: str, script: str) -> dict[str, Any]:
    container = {
        "name": "main",
        "image": IMAGE,
        "command": ["sh", "-c", script],
        "resources": {"requests": {"cpu": "700m"}},
    }
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": name, "labels": {"kueue.x-k8s.io/queue-name": "jobs"}},
        "spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [container]}}},
    }


def test_a_job_waits_until_its_queue_has_room(space: NamespaceClient) -> None:
    space.apply(*queue_manifests())
    space("wait", "--for=condition=Active", "clusterqueue/team", "--timeout=60s")
    space.apply(job("first", "until [ -e /tmp/go ]; do sleep 0.2; done"))
    space("wait", "--for=jsonpath={.status.ready}=1", "job/first", "--timeout=60s")
    space.apply(job("second", "true"))
    space.wait("the second Job to be listed", lambda: len(json.loads(space("get", "--raw", PENDING))["items"]) == 1)
    assert space.json("get", "job", "second")["spec"]["suspend"] is True
    pod = space("get", "pods", "-l", "job-name=first", "-o", "name").strip()
    space("exec", pod, "--", "touch", "/tmp/go")
    for name in ("first", "second"):
        space("wait", "--for=condition=Complete", f"job/{name}", "--timeout=60s")
    space("delete", "clusterqueue/team", "resourceflavor/default")
