"""The kubelet as an actor, against the fake API server and the simulated runtime, in virtual time."""

from collections.abc import AsyncIterator
from typing import Any

import pytest

from actors.testing import Probe
from orchestrator.client.kinds import LEASES, NODES, PODS
from orchestrator.client.nodes.sessions import STDOUT, OpenLog, Output, SessionFinished
from orchestrator.client.nodes.usage import ContainerTermination, NodeStats
from orchestrator.kubelet.messages import StopPods
from orchestrator.kubelet.node.objects import LEASE_NAMESPACE
from orchestrator.kubelet.probes.prober import ProbeResult
from orchestrator.kubelet.runtime.behaviour import Behaviour, Behaviours, Rule
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from tests.kubelet.harness import KubeletHarness
from tests.kubelet.pod_builders import container, manifest


class CountingRuntime(SimulatedRuntime):
    """Counts the calls of probes."""

    asked = 0

    def passes_probe(self, container_id: str, *, readiness: bool, path: str = "") -> bool:
        self.asked += 1
        return super().passes_probe(container_id, readiness=readiness, path=path)


class PodLifecycleHarness(KubeletHarness):
    """A node with helpers that create one pod and read its status."""

    RUNTIME = CountingRuntime

    async def create(self, *containers: dict[str, Any], **spec: Any) -> dict[str, Any]:
        return await self.client.create(PODS, manifest(*containers, **spec))

    async def status(self, name: str = "web", after: float = 0.2) -> dict[str, Any]:
        await self.clock.sleep(after)
        status: dict[str, Any] = (await self.client.get(PODS, name, "default"))["status"]
        return status

    def writes(self) -> int:
        return self.fake_api.requests.get("patch pods/status", 0)


@pytest.fixture
async def node() -> AsyncIterator[PodLifecycleHarness]:
    async with PodLifecycleHarness.start() as harness:
        yield harness


def get_ready_status(status: dict[str, Any]) -> str:
    return str(next(condition["status"] for condition in status["conditions"] if condition["type"] == "Ready"))


async def test_it_registers_its_node_and_renews_its_lease(node: PodLifecycleHarness) -> None:
    await node.start_kubelet()
    await node.clock.sleep(1.0)
    stored = await node.client.get(NODES, "node-1")
    assert stored["metadata"]["labels"]["kubernetes.io/hostname"] == "node-1"
    assert {condition["type"]: condition["status"] for condition in stored["status"]["conditions"]}["Ready"] == "True"
    before = (await node.client.get(LEASES, "node-1", LEASE_NAMESPACE))["spec"]["renewTime"]
    await node.clock.sleep(11.0)
    assert (await node.client.get(LEASES, "node-1", LEASE_NAMESPACE))["spec"]["renewTime"] > before


async def test_a_pod_becomes_ready_with_one_status_write(node: PodLifecycleHarness) -> None:
    await node.start_kubelet()
    await node.create()
    status = await node.status()
    assert (status["phase"], get_ready_status(status), node.writes()) == ("Running", "True", 1)


async def test_a_restarted_kubelet_runs_pods_created_meanwhile(node: PodLifecycleHarness) -> None:
    await node.start_kubelet()
    await node.create()
    assert node.system.kill("kubelet")
    await node.client.create(PODS, manifest(name="late"))
    status = await node.status("late", after=5.0)
    assert status["phase"] == "Running"
    assert len(await node.runtime.pods()) == 2


async def test_a_restarted_kubelet_adopts_running_containers(node: PodLifecycleHarness) -> None:
    await node.start_kubelet()
    await node.create(container(readinessProbe={"tcpSocket": {"port": 80}}))
    before = await node.status()
    assert node.system.kill("kubelet")
    after = await node.status(after=5.0)
    assert get_ready_status(before) == "True"
    assert after["containerStatuses"] == before["containerStatuses"]
    assert after["conditions"] == before["conditions"]


async def test_a_crashing_container_backs_off(node: PodLifecycleHarness) -> None:
    await node.start_kubelet(Rule(Behaviour(run_seconds=1.0, exit_code=1), image="crash*"))
    await node.create(container(image="crash:1"))
    status = (await node.status(after=3.0))["containerStatuses"][0]
    assert (status["restartCount"], status["state"]["waiting"]["reason"]) == (1, "CrashLoopBackOff")
    status = (await node.status(after=10.0))["containerStatuses"][0]
    assert status["restartCount"] == 2


async def test_every_end_of_a_container_is_counted_once(node: PodLifecycleHarness) -> None:
    await node.start_kubelet(Rule(Behaviour(run_seconds=1.0, exit_code=3), image="crash*"))
    await node.create(container(image="crash:1"))
    await node.clock.sleep(4.0)
    assert (await node.kubelet.ask(NodeStats())).terminations == ((ContainerTermination("container", 3, "Error"), 2),)


async def test_a_restarted_kubelet_does_not_count_what_had_ended_before(node: PodLifecycleHarness) -> None:
    await node.start_kubelet(Rule(Behaviour(run_seconds=1.0), image="job*"))
    await node.create(container(image="job:1"), restartPolicy="Never")
    await node.clock.sleep(3.0)
    assert (await node.kubelet.ask(NodeStats())).terminations == (
        (ContainerTermination("container", 0, "Completed"), 1),
    )
    assert node.system.kill("kubelet")
    await node.clock.sleep(5.0)
    assert (await node.kubelet.ask(NodeStats())).terminations == ()


async def test_a_missing_image_shows_its_error_and_then_its_back_off(node: PodLifecycleHarness) -> None:
    await node.start_kubelet()
    await node.create(container(image="foo:non-existent"))
    reasons = [
        (await node.status(after=after))["containerStatuses"][0]["state"]["waiting"]["reason"] for after in (0.2, 3.0)
    ]
    assert reasons == ["ErrImagePull", "ImagePullBackOff"]


async def test_an_unready_container_becomes_ready_when_its_probe_passes(node: PodLifecycleHarness) -> None:
    await node.start_kubelet(Rule(Behaviour(ready_after_seconds=4.0)))
    await node.create(container(readinessProbe={"tcpSocket": {"port": 80}, "periodSeconds": 1}))
    assert get_ready_status(await node.status(after=2.0)) == "False"
    assert get_ready_status(await node.status(after=3.5)) == "True"


async def test_a_container_that_fails_its_liveness_probe_is_restarted(node: PodLifecycleHarness) -> None:
    await node.start_kubelet(Rule(Behaviour(healthy_seconds=5.0)))
    await node.create(container(livenessProbe={"tcpSocket": {"port": 80}, "periodSeconds": 1, "failureThreshold": 2}))
    status = (await node.status(after=9.0))["containerStatuses"][0]
    assert status["restartCount"] == 1


async def test_a_probe_that_errors_neither_restarts_a_container_nor_makes_it_ready(node: PodLifecycleHarness) -> None:
    class ErringProber:
        does_io = False

        async def run_probe(self, *arguments, **options):
            return ProbeResult(False, "unexpected EOF", errored=True, has_response=True)

    await node.start_kubelet(prober=ErringProber())
    probe = {"httpGet": {"port": 80}, "periodSeconds": 1, "failureThreshold": 1}
    await node.create(container(livenessProbe=probe, readinessProbe=probe))
    status = (await node.status(after=9.0))["containerStatuses"][0]
    assert (status["restartCount"], status["started"], status["ready"]) == (0, True, False)


async def test_a_start_delay_is_seen_as_pending(node: PodLifecycleHarness) -> None:
    await node.start_kubelet(Rule(Behaviour(start_seconds=5.0)))
    await node.create()
    assert (await node.status(after=1.0))["phase"] == "Pending"
    assert (await node.status(after=5.0))["phase"] == "Running"


async def test_a_pod_of_a_job_completes(node: PodLifecycleHarness) -> None:
    await node.start_kubelet(Rule(Behaviour(run_seconds=2.0), image="task"))
    await node.create(container(image="task"), restartPolicy="Never")
    assert (await node.status(after=3.0))["phase"] == "Succeeded"


async def test_an_active_deadline_fails_the_pod(node: PodLifecycleHarness) -> None:
    await node.start_kubelet()
    await node.create(activeDeadlineSeconds=10)
    status = await node.status(after=11.0)
    assert (status["phase"], status["reason"]) == ("Failed", "DeadlineExceeded")


async def test_a_deleted_pod_has_its_grace_period_and_is_then_removed(node: PodLifecycleHarness) -> None:
    await node.start_kubelet(Rule(Behaviour(stop_seconds=3.0)))
    obj = manifest()
    obj["metadata"]["finalizers"] = ["example.com/wait"]
    await node.client.create(PODS, obj)
    await node.clock.sleep(1.0)
    await node.client.delete(PODS, "web", "default")
    await node.clock.sleep(2.0)
    [pod] = await node.runtime.pods()
    assert pod.containers[0].state == "running"
    status = await node.status(after=2.0)
    assert await node.runtime.pods() == []
    assert status["phase"] == "Succeeded"


async def test_a_deleted_pod_says_until_its_end_whether_it_serves(node: PodLifecycleHarness) -> None:
    await node.start_kubelet(Rule(Behaviour(stop_seconds=20.0)))
    probe = {"tcpSocket": {"port": 80}, "periodSeconds": 1, "failureThreshold": 1}
    obj = manifest(container(readinessProbe=probe, livenessProbe=probe))
    obj["metadata"]["finalizers"] = ["example.com/wait"]
    await node.client.create(PODS, obj)
    await node.status()
    await node.client.delete(PODS, "web", "default")
    assert get_ready_status(await node.status(after=2.0)) == "True"
    node.world.behaviours = Behaviours((Rule(Behaviour(ready=False, stop_seconds=20.0)),))
    status = await node.status(after=2.0)
    assert (get_ready_status(status), status["containerStatuses"][0]["restartCount"]) == ("False", 0)


async def test_a_pod_that_ignores_its_stop_signal_is_killed_after_the_grace_period(node: PodLifecycleHarness) -> None:
    await node.start_kubelet(Rule(Behaviour(stop_seconds=300.0)))
    obj = manifest(terminationGracePeriodSeconds=5)
    obj["metadata"]["finalizers"] = ["example.com/wait"]
    await node.client.create(PODS, obj)
    await node.clock.sleep(1.0)
    await node.client.delete(PODS, "web", "default")
    status = await node.status(after=6.0)
    assert status["containerStatuses"][0]["state"]["terminated"]["exitCode"] == 137


async def test_a_node_that_stops_gives_each_pod_its_hook_and_grace_period(node: PodLifecycleHarness) -> None:
    await node.start_kubelet(Rule(Behaviour(stop_seconds=3.0)))
    hook = {"preStop": {"sleep": {"seconds": 4}}}
    await node.create(container(lifecycle=hook))
    assert (await node.status())["phase"] == "Running"
    assert await node.kubelet.ask(StopPods(seconds=60)) == ["default/web"]
    await node.create(name="late", uid="late")
    await node.clock.sleep(6.5)
    assert await node.kubelet.ask(StopPods(seconds=53.5)) == ["default/web"]
    await node.clock.sleep(1.0)
    assert await node.kubelet.ask(StopPods(seconds=52.5)) == []
    assert (await node.status())["containerStatuses"][0]["state"]["terminated"]["exitCode"] == 0
    assert [pod.name for pod in await node.runtime.pods()] == ["web"]


@pytest.mark.parametrize(("limits", "expected"), [((5,), 5.0), ((60,), 20.0), ((60, 2), 3.0)])
async def test_a_node_that_stops_kills_what_still_runs_at_the_earliest_deadline(
    node: PodLifecycleHarness, limits: tuple[int, ...], expected: float
) -> None:
    await node.start_kubelet(Rule(Behaviour(stop_seconds=300.0)))
    await node.create(terminationGracePeriodSeconds=20)
    await node.clock.sleep(1.0)
    began = node.clock.monotonic()
    for limit in limits:
        await node.kubelet.ask(StopPods(seconds=limit))
        await node.clock.sleep(1.0)
    while await node.kubelet.ask(StopPods(seconds=60)):
        await node.clock.sleep(0.1)
    assert node.clock.monotonic() - began == pytest.approx(expected, abs=0.2)


async def test_after_the_state_has_gone_back_the_node_runs_the_pods_of_the_state(node: PodLifecycleHarness) -> None:
    await node.start_kubelet(Rule(Behaviour(stop_seconds=10.0)))
    await node.create()
    await node.create(name="deleted", uid="deleted")
    objects, revision = dict(node.fake_api.objects), node.fake_api.revision
    await node.create(name="undone", uid="undone")
    await node.clock.sleep(1.0)
    await node.client.patch(PODS, "web", "default", {"spec": {"containers": [container(image="nginx:2")]}})
    await node.clock.sleep(60.0)
    await node.client.patch(PODS, "deleted", "default", {"metadata": {"finalizers": ["example.com/wait"]}})
    await node.client.delete(PODS, "deleted", "default")
    await node.clock.sleep(1.0)
    node.fake_api.roll_back(objects, revision)
    assert [(await node.status(name, after=60.0))["phase"] for name in ("web", "deleted")] == ["Running"] * 2
    images = {pod.name: (pod.containers[-1].image, pod.containers[-1].state) for pod in await node.runtime.pods()}
    assert images == {"web": ("nginx:1", "running"), "deleted": ("nginx:1", "running")}


async def test_a_pod_without_an_api_object_is_removed(node: PodLifecycleHarness) -> None:
    await node.start_kubelet()
    await node.create()
    await node.clock.sleep(1.0)
    await node.client.delete(PODS, "web", "default")
    await node.clock.sleep(1.0)
    assert await node.runtime.pods() == []


async def test_a_pod_with_a_used_host_port_fails(node: PodLifecycleHarness) -> None:
    await node.start_kubelet()
    port = container(ports=[{"containerPort": 80, "hostPort": 8080}])
    await node.create(port)
    await node.clock.sleep(2.0)
    await node.client.create(PODS, manifest(port, name="second"))
    assert (await node.status("web"))["phase"] == "Running"
    status = await node.status("second")
    assert (status["phase"], status["reason"]) == ("Failed", "NodePorts")


async def test_a_pod_that_names_the_node_must_fit_it(node: PodLifecycleHarness) -> None:
    await node.start_kubelet()
    await node.create(container(resources={"requests": {"cpu": "1000"}}))
    status = await node.status()
    assert (status["phase"], status["reason"]) == ("Failed", "OutOfcpu")
    await node.client.create(PODS, manifest(name="windows", os={"name": "windows"}))
    status = await node.status("windows")
    assert (status["phase"], status["reason"]) == ("Failed", "PodOSNotSupported")


async def test_each_of_many_pods_has_one_status_write(node: PodLifecycleHarness) -> None:
    await node.start_kubelet()
    for number in range(20):
        await node.client.create(PODS, manifest(name=f"web-{number}"))
    await node.clock.sleep(1.0)
    assert node.writes() == 20
    phases = {pod["status"]["phase"] for pod in (await node.client.list(PODS)).objects()}
    assert phases == {"Running"}


async def test_a_kubelet_reports_resource_usage(node: PodLifecycleHarness) -> None:
    await node.start_kubelet(Rule(Behaviour(cpu_millis=100.0, memory_bytes=1000)))
    await node.create()
    await node.clock.sleep(10.0)
    usage = await node.kubelet.ask(NodeStats())
    assert (usage.node, usage.memory_bytes, usage.pods[0].name) == ("node-1", 1000, "web")


async def test_a_log_is_streamed_to_the_subscriber(node: PodLifecycleHarness) -> None:
    await node.start_kubelet(Rule(Behaviour(log_lines=("one", "two"))))
    pod = await node.create()
    await node.clock.sleep(1.0)
    probe = await Probe.spawn(node.system)
    await node.kubelet.ask(OpenLog(pod["metadata"]["uid"], "app", probe.ref))
    assert await probe.get(Output) == Output(STDOUT, b"one\ntwo\n")
    assert await probe.get(SessionFinished) == SessionFinished()


async def test_a_simulated_pod_that_stays_healthy_is_rarely_probed(node: PodLifecycleHarness) -> None:
    await node.start_kubelet()
    await node.create(container(readinessProbe={"tcpSocket": {"port": 80}, "periodSeconds": 1}))
    assert get_ready_status(await node.status()) == "True"
    probes_before = node.runtime.asked
    await node.clock.sleep(600.0)
    assert node.runtime.asked - probes_before <= 1


async def test_new_behaviours_apply_to_healthy_pods(node: PodLifecycleHarness) -> None:
    await node.start_kubelet()
    await node.create(container(readinessProbe={"tcpSocket": {"port": 80}, "periodSeconds": 1, "failureThreshold": 1}))
    assert get_ready_status(await node.status()) == "True"
    node.world.behaviours = Behaviours((Rule(Behaviour(ready=False)),))
    assert get_ready_status(await node.status(after=2.0)) == "False"
    node.world.behaviours = Behaviours()
    assert get_ready_status(await node.status(after=2.0)) == "True"


async def test_a_flapping_container_is_probed_when_it_changes(node: PodLifecycleHarness) -> None:
    await node.start_kubelet(Rule(Behaviour(flapping=(60.0, 30.0))))
    await node.create(container(readinessProbe={"tcpSocket": {"port": 80}, "periodSeconds": 1, "failureThreshold": 1}))
    assert get_ready_status(await node.status()) == "True"
    assert get_ready_status(await node.status(after=62.0)) == "False"
    assert get_ready_status(await node.status(after=30.0)) == "True"
