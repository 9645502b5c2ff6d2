"""Plays scenarios on a node, to record them or to compare the node with a recording."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, field
from functools import cache, partial
from pathlib import Path

from orchestrator.client.kinds import PODS
from orchestrator.client.protocol import PatchType
from tests.differential.differences import list_differences
from tests.differential.pods.generator import build_container
from tests.differential.pods.observation import drop_probes_of_ended_containers, summarize_events, summarize_status
from tests.differential.pods.real_node import RealNode
from tests.differential.pods.scenario import MISSING_PROGRAM, Object, Recording, Scenario, Step
from tests.differential.pods.simulated_node import SimulatedNode
from tests.support.known_differences import read_entries

KNOWN = Path(__file__).with_name("known.txt")
ENDS_COMPARISON = "(?#last)"
"""The start of the pattern of a known difference after which the two pods have different states."""
SETTLE_SECONDS = 24.0
"""An observation that has not changed for this time is final. The longest back-off of a scenario is 20 seconds."""
AGREE_SECONDS = 1.5
"""A replay goes on when the node has agreed with the recording for this time."""
STEP_SECONDS = 180.0
POLL_SECONDS = 0.5
SIMULATED_PARTS = ("status", "events")

Node = RealNode | SimulatedNode


@dataclass
class Comparison:
    """The unlisted differences of the first step that has any, and the patterns of the known differences until then."""

    seed: int
    step: str = ""
    unlisted: list[str] = field(default_factory=list)
    known: set[str] = field(default_factory=set)

    def __str__(self) -> str:
        return "\n  ".join([f"seed {self.seed}: {self.step}", *self.unlisted])


@cache
def read_known_patterns() -> list[str]:
    return read_entries(KNOWN)


def can_replay(scenario: Scenario, runtime: str) -> bool:
    """The simulated runtime looks for no program, so it misses none."""
    return runtime != "simulated" or all(each["command"] != [MISSING_PROGRAM] for each in scenario.containers.values())


async def perform_step(node: Node, scenario: Scenario, step: Step) -> Object:
    """Returns the part of the observation that only this step has."""
    patch = partial(node.client.patch, PODS, scenario.name, "default", patch_type=PatchType.STRATEGIC)
    spec = scenario.pod["spec"]
    match step.action:
        case "create":
            volumes = [{"name": "journal", **node.prepare_volume(scenario)}]
            pod = scenario.pod | {"spec": spec | {"volumes": volumes}}
            await node.client.create(PODS, pod, "default")
        case "exit":
            node.end_program(scenario, step.container, int(step.argument))
        case "fail":
            node.fail_probe(scenario, step.container, step.argument)
        case "exec":
            return await node.run_command(scenario, step.container, step.argument)
        case "image":
            key = "containers" if scenario.containers[step.container] in spec["containers"] else "initContainers"
            await patch({"spec": {key: [{"name": step.container, "image": step.argument}]}})
        case "deadline":
            await patch({"spec": {"activeDeadlineSeconds": 1}})
        case "debug":
            debugger = build_container("debugger", "wait")
            await patch({"spec": {"ephemeralContainers": [debugger]}}, subresource="ephemeralcontainers")
        case "delete":
            await node.client.delete(PODS, scenario.name, "default")
    return {}


async def observe_pod(node: Node, scenario: Scenario, steps: list[Step]) -> tuple[Object | None, Object]:
    pod, events = await node.read_objects(scenario)
    status = None if pod is None else summarize_status(scenario, pod)
    return pod, {"status": status, **summarize_events(scenario, steps, events), **node.observe_programs(scenario)}


def waits_for_sandbox(pod: Object | None) -> bool:
    """On a busy machine, a new pod can stay unchanged for longer than ``SETTLE_SECONDS``."""
    conditions = pod["status"].get("conditions", ()) if pod and pod["status"]["phase"] == "Pending" else ()
    return any((entry["type"], entry["status"]) == ("PodReadyToStartContainers", "False") for entry in conditions)


async def play_step(node: Node, scenario: Scenario, number: int, is_expected: Callable[[Object], bool]) -> Object:
    """Perform a step, and return the observation once it has settled or is the expected one."""
    step, clock = scenario.steps[number], asyncio.get_running_loop().time
    answer = await perform_step(node, scenario, step)
    settle_seconds = POLL_SECONDS if step.action == "exec" else SETTLE_SECONDS
    began = changed_at = clock()
    pod, latest = None, {}
    while clock() < began + STEP_SECONDS:
        await asyncio.sleep(POLL_SECONDS)
        pod, observation = await observe_pod(node, scenario, scenario.steps[: number + 1])
        if observation | {"throttled": []} != latest | {"throttled": []} or (number == 0 and waits_for_sandbox(pod)):
            changed_at = clock()
        latest = observation
        if clock() - changed_at >= settle_seconds or (clock() - changed_at >= AGREE_SECONDS and is_expected(latest)):
            break
    has_logs = pod is not None and step.action not in ("exec", "delete")
    return latest | answer | (await node.read_logs(scenario, pod) if has_logs else {})


async def record_scenario(node: RealNode, scenario: Scenario) -> Recording:
    numbers = range(len(scenario.steps))
    return Recording(scenario, [await play_step(node, scenario, number, lambda _: False) for number in numbers])


def compare_observations(expected: Object, actual: Object, runtime: str) -> tuple[list[str], set[str]]:
    """The unlisted differences in the parts that ``actual`` has, and the patterns of the known differences."""
    dropped = tuple(expected["throttled"])
    events = {key: True for key in actual["events"] if not key.startswith(dropped)}
    events |= {key: True for key in expected["events"] if key.startswith(dropped)}
    actual = actual | {"events": events, "throttled": expected["throttled"]}
    expected, actual = drop_probes_of_ended_containers(expected), drop_probes_of_ended_containers(actual)
    unlisted, known = [], set()
    for part in SIMULATED_PARTS if runtime == "simulated" else actual:
        for difference in list_differences(expected.get(part), actual[part], f"{runtime} .{part}"):
            patterns = {pattern for pattern in read_known_patterns() if re.search(pattern, difference)}
            known |= patterns
            unlisted += [] if patterns else [difference]
    return unlisted, known


def depends_on_run_time(step: Step, before: Object) -> bool:
    """Whether the step stops a container that has a back-off to serve, unless it has run as long as when recorded."""
    statuses = [(before["status"] or {}).get(key) or {} for key in ("initContainerStatuses", "containerStatuses")]
    has_restarted = any(each.get(step.container, {}).get("restartCount") for each in statuses)
    return has_restarted and (step.action, step.argument) == ("fail", "liveness")


async def replay_recording(node: Node, runtime: str, recording: Recording) -> Comparison:
    scenario, comparison = recording.scenario, Comparison(recording.scenario.seed)
    for number, expected in enumerate(recording.observations):
        if number and depends_on_run_time(scenario.steps[number], recording.observations[number - 1]):
            await asyncio.sleep(SETTLE_SECONDS)
        compare = partial(compare_observations, expected, runtime=runtime)
        actual = await play_step(node, scenario, number, lambda seen, compare=compare: not compare(seen)[0])
        comparison.unlisted, known = compare(actual)
        comparison.known |= known
        if any(pattern.startswith(ENDS_COMPARISON) for pattern in known):
            comparison.unlisted = []
            await node.client.delete_collection(PODS, "default", fields=f"metadata.name={scenario.name}")
            break
        if comparison.unlisted:
            comparison.step = f"step {number} ({scenario.steps[number]})"
            await node.client.delete_collection(PODS, "default", fields=f"metadata.name={scenario.name}")
            break
    return comparison


async def run_limited[T](jobs: Iterable[Callable[[], Awaitable[T]]], limit: int) -> list[T]:
    """Run at most ``limit`` jobs at once. Their starts are a second apart, so that the node keeps up."""
    slots = asyncio.Semaphore(limit)

    async def run_job(job: Callable[[], Awaitable[T]], delay: int) -> T:
        await asyncio.sleep(delay)
        async with slots:
            return await job()

    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(run_job(job, number)) for number, job in enumerate(jobs)]
    return [task.result() for task in tasks]
