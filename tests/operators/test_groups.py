"""Groups of pods that live, fail and find each other as one: LeaderWorkerSet and JobSet, by their charts."""

from typing import Any

import pytest

from tests.e2e.daemon import Daemon
from tests.e2e.images import IMAGE
from tests.e2e.space import NamespaceClient
from tests.operators.building import GoModule, import_image
from tests.operators.charts import install

pytestmark = pytest.mark.operators
GROUPS = GoModule("sigs.k8s.io/lws", "v0.10.0", replaced=("k8s.io/component-helpers v0.37.2",))
JOBS = GoModule("sigs.k8s.io/jobset", "v0.12.0")


@pytest.fixture(scope="module", autouse=True)
def controllers(cluster: Daemon) -> None:
    small = "resources.requests.cpu=10m"
    import_image("registry.k8s.io/lws/lws:main", GROUPS.program("cmd"), "/manager")
    install(cluster, GROUPS.folder() / "charts/lws", "lws", "image.manager.pullPolicy=IfNotPresent", small)
    import_image("us-central1-docker.pkg.dev/k8s-staging-images/jobset/jobset:main", JOBS.program(), "/manager")
    install(cluster, JOBS.folder() / "charts/jobset", "jobset", "image.pullPolicy=IfNotPresent", f"controller.{small}")


def pod_template(script: str) -> dict[str, Any]:
    container = {"name": "main", "image": IMAGE, "command": ["sh", "-c", script]}
    return {"spec": {"terminationGracePeriodSeconds": 1, "containers": [container]}}


def get_pod_uids(space: NamespaceClient) -> dict[str, str]:
    return {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in space.json("get", "pods")["items"]}


def test_a_group_is_replaced_with_any_of_its_pods_and_scaled_as_a_whole(space: NamespaceClient) -> None:
    template = {"size": 2, "restartPolicy": "RecreateGroupOnPodRestart", "workerTemplate": pod_template("sleep 3600")}
    groups = {
        "apiVersion": "leaderworkerset.x-k8s.io/v1",
        "kind": "LeaderWorkerSet",
        "metadata": {"name": "model"},
        "spec": {"replicas": 2, "leaderWorkerTemplate": template},
    }
    space.apply(groups)
    space("wait", "--for=condition=Available", "lws/model", "--timeout=90s")
    before = get_pod_uids(space)
    assert sorted(before) == ["model-0", "model-0-1", "model-1", "model-1-1"]
    space("delete", "pod", "model-0-1", "--wait=false")
    space.wait("the group", lambda: get_pod_uids(space).get("model-0", before["model-0"]) != before["model-0"])
    assert get_pod_uids(space)["model-1"] == before["model-1"]
    space("scale", "lws/model", "--replicas=1")
    space.wait("one group", lambda: sorted(get_pod_uids(space)) == ["model-0", "model-0-1"])
    space("delete", "lws", "model")
    space.wait("no pods", lambda: not get_pod_uids(space))


def test_jobs_find_their_leader_by_name_and_end_with_the_set(space: NamespaceClient) -> None:
    def replicated_job(name: str, script: str) -> dict[str, Any]:
        return {
            "name": name,
            "replicas": 1,
            "template": {"spec": {"backoffLimit": 0, "template": pod_template(script)}},
        }

    greet = "until wget -q -O - http://train-leader-0-0.train:8080/; do sleep 0.3; done"
    serve = "echo hello > /www/index.html; httpd -f -p 8080 -h /www"
    spec = {
        "successPolicy": {"operator": "All", "targetReplicatedJobs": ["workers"]},
        "replicatedJobs": [replicated_job("leader", serve), replicated_job("workers", greet)],
    }
    space.apply(
        {"apiVersion": "jobset.x-k8s.io/v1alpha2", "kind": "JobSet", "metadata": {"name": "train"}, "spec": spec}
    )
    space("wait", "--for=condition=Completed", "jobset/train", "--timeout=90s")
    assert "hello" in space("logs", "job/train-workers-0")
    space.wait("the leader to go", lambda: all("leader" not in name for name in get_pod_uids(space)))
