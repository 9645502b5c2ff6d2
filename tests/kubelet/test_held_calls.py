"""A runtime or API server that holds one kind of call: whatever does not need that call continues."""

import asyncio

import pytest

from orchestrator.client.protocol import Verb
from orchestrator.kubelet.runtime.deadlines import OPERATION_SECONDS
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import SandboxConfig
from orchestrator.store.protocol import Refusal
from tests.kubelet.holding_node import CALLS, TCP_PROBE, start_node
from tests.kubelet.pod_builders import container

START_CALLS = ("observe", "create_sandbox", "ensure_image", "create_container", "start_container")


@pytest.fixture
async def node():
    async with start_node() as started:
        yield started


@pytest.mark.slow
@pytest.mark.parametrize("call", CALLS)
async def test_the_node_works_while_the_runtime_holds_one_kind_of_call(node, call):
    await node.create("crashing", container(image="crash:1"))
    await node.create("deleted", container(image="stubborn:1"))
    await node.create("job", container(image="crash:1"), restartPolicy="Never")
    await node.runtime.create_sandbox(SandboxConfig("orphan-uid", "default", "orphan", 0))
    await asyncio.sleep(0.5)
    ready = await node.condition("steady")
    node.runtime.held = call
    await node.begin_deletion("deleted")
    await node.edit("steady", lambda pod: pod["metadata"].update(labels={"synced": "again"}))
    node.fake_api.end_watches(Refusal.COMPACTED)  # The new list makes the kubelet look for orphans.
    await node.create("early")
    await node.send_requests()
    await node.check_work_continues(320)
    await node.create("late")
    await asyncio.sleep(5)
    assert (await node.status("late"))["phase"] == ("Pending" if call in START_CALLS else "Running")
    assert (await node.node_ready())[0] == ("False" if call == "observe" else "True")
    node.runtime.held = ""
    await asyncio.sleep(60)
    assert {pod.name for pod in await node.runtime.pods()} == {"steady", "crashing", "job", "early", "late"}
    assert ((await node.node_ready())[0], await node.condition("steady")) == ("True", ready)
    assert (await node.status("steady"))["containerStatuses"][0]["restartCount"] == 0


@pytest.mark.parametrize(("verb", "resource"), [(Verb.GET, "nodes"), (Verb.LIST, "pods"), (Verb.PATCH, "nodes")])
async def test_the_node_works_while_the_api_server_holds_one_kind_of_request(node, monkeypatch, verb, resource):
    send = node.client.transport.request

    async def request(self, message):
        if (message.verb, message.target.resource) == (verb, resource):
            await asyncio.sleep(50)
        return await send(message)

    monkeypatch.setattr(type(node.client.transport), "request", request)
    await asyncio.sleep(11)
    await node.create("new")
    node.fake_api.end_watches(Refusal.COMPACTED)
    await node.check_work_continues(360)
    assert (await node.status("new"))["phase"] == "Running"


async def test_a_runtime_that_lists_no_containers_is_named_by_the_node(node):
    node.runtime.held = "observe"
    await asyncio.sleep(100)
    message = "container runtime is down: it has not listed its containers for more than 60 s"
    assert await node.node_ready() == ("False", message)


async def test_one_stuck_pod_leaves_the_node_ready(node):
    node.runtime.held = ("observe", await node.create("stuck"))
    await asyncio.sleep(200)
    assert (await node.node_ready())[0] == "True"


async def test_a_silent_call_fails_at_its_deadline(node):
    node.runtime.held, began = "pods", node.clock.monotonic()
    with pytest.raises(RuntimeFailure, match=r"did not answer in time \(pods\)"):
        await node.runtime.pods()
    assert node.clock.monotonic() - began == pytest.approx(OPERATION_SECONDS)


async def test_a_probe_that_the_runtime_cannot_run_restarts_no_container(node):
    node.runtime.failing = "exec"
    await asyncio.sleep(100)
    assert (await node.status("steady"))["containerStatuses"][0]["restartCount"] == 0


async def test_during_a_pull_the_sandbox_is_reported_as_ready(node):
    node.runtime.held = "ensure_image"
    await node.create("big")
    await asyncio.sleep(3)
    assert (await node.condition("big", "PodReadyToStartContainers"))["status"] == "True"
    assert (await node.status("big"))["containerStatuses"][0]["state"] == {"waiting": {"reason": "ContainerCreating"}}


async def test_a_sidecar_is_probed_during_the_pull_of_another_container(node):
    node.runtime.held = ("ensure_image", "big:1")
    sidecar = container("proxy", restartPolicy="Always", readinessProbe=TCP_PROBE)
    await node.create("web", container(image="big:1"), initContainers=[sidecar])
    for node.prober.healthy in (True, False):
        await asyncio.sleep(40)
        assert (await node.status("web"))["initContainerStatuses"][0]["ready"] is node.prober.healthy


async def test_a_pull_is_given_up_when_the_pod_is_deleted_or_gets_another_image(node):
    node.runtime.held = ("ensure_image", "big:1")
    for name in ("deleted", "changed"):
        await node.create(name, container(image="big:1"))
    await asyncio.sleep(30)
    await node.begin_deletion("deleted")
    await node.edit("changed", lambda pod: pod["spec"]["containers"][0].update(image="small:1"))
    await asyncio.sleep(3)
    assert {pod.name for pod in await node.runtime.pods()} == {"steady", "changed"}
    assert (await node.status("changed"))["phase"] == "Running"


@pytest.mark.parametrize("failing", ["", "observe"])
async def test_a_restarted_kubelet_writes_no_status_of_an_unchanged_pod(node, failing):
    await node.create("slow-starter", container(startupProbe=TCP_PROBE, readinessProbe=TCP_PROBE))
    await asyncio.sleep(30)
    writes = node.fake_api.requests["patch pods/status"]
    node.runtime.failing = failing
    assert node.system.kill("kubelet")
    await asyncio.sleep(20)
    node.runtime.failing = ""
    await asyncio.sleep(20)
    assert node.fake_api.requests["patch pods/status"] == writes
