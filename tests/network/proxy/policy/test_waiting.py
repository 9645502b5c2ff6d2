"""Which containers wait while the kernel refuses the rules."""

from unittest.mock import Mock

import pytest

from actors import child
from orchestrator.client.kinds import EVENTS
from orchestrator.client.nodes.isolation import IsolatePod
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables.kernel import NftablesTable
from orchestrator.network.proxy.policy import compiler
from orchestrator.network.proxy.policy.enforcer import NetworkPolicyEnforcer
from orchestrator.network.proxy.policy.filter import PodFilter
from tests.network.proxy.policy.harness import EnforcerHarness, allow_port, start_enforcer
from tests.network.suspensions import plant_exception


async def announce(harness, app, address="10.0.0.1", namespace="default"):
    return await harness.system.ref("enforcer").ask(IsolatePod(namespace, app, {"app": app}, (address,)), 1)


async def list_reasons(harness):
    await harness.settle()
    return {event["reason"] for event in (await harness.client.list(EVENTS)).objects()}


@pytest.mark.parametrize("is_first_update", [False, True])
async def test_an_isolated_pod_waits_for_as_long_as_the_kernel_refuses_its_rules(is_first_update):
    async with start_enforcer() as harness:
        await harness.settle()
        harness.filter.problem = "no memory" if is_first_update else ""
        await allow_port(harness, "only", "web", 80)
        harness.filter.problem = "no memory"
        assert await announce(harness, "web") == "no memory"
        await harness.settle(3600)
        assert await announce(harness, "web") == "no memory"
        harness.filter.problem = ""
        assert await announce(harness, "web") is None
        assert harness.filter.isolated == {"10.0.0.1"}


async def test_another_pod_waits_only_if_the_rules_give_its_address_the_access_of_an_earlier_pod():
    async with start_enforcer() as harness:
        await allow_port(harness, "only", "web", 80)
        await announce(harness, "earlier")
        harness.filter.problem = "no memory"
        assert await announce(harness, "earlier") is None
        assert await announce(harness, "other", "10.0.0.2") is None
        assert await announce(harness, "web", "10.0.0.3", "elsewhere") is None
        assert await announce(harness, "later") == "no memory"


async def test_an_isolated_pod_that_is_left_out_of_the_rules_waits(monkeypatch, contained_exceptions):
    plant_exception(monkeypatch, compiler, "_has_ipv6", lambda pod: pod.addresses == ("10.0.0.1",))
    async with start_enforcer() as harness:
        await allow_port(harness, "only", "web", 80)
        assert await announce(harness, "web") == "the kernel refuses the pod's rules"


async def test_pods_start_with_a_warning_until_the_kernel_has_accepted_any_rules():
    async with start_enforcer("no nftables") as harness:
        await allow_port(harness, "only", "web", 80)
        assert await announce(harness, "web") is None
        assert await list_reasons(harness) == {"NotEnforced"}
        harness.filter.problem = ""
        await harness.settle(10)
        harness.filter.problem = "no memory"
        assert await announce(harness, "web") == "no memory"


@pytest.mark.parametrize("outcome", [{"side_effect": RulesError("no br_netfilter")}, {"return_value": ["10.0.0.1"]}])
async def test_pods_start_with_a_warning_if_their_packets_cannot_pass_the_rules(tmp_path, outcome):
    async def load_nothing(_):
        pass

    bridges = Mock(pod_bridges=set(), enable_for_pods=Mock(**outcome))
    pod_filter = PodFilter(NftablesTable("policies", tmp_path, load_nothing), bridges)
    async with EnforcerHarness.start() as harness:
        arguments = harness.create_informers(), await harness.start_recorder("kube-proxy"), pod_filter
        await harness.system.spawn(child(NetworkPolicyEnforcer, *arguments), name="enforcer")
        await allow_port(harness, "only", "web", 80)
        assert await announce(harness, "web") is None
        assert await list_reasons(harness) == {"NotEnforced"}
