"""Sidecars, probes, changed images and restart rules at the end of a container's run, as with Kubernetes' kubelet."""

import asyncio
from collections import defaultdict
from functools import partial

import pytest

from actors.testing import Probe
from orchestrator.client.kinds import PODS
from orchestrator.client.nodes.sessions import OpenLog, Output
from orchestrator.client.recorder import EventRecorder
from orchestrator.kubelet.probes.prober import ProbeResult
from orchestrator.kubelet.probes.schedule import ProbeKind
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule
from orchestrator.kubelet.runtime.errors import ExecTimeout
from orchestrator.kubelet.runtime.runtime import ExecResult, RunState
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from tests.kubelet.harness import KubeletHarness
from tests.kubelet.pod_builders import container, manifest

RESTART_ALL = [{"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [42]}}]
PROBE = {"tcpSocket": {"port": 80}, "periodSeconds": 1, "failureThreshold": 1}


class RecordingRuntime(SimulatedRuntime):
    """Records when each container starts, runs its hook, and gets signals. A hook's command is its duration."""

    start_error = None
    start_seconds = 0

    def __init__(self, world, does_io):
        super().__init__(world)
        self.does_io = does_io
        self.times = defaultdict(list)

    async def observe(self, uid):
        if self.does_io:
            await asyncio.sleep(0.01)
        return await super().observe(uid)

    def record(self, step, container_id):
        self.times[step, container_id.split(".")[1]].append(self._clock.monotonic())

    async def start_container(self, container_id):
        self.record("start", container_id)
        await super().start_container(container_id)
        if self.start_seconds:
            await asyncio.sleep(self.start_seconds)
        if self.start_error:
            await super().kill_container(container_id)
        return self.start_error

    async def stop_container(self, container_id):
        self.record("signal", container_id)
        await super().stop_container(container_id)

    async def kill_container(self, container_id):
        self.record("kill", container_id)
        await super().kill_container(container_id)

    async def exec(self, container_id, command, timeout):
        self.record("hook", container_id)
        for second in range(int(command[0])):
            if second >= timeout:
                self.record("hook timeout", container_id)
                raise ExecTimeout(command, timeout)
            if self._find_container(container_id).state is not RunState.RUNNING:
                return ExecResult(137, b"")
            await asyncio.sleep(1)
        return ExecResult(0, b"")


class Node(KubeletHarness):
    """Also the prober, for which the liveness probes of the containers in ``unhealthy`` fail."""

    does_io = True
    unhealthy = ()

    async def run_probe(self, container, kind, probe, *, container_id, ip):
        self.runtime.record(kind, container_id)
        if probe.http_get is not None:
            return ProbeResult(False, "HTTP probe failed with statuscode: 500", has_response=True)
        return ProbeResult(kind is not ProbeKind.LIVENESS or container.name not in self.unhealthy)

    async def create(self, *containers, **spec):
        self.uid = (await self.client.create(PODS, manifest(*containers, **spec)))["metadata"]["uid"]

    async def set_image(self, image, field="containers"):
        pod = await self.client.get(PODS, "web", "default")
        pod["spec"][field][0]["image"] = image
        await self.client.update(PODS, pod)

    async def status(self, after):
        await asyncio.sleep(after)
        return (await self.client.get(PODS, "web", "default"))["status"]

    def first_times(self, step, *names):
        """Seconds since the start of the first container."""
        start = min(times[0] for times in self.runtime.times.values() if times)
        return [round(self.runtime.times[step, name][0] - start) for name in names]


@pytest.fixture(params=[False, True], ids=["inline", "in tasks"])
async def node(request):
    runs = defaultdict(int)

    async def exit_42_once(stage):
        runs[stage.name] += 1
        if runs[stage.name] == 1:
            await asyncio.sleep(5)
            return 42
        if stage.name != "init":
            await stage.stopping.wait()
        return 0

    async def count_and_crash(stage):
        runs[stage.name] += 1
        stage.log(f"run {runs[stage.name]}")
        await asyncio.sleep(2)
        return 1

    async with Node.start() as harness:
        harness.RUNTIME = partial(RecordingRuntime, does_io=request.param)
        await harness.start_kubelet(
            Rule(Behaviour(run_seconds=5), image="brief"),
            Rule(Behaviour(run_seconds=20), image="long"),
            Rule(Behaviour(stop_seconds=5), image="gentle"),
            Rule(Behaviour(play=exit_42_once), image="once"),
            Rule(Behaviour(play=count_and_crash), image="crash"),
            Rule(Behaviour(pull_error="not found"), image="typo"),
            prober=harness,
        )
        yield harness
        harness.runtime.power_off()


def sidecar(name, image="gentle", **fields):
    return container(name, image, restartPolicy="Always", **fields)


def pre_stop(seconds):
    return {"preStop": {"exec": {"command": [str(seconds)]}}}


async def test_the_hooks_of_sidecars_run_together_and_the_signals_follow_in_reverse_order(node):
    sidecars = [sidecar(name, lifecycle=pre_stop(1)) for name in "abc"]
    await node.create(container(image="brief"), initContainers=sidecars, restartPolicy="Never")
    assert (await node.status(after=40))["phase"] == "Succeeded"
    assert (node.first_times("hook", *"abc"), node.first_times("signal", *"abc")) == ([5, 5, 5], [16, 11, 6])


async def test_sidecars_whose_hooks_never_end_are_killed_together_after_one_grace_period(node):
    sidecars = [sidecar(name, lifecycle=pre_stop(999)) for name in "abc"]
    await node.create(container(image="brief"), initContainers=sidecars, restartPolicy="Never")
    assert (await node.status(after=40))["phase"] == "Succeeded"
    assert (node.first_times("signal", *"abc"), node.first_times("kill", *"abc")) == ([35] * 3, [37] * 3)
    assert ("hook timeout", "a") not in node.runtime.times


async def test_only_readiness_is_probed_while_an_unhealthy_container_stops(node):
    node.unhealthy = ("app",)
    liveness = PROBE | {"initialDelaySeconds": 5}
    await node.create(
        container(lifecycle=pre_stop(10), livenessProbe=liveness, readinessProbe=PROBE), restartPolicy="Never"
    )
    await asyncio.sleep(20)
    [hook_start], times = node.runtime.times["hook", "app"], node.runtime.times
    assert max(times[ProbeKind.LIVENESS, "app"]) <= hook_start
    assert sum(time > hook_start for time in times[ProbeKind.READINESS, "app"]) >= 8


async def test_no_sidecar_restarts_while_the_last_main_container_stops_for_good(node):
    node.unhealthy = ("app", "side")
    main = container(lifecycle=pre_stop(25), livenessProbe=PROBE | {"initialDelaySeconds": 10})
    side = sidecar("side", "nginx", livenessProbe=PROBE | {"initialDelaySeconds": 2})
    await node.create(main, initContainers=[side], restartPolicy="Never")
    assert (await node.status(after=60))["phase"] == "Succeeded"
    assert max(node.runtime.times["start", "side"]) < node.runtime.times["hook", "app"][0]


async def test_a_post_start_hook_holds_back_the_containers_below_it(node):
    hook = {"postStart": {"exec": {"command": ["40"]}}}
    await node.create(container("above"), container("proxy", lifecycle=hook), container())
    assert all(status["ready"] for status in (await node.status(after=45))["containerStatuses"])
    [above], [proxy], [below] = (node.runtime.times["start", name] for name in ("above", "proxy", "app"))
    assert above <= proxy <= below - 40


async def test_any_response_to_an_http_hook_is_a_success(node):
    await node.create(container(lifecycle={"postStart": {"httpGet": {"port": 80}}}))
    [status] = (await node.status(after=5))["containerStatuses"]
    assert (status["ready"], status["restartCount"]) == (True, 0)


@pytest.mark.parametrize("policy", ["Always", "OnFailure", "Never"])
async def test_a_running_container_restarts_with_a_new_image_under_every_policy(node, policy):
    await node.create(container(image="gentle"), restartPolicy=policy)
    await asyncio.sleep(1)
    await node.set_image("new")
    assert (await node.status(after=1))["containerStatuses"][0]["image"] == "gentle"
    for _ in range(100):
        [status] = (await node.status(after=0.05))["containerStatuses"]
        assert "terminated" not in status["state"]
    assert (status["image"], status["restartCount"], status["ready"]) == ("new", 1, True)


async def test_an_init_container_finishes_with_its_old_image(node):
    await node.create(initContainers=[container("init", "long")])
    await asyncio.sleep(1)
    await node.set_image("typo", "initContainers")
    [status] = (await node.status(after=30))["initContainerStatuses"]
    assert (status["image"], status["restartCount"], status["state"]["terminated"]["exitCode"]) == ("long", 0, 0)


@pytest.mark.parametrize("image", ["crash", "typo"])
async def test_a_new_image_ends_the_back_off_of_the_old_image(node, image):
    await node.create(container(image=image))
    assert "BackOff" in (await node.status(after=200))["containerStatuses"][0]["state"]["waiting"]["reason"]
    await node.set_image("new")
    assert (await node.status(after=1))["containerStatuses"][0]["ready"]


@pytest.mark.parametrize(
    ("init", "main"),
    [
        (
            [container("setup", "brief"), sidecar("side")],
            [container("a", "once", restartPolicy="Never"), container("b")],
        ),
        ([container("setup", "brief"), sidecar("side", "once")], [container("a")]),
        ([sidecar("side", "once"), container("setup", "long")], []),
        ([sidecar("side"), container("init", "once", restartPolicy="Never")], []),
    ],
    ids=["main", "sidecar", "sidecar during initialization", "init"],
)
async def test_a_rule_restarts_all_containers_once_and_each_keeps_a_last_state(node, init, main):
    def add_rules(containers):
        return [
            entry | {"restartPolicyRules": RESTART_ALL} if entry["image"] == "once" else entry for entry in containers
        ]

    await node.create(*add_rules(main), initContainers=add_rules(init), restartPolicy="Never")
    status = await node.status(after=60)
    restarted = status["initContainerStatuses"] + (status["containerStatuses"] if main else [])
    outcomes = {(entry["restartCount"], entry["lastState"]["terminated"]["reason"]) for entry in restarted}
    conditions = {entry["type"]: entry["status"] for entry in status["conditions"]}
    assert outcomes == {(1, "RestartingAllContainers")}
    assert (conditions["Ready"], conditions["AllContainersRestarting"]) == ("True", "False")
    assert node.system.kill("kubelet")
    assert await node.status(after=10) == status


async def test_the_previous_log_is_that_of_the_last_state(node):
    await node.create(container(image="crash"))
    [status] = (await node.status(after=20))["containerStatuses"]
    assert (status["restartCount"], status["state"]["waiting"]["reason"]) == (2, "CrashLoopBackOff")
    reader = await Probe.spawn(node.system)
    await node.kubelet.ask(OpenLog(node.uid, "app", reader.ref, previous=True))
    assert (await reader.get(Output)).data == b"run 3\n"


async def test_a_program_that_cannot_start_is_reported_as_failed_and_gets_no_hook(node, monkeypatch):
    events = []
    monkeypatch.setattr(EventRecorder, "event", lambda self, about, *event: events.append(event))
    node.runtime.start_error = "no such file"
    await node.create(container(lifecycle={"postStart": {"exec": {"command": ["1"]}}}), restartPolicy="Never")
    assert (await node.status(after=5))["phase"] == "Failed"
    assert [event[1] for event in events] == ["Pulled", "Created", "Failed"]
    assert events[-1] == ("Warning", "Failed", "Error: no such file")
    assert ("hook", "app") not in node.runtime.times


async def test_an_unhealthy_container_that_exits_with_0_restarts_on_failure(node):
    node.unhealthy, node.runtime.start_seconds = ("app",), node.runtime.does_io * 2
    await node.create(container(livenessProbe=PROBE | {"initialDelaySeconds": 10}), restartPolicy="OnFailure")
    status = await node.status(after=18)
    [entry] = status["containerStatuses"]
    assert (status["phase"], entry["restartCount"], entry["lastState"]["terminated"]["exitCode"]) == ("Running", 1, 0)


@pytest.mark.parametrize("hook", [{"exec": {"command": ["300"]}}, {"sleep": {"seconds": 300}}])
async def test_a_post_start_hook_has_no_time_limit(node, hook):
    await node.create(container(lifecycle={"postStart": hook}))
    statuses = [(await node.status(after=seconds))["containerStatuses"][0] for seconds in (290, 20)]
    assert [(status["ready"], status["restartCount"]) for status in statuses] == [(False, 0), (True, 0)]


async def test_a_deletion_interrupts_the_post_start_hook(node):
    def count_hooks():
        return sum("post-start" in task.get_name() for task in asyncio.all_tasks())

    await node.create(container(lifecycle={"postStart": {"sleep": {"seconds": 300}}}))
    await asyncio.sleep(5)
    assert count_hooks() == 1
    await node.client.delete(PODS, "web", "default")
    await asyncio.sleep(40)
    assert (count_hooks(), list(await node.runtime.pods())) == (0, [])
