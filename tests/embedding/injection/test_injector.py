"""``cluster.faults``, and the same methods on the cluster itself."""

import inspect
import random
from collections import Counter
from collections.abc import AsyncIterator

import pytest

from actors import LoopClock
from orchestrator import Cluster, Plan
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS
from orchestrator.client.protocol import Request, Verb
from orchestrator.embedding.blocking import BlockingCluster, BlockingFaults
from orchestrator.embedding.errors import NoSuchNode
from orchestrator.embedding.faults import Compact, Drop
from orchestrator.embedding.injection.active_faults import ClientCall
from orchestrator.embedding.injection.injector import Faults
from orchestrator.embedding.injection.links import SimulatedLinks
from orchestrator.embedding.injection.node_taint import OUT_OF_SERVICE
from tests.embedding.manifests import POD, WEB

VERBS = sorted(name for name, member in vars(Faults).items() if inspect.iscoroutinefunction(member) and name[0] != "_")
SCHEDULER = "control-plane/scheduler"


@pytest.fixture
async def cluster() -> AsyncIterator[Cluster]:
    async with Cluster(nodes=2, clock="virtual") as started:
        yield started


def list_parameters(owner: type, name: str) -> list[tuple[str, object]]:
    return [
        (parameter.name, parameter.default) for parameter in inspect.signature(getattr(owner, name)).parameters.values()
    ]


@pytest.mark.parametrize("name", VERBS)
def test_each_fault_takes_the_same_arguments_wherever_it_is_called(name: str) -> None:
    owners = [Cluster, BlockingFaults, BlockingCluster]
    assert [list_parameters(owner, name) for owner in owners] == [list_parameters(Faults, name)] * len(owners)


@pytest.mark.parametrize("short", [False, True])
async def test_a_killed_actor_is_restarted_and_a_killed_node_is_out_of_service(cluster: Cluster, short: bool) -> None:
    target = cluster if short else cluster.faults
    assert await target.kill(SCHEDULER) is True
    await target.kill("node-1")
    assert (await cluster.get("node/node-1")).spec.taints == [OUT_OF_SERVICE]
    assert cluster.faults.off == cluster.off == {"node-1"}
    await target.revive("node-1")
    await cluster.wait("node/node-1", "Ready")
    assert not (await cluster.get("node/node-1")).spec.get("taints")
    assert cluster.faults.counts["Kill"] == cluster.counts["Kill"] == 1
    assert [line.split("  ")[-1] for line in cluster.faults.history] == [
        f"kill {SCHEDULER}",
        "power off node-1",
        "power on node-1",
    ]


@pytest.mark.parametrize("short", [False, True])
async def test_a_pull_fails_until_everything_is_healed(cluster: Cluster, short: bool) -> None:
    target = cluster if short else cluster.faults
    await target.fail_pull("*", "no such image")
    await cluster.apply(POD)
    await cluster.advance(minutes=1)
    (status,) = (await cluster.get("pod/one")).status.containerStatuses
    assert status.state.waiting.reason in ("ErrImagePull", "ImagePullBackOff")
    await target.heal()
    await cluster.wait("pod/one", "phase=Running", timeout=600)


@pytest.mark.parametrize("short", [False, True])
async def test_a_partition_a_delay_and_a_loss_end_with_heal(cluster: Cluster, short: bool) -> None:
    target = cluster if short else cluster.faults
    await target.partition("node-1")
    await target.drop(0.2, "system:node:*")
    await target.delay(0.5, "system:node:*")
    await target.slow_disk(0.1)
    await target.clock_skew("node-2", 60)
    await cluster.wait("node/node-1", "Ready=Unknown", timeout=120)
    await target.heal()
    await cluster.wait("node/node-1", "Ready")
    assert {"request delayed", "append slowed"} <= set(cluster.counts)


@pytest.mark.parametrize("short", [False, True])
async def test_a_plan_and_a_fault_without_a_method_of_its_own(cluster: Cluster, short: bool) -> None:
    target = cluster if short else cluster.faults
    assert await target.do(Compact()) is True
    lines = await target.run_plan(Plan(1, kinds=("power_off",), seconds=5.0, count=1))
    assert [line.split("  ")[-1].rpartition(" ")[0] for line in lines] == ["power off", "power on", ""]
    assert cluster.off == set()


async def test_an_unknown_node_is_refused(cluster: Cluster) -> None:
    with pytest.raises(NoSuchNode, match="found 'node-9'"):
        await cluster.faults.power_off("node-9")


def test_a_blocking_cluster_offers_faults_in_both_places() -> None:
    with Cluster.start(nodes=2, clock="virtual") as cluster:
        cluster.apply(WEB)
        assert cluster.faults.kill(SCHEDULER) is True
        assert cluster.kill("control-plane/controllers/deployment") is True
        cluster.faults.power_off("node-1")
        cluster.revive("node-1")
        assert cluster.faults.do(Compact()) is True
        cluster.heal()
        assert cluster.faults.counts["Kill"] == 2
        cluster.wait("deployment/web", "Available")


async def test_the_share_of_lost_requests_is_exact() -> None:
    lost = 0
    links = SimulatedLinks(
        LoopClock(), random.Random(1), lambda message: None, spawn=lambda task, name: None, kill=bool, counts=Counter()
    )
    call = ClientCall("me", (Request(Verb.GET, PODS.target("default", "web")),))
    for share in (1.0, 0.4):
        links.faults.add(Drop(share))
        lost = 0
        for _ in range(1000):
            try:
                await links.apply_request_faults(call)
                await links.apply_response_faults(call)
            except TransportError:
                lost += 1
        assert lost == pytest.approx(1000 * share, abs=50)
