"""The simulated runtime passes the conformance suite and follows its configured behaviours."""

import random
from math import inf

import pytest

from actors import LoopClock
from orchestrator.kubelet.node.usage import collect_pod_usages
from orchestrator.kubelet.runtime.behaviour import Behaviour, Behaviours, Rule
from orchestrator.kubelet.runtime.errors import ImageFailure, RuntimeFailure
from orchestrator.kubelet.runtime.runtime import ContainerConfig, ContainerRole, LogOptions, RunState, SandboxConfig
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.runtime.simulated_world import SimulatedWorld
from tests.kubelet.runtime_conformance import (
    COMMON_GUARANTEES,
    UID,
    Guarantee,
    RuntimeKit,
    create_sandbox,
    find_container,
    read_log,
    run_container,
)


def make_kit(*rules: Rule) -> RuntimeKit:
    world = SimulatedWorld(LoopClock(), random.Random(1), Behaviours(rules))
    return RuntimeKit(SimulatedRuntime(world), "nginx:1", shell=False)


@pytest.mark.parametrize("promise", COMMON_GUARANTEES, ids=lambda guarantee: guarantee.__name__)
async def test_it_passes_the_conformance_suite(promise: Guarantee) -> None:
    await promise(make_kit())


async def test_a_start_delay_passes_before_the_container_runs() -> None:
    kit = make_kit(Rule(Behaviour(start_seconds=3.0)))
    changed_uids: list[str] = []
    await kit.runtime.start(changed_uids.append)
    await create_sandbox(kit)
    container_id = await run_container(kit)
    assert (await find_container(kit, container_id)).state is RunState.CREATED
    await LoopClock().sleep(3.1)
    assert (await find_container(kit, container_id)).state is RunState.RUNNING
    assert changed_uids == [UID]


async def test_a_container_exits_after_its_run_time_with_its_exit_code() -> None:
    kit = make_kit(Rule(Behaviour(run_seconds=60.0, exit_code=4)))
    await create_sandbox(kit)
    container_id = await run_container(kit)
    await LoopClock().sleep(61.0)
    container = await find_container(kit, container_id)
    assert (container.state, container.exit_code, container.finished_at - container.started_at) == (
        RunState.EXITED,
        4,
        60.0,
    )


async def test_rules_match_pods_by_label() -> None:
    behaviours = Behaviours((Rule(Behaviour(exit_code=9), label="tier", value="bad"),))
    assert behaviours.of("nginx", {"tier": "bad"}).exit_code == 9
    assert behaviours.of("nginx", {"tier": "good"}).exit_code == 0


async def test_log_lines_come_from_the_behaviour() -> None:
    kit = make_kit(Rule(Behaviour(log_lines=("one", "two"))))
    await create_sandbox(kit)
    container_id = await run_container(kit)
    assert await read_log(kit, container_id, LogOptions(tail_lines=1)) == b"two\n"


async def test_cpu_usage_follows_the_behaviour() -> None:
    kit = make_kit(Rule(Behaviour(cpu_millis=250.0)))
    await create_sandbox(kit)
    await run_container(kit)
    await LoopClock().sleep(4.0)
    [pod] = await kit.runtime.collect_stats()
    assert pod.containers[0].cpu_nanoseconds == 1_000_000_000


async def test_a_pod_whose_containers_have_ended_has_no_usage() -> None:
    kit = make_kit(Rule(Behaviour(run_seconds=60.0)))
    await create_sandbox(kit)
    await run_container(kit)
    assert [usage.uid for usage in await collect_pod_usages(kit.runtime)] == [UID]
    await LoopClock().sleep(61.0)
    assert await collect_pod_usages(kit.runtime) == []


async def test_an_init_container_succeeds_at_once_unless_its_behaviour_says_otherwise() -> None:
    rules = (
        Rule(Behaviour(run_seconds=inf), image="stuck"),
        Rule(Behaviour(run_seconds=5.0, exit_code=2), image="bad"),
    )
    kit = make_kit(*rules)
    await create_sandbox(kit)
    ids = {}
    for image in ("nginx", "stuck", "bad"):
        config = ContainerConfig(image, 0, image, "sha", role=ContainerRole.INIT)
        ids[image] = await kit.runtime.create_container(UID, config)
        await kit.runtime.start_container(ids[image])
    await LoopClock().sleep(6.0)
    containers = {image: await find_container(kit, container_id) for image, container_id in ids.items()}
    assert {image: (container.state, container.exit_code) for image, container in containers.items()} == {
        "nginx": (RunState.EXITED, 0),
        "stuck": (RunState.RUNNING, 0),
        "bad": (RunState.EXITED, 2),
    }


async def test_a_run_shorter_than_the_listing_interval_is_seen_only_after_its_end() -> None:
    kit = make_kit(Rule(Behaviour(run_seconds=0.5, exit_code=1)))
    await create_sandbox(kit)
    container_id = await run_container(kit)
    assert (await find_container(kit, container_id)).state is RunState.CREATED
    await LoopClock().sleep(0.6)
    container = await find_container(kit, container_id)
    assert (container.state, container.exit_code, container.finished_at - container.started_at) == (
        RunState.EXITED,
        1,
        0.5,
    )


async def test_a_rule_by_label_can_let_the_pull_fail() -> None:
    kit = make_kit(Rule(Behaviour(pull_error="no such manifest"), label="tier", value="bad"))
    config = SandboxConfig(UID, "default", "web", 0, {"tier": "bad"})
    await kit.runtime.create_sandbox(config)
    with pytest.raises(ImageFailure, match="no such manifest"):
        await run_container(kit)


async def test_with_two_families_a_node_gives_out_the_addresses_of_its_range() -> None:
    world = SimulatedWorld(LoopClock(), random.Random(1))
    world.dual_stack = True
    runtime, other = SimulatedRuntime(world), SimulatedRuntime(world)
    assert [str(node_runtime.range) for node_runtime in (runtime, other)] == ["10.64.0.0/24", "10.64.1.0/24"]
    sandboxes = [
        await runtime.create_sandbox(SandboxConfig(str(index), "default", f"p-{index}", 0)) for index in range(253)
    ]
    assert (sandboxes[0].ip, sandboxes[0].ipv6) == ("10.64.0.2", "fd00:10:64::a40:2")
    assert len({created.ip for created in sandboxes}) == 253
    with pytest.raises(RuntimeFailure, match=r"every address of 10\.64\.0\.0/24 is in use"):
        await runtime.create_sandbox(SandboxConfig("x", "default", "x", 0))
    await runtime.remove_pod("7")
    assert (await runtime.create_sandbox(SandboxConfig("x", "default", "x", 0))).ip == sandboxes[7].ip
