"""A node that is stopped and started again, with and without its API server and its archive of containers."""

import asyncio
import random
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from actors import Actor, Refused, System
from actors.testing import Probe
from orchestrator.client.kinds import PODS
from orchestrator.client.nodes.sessions import OpenLog, Output
from orchestrator.client.recorder import EventRecorder
from orchestrator.cluster.nodes.shutdown import shut_down_nodes
from orchestrator.cluster.nodes.stopping import PodStopOptions, remove_pods, stop_pods, wait_for_statuses
from orchestrator.kubelet.kubelet import Kubelet
from orchestrator.kubelet.node.heartbeats import HeartbeatScheduler
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.node.registrations import RegistrationLimiter
from orchestrator.kubelet.pods.archive import ContainerArchive
from orchestrator.kubelet.probes.prober import SimulatedProber
from orchestrator.kubelet.runtime.behaviour import Behaviour, Behaviours, Rule
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.runtime.simulated_world import SimulatedWorld
from orchestrator.kubelet.volumes.volume_manager import MinimalVolumeManager
from tests.kubelet.harness import KubeletHarness
from tests.kubelet.pod_builders import container, manifest
from tests.kubelet.slow_runtime import SlowRuntime
from tests.support.degradations import read_causes

RULES = (
    Rule(Behaviour(run_seconds=1.0), image="once"),
    Rule(Behaviour(stop_exit_code=0, log_lines=("out",), error_lines=("err",)), image="finishes"),
    Rule(Behaviour(stop_exit_code=3), image="aborts"),
    Rule(Behaviour(pull_error="no such image"), image="missing"),
)
SETUP = container("setup", "once")


class RestartedNode(KubeletHarness):
    """Each start has an empty runtime, as after ``podium down``."""

    archive: ContainerArchive | None

    async def up(self, runtime_class=SlowRuntime) -> None:
        self.runtime = runtime_class(self.world)
        shared = (EventRecorder(None), RegistrationLimiter(), HeartbeatScheduler(self.clock))
        parts = (self.client, NodeConfig("node-1"), self.runtime, SimulatedProber(self.runtime), MinimalVolumeManager())
        self.kubelet = await self.system.spawn(lambda: Kubelet(*parts, *shared, archive=self.archive))
        await wait_for_statuses([self.kubelet], self.clock)

    async def down(self) -> None:
        await stop_pods([self.kubelet], PodStopOptions(), self.clock)
        await wait_for_statuses([self.kubelet], self.clock)
        await self.system.stop_actor(self.kubelet)
        await remove_pods(self.runtime, PodStopOptions(), self.archive)

    async def run_pod(self, *containers, **spec) -> dict:
        await self.up()
        self.uid = (await self.client.create(PODS, manifest(*containers, **spec)))["metadata"]["uid"]
        return await self.read_status(after=20)

    async def read_status(self, after: float = 0) -> dict:
        await asyncio.sleep(after)
        return (await self.client.get(PODS, "web", "default"))["status"]

    async def put_back(self, status: dict) -> None:
        pod = await self.client.get(PODS, "web", "default")
        await self.client.update_status(PODS, pod | {"status": status})

    async def read_log(self, **options) -> bytes:
        probe = await Probe.spawn(self.system)
        await self.kubelet.ask(OpenLog(self.uid, "app", probe.ref, **options))
        return (await probe.get(Output)).data

    async def list_started(self) -> list[str]:
        return [entry.name for pod in await self.runtime.pods() for entry in pod.containers]


async def run_inline(function, *args):
    return function(*args)


@pytest.fixture
async def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[RestartedNode]:
    monkeypatch.setattr(asyncio, "to_thread", run_inline)  # Virtual time has no threads.
    async with RestartedNode.start() as harness:
        harness.world = SimulatedWorld(harness.clock, random.Random(1), Behaviours(RULES))
        harness.archive = ContainerArchive(tmp_path)
        yield harness


def summarize(status: dict) -> tuple[str, int, int]:
    [app] = status["containerStatuses"]
    return status["phase"], app["state"]["terminated"]["exitCode"], app["restartCount"]


FINAL_EXITS = [
    ("Never", "aborts", "Failed", 3),
    ("Never", "finishes", "Succeeded", 0),
    ("OnFailure", "finishes", "Succeeded", 0),
]


@pytest.mark.parametrize(("policy", "image", "phase", "code"), FINAL_EXITS)
@pytest.mark.parametrize("stored", ["current", "running", "not started"])
async def test_a_final_exit_during_the_stop_stays_whatever_the_stored_status_says(
    node: RestartedNode, policy: str, image: str, phase: str, code: int, stored: str
) -> None:
    running = await node.run_pod(container(image=image), initContainers=[SETUP], restartPolicy=policy)
    await node.down()
    assert summarize(await node.read_status()) == (phase, code, 0)
    if stored != "current":
        await node.put_back(running if stored == "running" else {"phase": "Pending"})
    await node.up()
    assert summarize(await node.read_status()) == (phase, code, 0)
    assert summarize(await node.read_status(after=60)) == (phase, code, 0)
    assert await node.list_started() == []


@pytest.mark.parametrize("runtime_class", [SlowRuntime, SimulatedRuntime])
async def test_without_an_archive_the_status_keeps_a_pod_from_starting_twice(
    node: RestartedNode, runtime_class
) -> None:
    await node.run_pod(restartPolicy="Never")
    await node.system.stop_actor(node.kubelet)
    node.archive = None
    await node.up(runtime_class)
    assert summarize(await node.read_status(after=60)) == ("Failed", 137, 0)
    assert await node.list_started() == []


async def test_a_start_is_recorded_before_the_node_stops(node: RestartedNode) -> None:
    await node.run_pod(restartPolicy="Never")
    await node.system.stop_actor(node.kubelet)
    await node.put_back({"phase": "Pending"})
    await node.up()
    assert summarize(await node.read_status(after=60)) == ("Failed", 137, 0)


@pytest.mark.parametrize(("policy", "image", "code"), [("Always", "finishes", 0), ("OnFailure", "aborts", 3)])
@pytest.mark.parametrize("is_rolled_back", [False, True])
async def test_a_pod_that_may_restart_is_pending_until_it_runs_again(
    node: RestartedNode, policy: str, image: str, code: int, is_rolled_back: bool
) -> None:
    running = await node.run_pod(container(image=image), initContainers=[SETUP], restartPolicy=policy)
    for restarts in (1, 2, 3):
        await node.down()
        assert summarize(await node.read_status()) == ("Pending", code, restarts - 1)
        if is_rolled_back:
            await node.put_back(running)
        await node.up()
        assert summarize(await node.read_status()) == ("Pending", code, restarts - 1)
        status = await node.read_status(after=5)
        [setup], [app] = status["initContainerStatuses"], status["containerStatuses"]
        assert (status["phase"], app["ready"], app["lastState"]["terminated"]["exitCode"]) == ("Running", True, code)
        assert (setup["restartCount"], app["restartCount"]) == (restarts, restarts)


async def test_each_container_follows_its_own_restart_policy(node: RestartedNode) -> None:
    once = {"restartPolicy": "Never"}
    await node.run_pod(container(), container("task", "aborts", **once), initContainers=[SETUP | once])
    await node.down()
    await node.up()
    assert (await node.read_status(after=60))["phase"] == "Running"
    assert await node.list_started() == ["app"]


async def test_a_pod_that_never_restarts_fails_if_only_its_init_container_has_run(node: RestartedNode) -> None:
    await node.run_pod(container(image="missing"), initContainers=[SETUP], restartPolicy="Never")
    await node.down()
    await node.up()
    status = await node.read_status(after=60)
    assert (status["phase"], status["reason"], await node.list_started()) == ("Failed", "SandboxLost", [])


async def test_a_pod_that_had_not_started_starts(node: RestartedNode) -> None:
    await node.up()
    await node.client.create(PODS, manifest(restartPolicy="Never"))
    await asyncio.sleep(1)
    await node.down()
    await node.up()
    status = await node.read_status(after=60)
    assert (status["phase"], status["containerStatuses"][0]["restartCount"]) == ("Running", 0)


@pytest.mark.parametrize(("policy", "previous"), [("Never", False), ("Always", True)])
async def test_the_log_from_before_the_stop_stays_readable(node: RestartedNode, policy: str, previous: bool) -> None:
    await node.run_pod(container(image="finishes"), restartPolicy=policy)
    await node.down()
    await node.up()
    await asyncio.sleep(20)
    assert await node.read_log(previous=previous) == b"out\nerr\n"
    assert await node.read_log(previous=previous, stream="Stderr") == b"err\n"


async def test_only_the_logs_of_the_last_two_attempts_are_kept(node: RestartedNode, tmp_path: Path) -> None:
    await node.run_pod(container(image="finishes"))
    for _ in range(3):
        await node.down()
        await node.up()
        await asyncio.sleep(20)
    assert [file.name for file in (tmp_path / node.uid).rglob("*.log")] == ["app.2.log"]


async def test_a_log_that_was_not_saved_is_reported_as_missing(node: RestartedNode) -> None:
    await node.run_pod(restartPolicy="Never")
    await node.system.stop_actor(node.kubelet)
    await node.up()
    with pytest.raises(Refused, match="the node has no log of it"):
        await node.read_log()


async def test_containers_stay_in_the_runtime_if_their_end_cannot_be_recorded(
    node: RestartedNode, tmp_path: Path
) -> None:
    await node.run_pod()
    (tmp_path / node.uid).touch()
    await node.down()
    [pod] = await node.runtime.pods()
    assert (pod.sandbox.ready, [entry.state for entry in pod.containers]) == (False, ["exited"])


@pytest.mark.real_loop
async def test_an_unreadable_record_is_reported(tmp_path):
    (tmp_path / "uid/.containers").mkdir(parents=True)
    (tmp_path / "uid/.containers/containers.json").write_text("{")

    class Reader(Actor):
        async def start(self):
            assert await ContainerArchive(tmp_path).load_containers("uid") == ()

    async with System() as system:
        await system.spawn(Reader)
        assert "containers.json" in read_causes(system)["container-archive"]


@pytest.mark.parametrize(("policy", "image", "phase", "code"), FINAL_EXITS)
@pytest.mark.parametrize("is_shutdown", [False, True])
async def test_a_stop_and_a_shutdown_record_the_same_end(node, policy, image, phase, code, is_shutdown):
    await node.run_pod(container(image=image), restartPolicy=policy)
    if is_shutdown:
        await shut_down_nodes([node.kubelet], PodStopOptions(60), node.clock)
    await node.down()
    await node.up()
    status = await node.read_status(after=5)
    assert (summarize(status), status.get("reason")) == ((phase, code, 0), "Terminated" if code else None)
    reasons = {condition["type"]: condition.get("reason") for condition in status["conditions"]}
    assert reasons["DisruptionTarget"] == "TerminationByKubelet"


@pytest.mark.parametrize(("policy", "image"), [("Always", "aborts"), ("OnFailure", "aborts"), ("Never", "once")])
async def test_a_stop_does_not_mark_a_pod_that_runs_again_or_had_ended(node, policy, image):
    await node.run_pod(container(image=image), restartPolicy=policy)
    await node.down()
    assert "DisruptionTarget" not in str(await node.read_status())


async def test_only_the_end_of_a_long_log_is_saved(node, monkeypatch):
    monkeypatch.setattr("orchestrator.kubelet.pods.archive.MAX_LOG_BYTES", 50)  # One line with its timestamp fits.
    await node.run_pod(container(image="finishes"), restartPolicy="Never")
    await node.down()
    await node.up()
    assert await node.read_log() == b"err\n"


async def test_an_unchanged_record_is_not_written_again(node, tmp_path):
    await node.run_pod(restartPolicy="Never")
    (record := tmp_path / node.uid / ".containers/containers.json").unlink()
    node.runtime.tell(node.uid)
    await asyncio.sleep(1)
    assert not record.exists()
