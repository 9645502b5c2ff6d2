"""The chain of ``podium why``: who did what, and why a pod has its node."""

import re
import sys
from contextlib import closing
from pathlib import Path

import pytest

from actors import LoopClock
from orchestrator import Behaviour, Cluster, Rule
from orchestrator.apiserver.offloading import Offloader
from orchestrator.client.kinds import CONFIGMAPS, PODS
from orchestrator.client.protocol import Identity
from orchestrator.diagnostics.fields import changed_fields
from orchestrator.diagnostics.report import format_chain
from orchestrator.diagnostics.search import Subject
from orchestrator.store.protocol import Compact, Get
from orchestrator.ui.reasons import build_chain_response, build_why_response
from tests.diagnostics.restricted_user import JANE, READS_PODS
from tests.diagnostics.situations import pod, workload


def normalize_chain(text: str) -> list[str]:
    """The lines after the heading, without revisions, times and generated names."""
    text = re.sub(r"web-[0-9a-f]{8,10}(-\w{5})?", lambda match: "web-R-P" if match[1] else "web-R", text)
    chain = text.partition("who did what):\n")[2]
    return [re.sub(r"^ *(\d+ +(\w+ ago)?)? *|, because of \d+", "", line) for line in chain.splitlines()]


async def get_only_pod_name(cluster: Cluster) -> str:
    (only,) = await cluster.list("pods")
    return only.metadata.name


@pytest.mark.cluster(nodes=1)
async def test_a_crash_is_traced_to_the_change_of_the_image(cluster: Cluster) -> None:
    cluster.behave(Rule(Behaviour(run_seconds=0.5, exit_code=3), image="bad:*"))
    await cluster.apply(workload())
    await cluster.advance(seconds=10)
    await cluster.apply(workload(image="bad:1"))
    await cluster.advance(seconds=5)
    explanation = await cluster.why("deployment/web", chain=True)
    assert "ended with exit code 3" in explanation.splitlines()[0]
    assert normalize_chain(explanation)[:5] == [
        "system:admin changed deployment/web",
        "spec.template.spec.containers.main.image: app:1 -> bad:1",
        "the deployment controller created replicaset/web-R",
        "the replicaset controller created pod/web-R-P",
        "the scheduler bound pod/web-R-P to node-1",
    ]
    assert "-> CrashLoopBackOff, restart 1" in explanation
    assert explanation.endswith("Why node-1: the only node")


@pytest.mark.cluster(nodes=1)
async def test_a_removed_pod_is_traced_to_the_user_who_scaled_down(cluster: Cluster) -> None:
    await cluster.apply(workload())
    await cluster.advance(seconds=5)
    name = await get_only_pod_name(cluster)
    await cluster.apply(workload(more="replicas: 0"))
    await cluster.advance(seconds=5)
    explanation = normalize_chain(await cluster.why("pod", name, chain=True))
    assert explanation[explanation.index("system:admin changed deployment/web") :][:6] == [
        "system:admin changed deployment/web",
        "spec.replicas: 1 -> 0",
        "the deployment controller changed replicaset/web-R",
        "spec.replicas: 1 -> 0",
        "the replicaset controller began to delete pod/web-R-P",
        "the kubelet of node-1 changed pod/web-R-P",
    ]
    assert "the kubelet of node-1 removed pod/web-R-P" in explanation


@pytest.mark.cluster(nodes=4, cpu="4")
async def test_filters_and_scores_are_those_at_the_time_of_the_binding(cluster: Cluster) -> None:
    await cluster.apply("{apiVersion: v1, kind: Node, metadata: {name: node-4}, spec: {unschedulable: true}}")
    for number, cpu in ((1, 3), (2, 1)):
        await cluster.apply(pod(f"other-{number}", container=cpu_request(cpu), spec=f"nodeName: node-{number}"))
    await cluster.advance(seconds=1)
    await cluster.apply(pod(container=cpu_request(2)))
    await cluster.wait("pod/web", "Ready")
    await cluster.delete("pod/other-1")
    await cluster.advance(seconds=5)
    verdict, first, second, best, other = normalize_chain(await cluster.why("pod/web", chain=True))[-5:]
    assert verdict == "Why node-3: 2 of 4 nodes fit, and it had the highest score"
    assert {first, second} == {"refused: 1 node(s) were unschedulable", "refused: 1 Insufficient cpu"}
    assert re.match(r"node-3  \d+ \(NodeResourcesFit 74", best)
    assert re.match(r"node-2  \d+ \(NodeResourcesFit 62", other)


def cpu_request(cpu: int) -> str:
    return f"resources: {{requests: {{cpu: {cpu}}}}}"


@pytest.mark.slow
@pytest.mark.cluster(nodes=5, cpu="8")
async def test_the_replay_agrees_with_the_scheduler_about_each_pod_of_a_burst(cluster: Cluster) -> None:
    await cluster.apply(workload(more="replicas: 17", container=cpu_request(1)))
    await cluster.wait("deployment/web", "Available")
    for item in await cluster.list("pods"):
        explanation = await cluster.why("pod", item.metadata.name, chain=True)
        assert re.search(rf"Why {item.spec.nodeName}: 5 of 5 nodes fit, and it .* the highest score", explanation), (
            explanation
        )


@pytest.mark.cluster(nodes=1)
async def test_a_user_learns_nothing_of_what_they_may_not_read(cluster: Cluster) -> None:
    cluster.behave(Rule(Behaviour(pull_error="denied"), image="app:*"))
    await cluster.apply(READS_PODS)
    await cluster.apply("{apiVersion: v1, kind: Secret, metadata: {name: login}}")
    await cluster.apply(workload(template="imagePullSecrets: [{name: login}]"))
    await cluster.apply(pod("large", container=cpu_request(500)))
    await cluster.advance(seconds=5)
    (name,) = [item.metadata.name for item in await cluster.list("pods", app="web")]
    web, large = Subject(PODS, "default", name), Subject(PODS, "default", "large")
    with cluster._runtime.let_time_pass():
        response = await build_chain_response(
            cluster._runtime.api, JANE, web, cluster._runtime.components.explain_placement
        )
        cause, waiting = (
            await build_why_response(cluster._runtime.api, JANE, web),
            await build_why_response(cluster._runtime.api, JANE, large),
        )
    assert {step["object"] for step in response["steps"]} == {web.title}
    assert response["placement"]["sentence"] == "cannot be told: you may not list all nodes"
    assert cause["sentence"].endswith(": denied"), "neither its node nor its Secret is said to be missing"
    assert cause["unchecked"] == "nodes, replicasets, secrets, which you may not read"
    assert waiting["sentence"] == "pod/large fits no node: 1 Insufficient cpu"


@pytest.mark.slow
@pytest.mark.real_loop
async def test_the_chain_outlives_the_history_of_the_store(tmp_path: Path) -> None:
    async with Cluster(2, data_dir=tmp_path, history=True) as cluster:
        await cluster.apply(workload())
        await cluster.wait("deployment/web", "Available")
        name = await get_only_pod_name(cluster)
        before = normalize_chain(await cluster.why("pod", name, chain=True))
        await cluster._runtime.store.ask(Compact((await cluster._runtime.store.ask(Get([]))).revision))
        assert normalize_chain(await cluster.why("pod", name, chain=True)) == before
    assert before[0] == "system:admin created deployment/web"
    assert "2 of 2 nodes fit, and it was drawn from the 2 with the highest score" in before[-3]


def test_the_values_of_a_secret_are_hidden() -> None:
    def secret(value: str) -> dict:
        annotations = {"kubectl.kubernetes.io/last-applied-configuration": value}
        return {"kind": "Secret", "metadata": {"annotations": annotations}, "data": {"code": value}}

    assert changed_fields(secret("b2xk"), secret("bmV3")) == ("data.code: *** (before) -> *** (after)",)


@pytest.mark.parametrize(
    "status", [7, {"conditions": "none"}, {"conditions": [3, {}]}, {"containerStatuses": [{"state": 1}]}]
)
def test_a_custom_object_may_have_any_status(status: object) -> None:
    changed = changed_fields({"metadata": {}}, {"metadata": {}, "spec": {"size": 1}, "status": status})
    assert "spec.size: none -> 1" in changed


def test_values_stay_text_on_a_terminal() -> None:
    step = {"revision": 7, "time": "", "by": "ann", "did": "changed x", "cause": 0, "fields": ["a: 1 -> \x1b[2J\nb"]}
    assert list(format_chain({"steps": [step], "placement": None}, 0.0))[-1].strip() == "a: 1 -> \\x1b[2J\\nb"


@pytest.mark.real_loop
async def test_the_server_compares_versions_outside_the_event_loop() -> None:
    admin, subject = Identity("admin", ("system:masters",)), Subject(CONFIGMAPS, "default", "settings")
    calls_on_loop = set()
    async with Cluster(0) as cluster:
        for color in ("red", "blue"):
            settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}}
            await cluster.apply({**settings, "data": {"color": color}})
        with closing(Offloader(LoopClock())) as offloader:
            sys.setprofile(lambda frame, *_: calls_on_loop.add(frame.f_code))
            try:
                chain = await build_chain_response(cluster._runtime.api, admin, subject, None, offloader=offloader)
            finally:
                sys.setprofile(None)
    assert chain["steps"][-1]["fields"] == ["data.color: red -> blue"]
    assert build_chain_response.__code__ in calls_on_loop
    assert changed_fields.__code__ not in calls_on_loop
