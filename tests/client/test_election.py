"""Leader election: one candidate leads, and a leader that cannot renew its lease stops in time."""

from functools import partial
from itertools import groupby
from typing import Any

from actors import Actor, System, child
from orchestrator import Cluster
from orchestrator.client.client import Client
from orchestrator.client.election import (
    ABSTAIN_SECONDS,
    HANDOVER_ANNOTATION,
    LEASE_SECONDS,
    RENEW_SECONDS,
    RETRY_SECONDS,
    LeaderElector,
)
from orchestrator.client.kinds import LEASES
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import Request, Response
from orchestrator.cluster.identities import ADMIN_IDENTITY


class Worker(Actor):
    async def receive(self, message: Any) -> None: ...


class SilenceableTransport(MailboxTransport):
    """While ``silent``, replies never arrive, as from a store member that has lost its quorum."""

    silent = False

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster._runtime.api, ADMIN_IDENTITY)
        self._clock = cluster.system.clock

    async def request(self, request: Request) -> Response:
        while self.silent:
            await self._clock.sleep(1.0)
        return await super().request(request)


def is_leading(system: System, name: str) -> bool:
    return f"{name}/leader" in system.cells


async def start_candidate(cluster: Cluster, name: str) -> SilenceableTransport:
    transport = SilenceableTransport(cluster)
    client = Client(transport)
    await cluster.system.spawn(lambda: LeaderElector(client, "default", "part", name, child(Worker)), name=name)
    return transport


async def test_one_of_two_candidates_leads_and_the_other_replaces_it() -> None:
    async with Cluster(clock="virtual") as cluster:
        await start_candidate(cluster, "one")
        await cluster.advance(1)
        await start_candidate(cluster, "two")
        await cluster.advance(60)
        assert (is_leading(cluster.system, "one"), is_leading(cluster.system, "two")) == (True, False)
        await cluster.system.stop_actor(cluster.system.ref("one"))
        await cluster.advance(2 * RETRY_SECONDS)
        assert is_leading(cluster.system, "two")
        assert (await cluster.client.get(LEASES, "part", "default"))["spec"]["holderIdentity"] == "two"


async def test_a_leader_without_replies_stops_before_another_may_lead() -> None:
    async with Cluster(clock="virtual") as cluster:
        first = await start_candidate(cluster, "one")
        await cluster.advance(1)
        await start_candidate(cluster, "two")
        await cluster.advance(10)
        first.silent = True
        await cluster.advance(RENEW_SECONDS + 0.1)
        assert (is_leading(cluster.system, "one"), is_leading(cluster.system, "two")) == (False, False)
        await cluster.advance(LEASE_SECONDS - RENEW_SECONDS + 2 * RETRY_SECONDS)
        assert (is_leading(cluster.system, "one"), is_leading(cluster.system, "two")) == (False, True)
        first.silent = False
        await cluster.advance(60)
        assert (is_leading(cluster.system, "one"), is_leading(cluster.system, "two")) == (False, True)


async def test_a_lease_expires_relative_to_the_reply_that_showed_its_renewal() -> None:
    """Regression: a reply that took seventeen seconds led to two leaders."""
    async with Cluster(clock="virtual") as cluster:
        first = await start_candidate(cluster, "one")
        await cluster.advance(1)
        second = await start_candidate(cluster, "two")
        await cluster.advance(10)
        second.silent = True
        await cluster.advance(LEASE_SECONDS + 2 * RETRY_SECONDS)
        second.silent = False
        await cluster.advance(1.0)  # The delayed reply arrives. The last renewal is at most one second old.
        first.silent = True
        await cluster.advance(2 * RETRY_SECONDS)
        assert (is_leading(cluster.system, "one"), is_leading(cluster.system, "two")) == (True, False)


async def test_two_components_move_apart_once_and_never_have_two_leaders() -> None:
    async with Cluster(clock="virtual") as cluster:
        system, names = cluster.system, ("one", "two", "three")
        for name in names:
            client = Client(await start_candidate(cluster, name))
            elector = partial(LeaderElector, client, "default", "other", name, child(Worker), apart_from="part")
            await system.spawn(elector, name=f"other-{name}")
            await cluster.advance(0.1)
        leaders = []
        for _ in range(300):
            leaders.append([name for name in names if is_leading(system, f"other-{name}")])
            await cluster.advance(0.1)
        assert is_leading(system, "one")
        assert [leader for leader, _ in groupby(filter(None, leaders))] in ([["one"], ["two"]], [["one"], ["three"]])
        assert leaders.count([]) <= 3


async def test_a_holder_takes_its_lease_back_if_the_requester_has_died() -> None:
    async with Cluster(clock="virtual") as cluster:
        await start_candidate(cluster, "one")
        await cluster.advance(1)
        request = {"metadata": {"annotations": {HANDOVER_ANNOTATION: "gone"}}}
        await cluster.client.patch(LEASES, "part", "default", document=request)
        await cluster.advance(RETRY_SECONDS)
        assert not is_leading(cluster.system, "one")
        await cluster.advance(ABSTAIN_SECONDS + 2 * RETRY_SECONDS)
        assert is_leading(cluster.system, "one")
        assert not (await cluster.client.get(LEASES, "part", "default"))["metadata"].get("annotations")


async def test_a_component_has_no_subscriptions_while_it_does_not_lead() -> None:
    class Subscriber(Worker):
        async def start(self) -> None:
            await informers.subscribe(LEASES, self.context.ref, lambda old, new: ["key"])

    async with Cluster(clock="virtual") as cluster:
        informers, transport = cluster._runtime.informers, SilenceableTransport(cluster)
        elector = partial(LeaderElector, Client(transport), "default", "part", "one", child(Subscriber))
        await cluster.system.spawn(partial(elector, informers=informers), name="one")
        for is_silent in (False, True, False):
            transport.silent = is_silent
            await cluster.advance(2 * LEASE_SECONDS)
            assert ("one/leader" in informers.list_subscribers(LEASES)) is not is_silent
