"""The objects of built-in controllers are validated after admission, like those of any client."""

import pytest

from orchestrator import Cluster
from tests.apiserver.writes.injector import build_injector


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet", "Job"])
async def test_a_pod_that_admission_made_invalid_is_refused(kind):
    template = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": "web:1"}]}}
    spec = {"selector": {"matchLabels": {"app": "web"}}, "template": template}
    if kind == "Job":
        template["spec"]["restartPolicy"], spec = "Never", {"template": template}
    api_version = "batch/v1" if kind == "Job" else "apps/v1"
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await cluster.apply(build_injector('[JSONPatch{op: "add", path: "/spec/containers/0/image", value: "web:1 "}]'))
        await cluster.apply({"apiVersion": api_version, "kind": kind, "metadata": {"name": "web"}, "spec": spec})
        await cluster.advance(seconds=10)
        assert not await cluster.list("pods")
        messages = [event.message for event in await cluster.list("events") if event.reason == "FailedCreate"]
        assert "must not have leading or trailing whitespace" in messages[0]
