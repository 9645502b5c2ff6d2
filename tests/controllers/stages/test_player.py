"""Stages in a cluster in virtual time."""

import re
from typing import Any

import pytest

from orchestrator import Cluster
from tests.controllers.stages.manifests import DEFINITION, READY, pod, stage

CONFIGURATION = """
apiVersion: v1
kind: ConfigMap
metadata: {name: of-{{ .metadata.name }}}
data: {node: {{ .spec.nodeName }}}
"""
FAILED = "{phase: Failed, reason: {{ .metadata.labels.why | Quote }}}"


async def install_stages(cluster: Cluster, *stages: Any) -> None:
    await cluster.apply(DEFINITION)
    await cluster.wait("crd/stages.kwok.x-k8s.io", "Established")
    for manifest in stages:
        await cluster.apply(manifest)
    await cluster.advance(seconds=0.1)


@pytest.mark.cluster(nodes=1)
async def test_pods_follow_their_stages_with_delays(cluster: Cluster) -> None:
    present, deleting = (
        (".metadata.deletionTimestamp", "DoesNotExist", ""),
        (".metadata.deletionTimestamp", "Exists", ""),
    )
    event = {"type": "Warning", "reason": "Slow", "message": "it took a minute"}
    await install_stages(
        cluster,
        stage(
            *("ready", "Pod", present, (".status.phase", "In", "Pending")),
            delay={"durationMilliseconds": 60_000},
            steps=[
                {"event": event},
                {"patch": {"subresource": "status", "root": "status", "template": READY}},
                {"patch": {"type": "merge", "template": "{metadata: {labels: {seen: {{ .status.phase }}}}}"}},
                {"finalizers": {"add": [{"value": "example.com/held"}]}},
                {"apply": {"template": CONFIGURATION}},
            ],
        ),
        stage(
            *("delete", "Pod", deleting),
            delay={"durationMilliseconds": 5000},
            steps=[{"finalizers": {"empty": True}}, {"delete": True}],
        ),
    )
    await cluster.apply(pod("web"))
    await cluster.advance(seconds=59)
    assert (await cluster.get("pod/web")).status.phase == "Pending"
    await cluster.advance(seconds=2)
    web = await cluster.get("pod/web")
    assert (web.status.phase, web.metadata.finalizers) == ("Running", ["example.com/held"])
    assert (web.metadata.labels.seen, (await cluster.get("configmap/of-web")).data.node) == ("Pending", "node-1")
    assert web.status.podIP.startswith("10.")
    assert [item.message for item in await cluster.list("events") if item.reason == "Slow"] == ["it took a minute"]
    await cluster.delete("pod/web")
    await cluster.advance(seconds=4)
    assert await cluster.find("pod/web") is not None
    await cluster.wait("pod/web", "deleted", timeout=2)


@pytest.mark.cluster(nodes=1)
async def test_a_pod_runs_as_usual_until_a_stage_selects_it(cluster: Cluster) -> None:
    chosen, running = (".metadata.labels.why", "Exists", ""), (".status.phase", "In", "Running")
    await install_stages(
        cluster,
        stage("fail", "Pod", chosen, running, delay={"durationMilliseconds": 3000}, next={"statusTemplate": FAILED}),
    )
    await cluster.apply(pod("fine"))
    await cluster.apply(pod("chosen", why="Tested"))
    await cluster.advance(seconds=2)
    assert (await cluster.get("pod/chosen")).status.phase == "Running"
    await cluster.advance(minutes=10)
    chosen_pod = await cluster.get("pod/chosen")
    assert (chosen_pod.status.phase, chosen_pod.status.reason) == ("Failed", "Tested")
    assert (await cluster.get("pod/fine")).status.phase == "Running"
    for name in ("fine", "chosen"):
        await cluster.delete(f"pod/{name}")
        await cluster.wait(f"pod/{name}", "deleted", timeout=40)


@pytest.mark.cluster(nodes=2)
async def test_nodes_fail_and_go_by_stages(cluster: Cluster) -> None:
    lost = "{conditions: [{type: Ready, status: 'False', reason: Tested, message: {{ NodeName }} {{ NodeIP }}}]}"
    label = ".metadata.labels.fate"
    await install_stages(
        cluster,
        stage("break", "Node", (label, "In", "breaks"), next={"statusTemplate": lost}),
        stage("end", "Node", (label, "In", "ends"), delay={"durationMilliseconds": 600_000}, next={"delete": True}),
    )
    for name, fate in (("node-1", "breaks"), ("node-2", "ends")):
        node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": {"fate": fate}}}
        await cluster.apply(node)
    await cluster.advance(minutes=6)
    [ready] = [
        condition for condition in (await cluster.get("node/node-1")).status.conditions if condition.type == "Ready"
    ]
    assert (ready.status, ready.reason) == ("False", "Tested")
    assert re.fullmatch(r"node-1 [0-9.]+", ready.message)
    await cluster.advance(minutes=5)
    assert [node.metadata.name for node in await cluster.list("nodes")] == ["node-1"]


@pytest.mark.cluster(nodes=1)
async def test_a_wrong_stage_is_reported(cluster: Cluster) -> None:
    await install_stages(cluster, stage("odd", "Pod", (".a |", "Exists", "")))
    await cluster.advance(seconds=5)
    [event] = [item for item in await cluster.list("events", namespace=None) if item.reason == "InvalidStage"]
    assert event.involvedObject.name == "odd"
    await cluster.apply(pod("web"))
    await cluster.wait("pod/web", "Ready")


@pytest.mark.cluster(nodes=1)
async def test_a_selector_that_fails_is_reported(cluster):
    selector = {"matchExpressions": [{"cel": {"expression": "self.spec.hostNetwrok"}}]}
    await install_stages(cluster, stage("odd", "Pod", selector=selector))
    await cluster.apply(pod("web"))
    await cluster.wait("pod/web", "Ready")
    await cluster.advance(seconds=5)
    [event] = [item for item in await cluster.list("events", namespace=None) if item.reason == "SelectorFailed"]
    assert (event.involvedObject.name, event.message) == ("odd", "self.spec.hostNetwrok: no such key: hostNetwrok")


async def test_a_simulated_node_is_selected_by_the_phase_that_kwok_gives_its_nodes():
    failure = {"statusTemplate": 'conditions: [{type: Ready, status: "False", reason: Staged}]'}
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await install_stages(cluster, stage("fail", "Node", (".status.phase", "In", "Running"), next=failure))
        [node] = await cluster.list("nodes")
        assert "Staged" in [condition.reason for condition in node.status.conditions]


async def test_a_stage_for_another_kind_gets_an_event():
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await install_stages(cluster, stage("bind", "PersistentVolumeClaim", next={"delete": True}))
        await cluster.advance(seconds=2)
        [event] = [event for event in await cluster.list("events") if event.reason == "UnsupportedStage"]
        assert "PersistentVolumeClaim" in event.message
