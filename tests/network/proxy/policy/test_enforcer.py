"""The enforcer with a recorded rule set, in virtual time."""

import sys

import pytest

from orchestrator.client.kinds import EVENTS, NAMESPACES, NETWORKPOLICIES, PODS
from orchestrator.client.nodes.isolation import IsolatePod
from orchestrator.network.proxy.policy.compiler import PolicyCompiler
from tests.network.proxy.policy.harness import start_enforcer


async def test_pods_are_watched_from_the_first_policy_on() -> None:
    async with start_enforcer() as harness:
        await harness.client.create(NAMESPACES, {"metadata": {"name": "default"}})
        await harness.pod("web", "10.0.0.1")
        await harness.settle()
        assert harness.informers.kinds() == [NETWORKPOLICIES]
        await harness.policy()
        await harness.settle()
        assert harness.filter.isolated == {"10.0.0.1"}


async def test_the_rules_follow_pods_and_end_with_the_last_policy() -> None:
    async with start_enforcer() as harness:
        await harness.policy()
        await harness.pod("web", "10.0.0.1")
        await harness.pod("agent", "10.0.0.9", hostNetwork=True)
        await harness.settle()
        assert harness.filter.isolated == {"10.0.0.1"}
        await harness.client.patch(PODS, "web", "default", {"status": {"phase": "Succeeded"}}, subresource="status")
        await harness.settle()
        assert harness.filter.isolated == set()
        await harness.client.delete(NETWORKPOLICIES, "deny", "default")
        await harness.settle()
        assert not harness.filter.rulesets[-1]


async def test_a_refusal_causes_one_event_and_is_retried() -> None:
    async with start_enforcer() as harness:
        harness.filter.problem = "no permission"
        await harness.policy()
        await harness.settle(12.0)
        (event,) = (await harness.client.list(EVENTS)).objects()
        assert (event["reason"], event["count"]) == ("NotEnforced", 1)
        assert event["message"] == "the policy is stored, but not enforced: no permission"
        harness.filter.problem = ""
        tries = len(harness.filter.rulesets)
        await harness.settle(12.0)
        assert len(harness.filter.rulesets) == tries + 1


async def test_a_lasting_refusal_is_repeated_and_its_end_is_reported() -> None:
    async with start_enforcer() as harness:
        harness.filter.problem = "no permission"
        await harness.policy()
        await harness.settle(310.0)
        harness.filter.problem = ""
        await harness.settle(12.0)
        events = (await harness.client.list(EVENTS)).objects()
        assert [(event["reason"], event["count"]) for event in events] == [("NotEnforced", 2), ("Enforced", 1)]


async def test_a_pod_is_isolated_before_its_status_has_the_address() -> None:
    async with start_enforcer() as harness:
        await harness.client.create(PODS, {"metadata": {"name": "web"}, "status": {"phase": "Pending"}}, "default")
        await harness.policy()
        await harness.settle()
        enforcer = harness.system.ref("enforcer")
        await enforcer.ask(IsolatePod("default", "web", {}, ("10.0.0.1",)), 1.0)
        assert harness.filter.isolated == {"10.0.0.1"}
        await harness.pod("other", "10.0.0.2")
        await harness.settle()
        assert harness.filter.isolated == {"10.0.0.1", "10.0.0.2"}
        await harness.client.delete(PODS, "web", "default")
        await harness.settle(10.0)
        await harness.pod("third", "10.0.0.3")
        await harness.settle()
        assert harness.filter.isolated == {"10.0.0.2", "10.0.0.3"}


async def test_without_policies_a_pod_starts_at_once() -> None:
    async with start_enforcer() as harness:
        await harness.system.ref("enforcer").ask(IsolatePod("default", "web", {}, ("10.0.0.1",)), 1.0)
        assert harness.filter.rulesets == []
        assert harness.informers.kinds() == [NETWORKPOLICIES]


@pytest.mark.real_loop
@pytest.mark.parametrize(("peer_count", "is_on_loop"), [(10, True), (2000, False)])
async def test_large_policies_are_compiled_outside_the_event_loop(peer_count: int, is_on_loop: bool) -> None:
    peers = [{"ipBlock": {"cidr": f"10.{number // 256}.{number % 256}.0/24"}} for number in range(peer_count)]
    spec = {"podSelector": {}, "policyTypes": ["Ingress"], "ingress": [{"from": peers}]}
    calls_on_loop = set()
    async with start_enforcer() as harness:
        sys.setprofile(lambda frame, *_: calls_on_loop.add(frame.f_code))
        try:
            await harness.client.create(NETWORKPOLICIES, {"metadata": {"name": "many"}, "spec": spec}, "default")
            await harness.filter.has_rules.wait()
        finally:
            sys.setprofile(None)
        assert len(harness.filter.rulesets[-1].chains["ingress/default/many"]) == peer_count
    assert (PolicyCompiler.compile_changes.__code__ in calls_on_loop) == is_on_loop
