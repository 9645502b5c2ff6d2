"""A user's tests on one shared cluster, in order. ``test_fixtures.py`` runs them."""

import asyncio

import freezegun
import pytest

from podium import Behaviour, Cluster, Controller, Rule

pytestmark = pytest.mark.cluster(nodes=2, shared=True)
LEFT_BEHIND = []


class Idle(Controller, kind="secrets"):
    def plan(self, obj, observed, now):
        return None


def pod(image, node):
    spec = {"nodeName": node, "restartPolicy": "Never", "containers": [{"name": "main", "image": image}]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": image}, "spec": spec}


@pytest.fixture(scope="module", autouse=True)
def first_signature_in_frozen_time():
    with freezegun.freeze_time(real_asyncio=True):
        Cluster.start(nodes=0, serve=True).stop()


@pytest.fixture(scope="module", autouse=True)
def prepared(first_signature_in_frozen_time, shared_cluster):
    shared_cluster.behave(Rule(Behaviour(run_seconds=0.01), image="batch*"))
    shared_cluster.faults.fail_pull("missing*")


def test_breaks_everything(cluster):
    cluster.run(Idle)
    LEFT_BEHIND.extend([cluster.beside(asyncio.Event().wait()), cluster.watch("pods")])
    cluster.behave(Rule(Behaviour(start_seconds=1000)))
    cluster.faults.fail_pull("*")
    cluster.faults.kill("node-1")
    cluster.faults.partition("node-2")
    cluster.faults.refuse(500, "nobody")
    cluster.faults.kill("server/apiserver")


async def test_finds_only_what_the_module_has_prepared(cluster):
    await cluster.run(Idle)
    await cluster.apply([pod("web", "node-1"), pod("batch", "node-2"), pod("missing", "node-1")])
    await cluster.wait("pod/web")
    await cluster.wait("pod/batch", "phase=Succeeded")
    await cluster.wait("pod/missing", lambda pod: "Pull" in pod.status.containerStatuses[0].state.waiting.reason)
    assert not (await cluster.get("node/node-1")).spec.get("taints")
    assert not LEFT_BEHIND[0].running
    assert not [path for path in cluster.system.cells if "queueing" in path]
    await (await cluster.beside(asyncio.Event().wait())).stop()


@pytest.mark.cluster(shared=False)
async def test_blocks_its_own_cluster(kubeconfig, monkeypatch):
    import lightkube
    from lightkube.resources.core_v1 import Node

    monkeypatch.setattr("orchestrator.embedding.blocked_loop.POLL_SECONDS", 0.02)
    lightkube.Client(lightkube.KubeConfig.from_file(kubeconfig), timeout=60).get(Node, "node-1")
