"""A NetworkPolicy that cannot be evaluated closes, and fails alone."""

from orchestrator.client.kinds import NETWORKPOLICIES
from orchestrator.network.proxy.policy import pod, rules
from tests.network.proxy.nftables.evaluation import Packet, accepts
from tests.network.proxy.policy.harness import ADDRESSES, allow_port, create_pods, start_enforcer
from tests.network.suspensions import describe_failures, list_warned_objects, plant_exception


def list_open_ports(harness):
    return {
        name: [port for port in (80, 81) if accepts(harness.filter.rulesets[-1], Packet("10.9.9.9", ip, "tcp", port))]
        for name, ip in ADDRESSES.items()
    }


async def test_a_policy_whose_rules_raise_denies_instead_of_keeping_what_it_allowed(monkeypatch, contained_exceptions):
    async with start_enforcer() as harness:
        await create_pods(harness)
        await allow_port(harness, "bad", "a", 80)
        plant_exception(monkeypatch, rules.ports, "split_policy_ports", lambda ports: ports[0]["port"] == 80)
        await harness.client.patch(NETWORKPOLICIES, "bad", "default", {"spec": {"egress": []}})
        await allow_port(harness, "later", "b", 81)
        assert list_open_ports(harness) == {"a": [], "b": [81], "c": [80, 81]}
        assert await list_warned_objects(harness) == ["NetworkPolicy/bad"]
        assert "planted" in contained_exceptions[0]
        monkeypatch.undo()
        await harness.settle(10.0)
        assert list_open_ports(harness) == {"a": [80], "b": [81], "c": [80, 81]}
        assert describe_failures(harness) == ""


async def test_a_policy_whose_selector_raises_isolates_its_namespace(monkeypatch, contained_exceptions):
    plant_exception(monkeypatch, rules, "from_label_selector", lambda found: found == {"matchLabels": {"app": "a"}})
    async with start_enforcer() as harness:
        await create_pods(harness)
        await allow_port(harness, "bad", "a", 80)
        await allow_port(harness, "later", "b", 81)
        assert list_open_ports(harness) == {"a": [], "b": [81], "c": []}
        assert "NetworkPolicy default/bad" in describe_failures(harness)
        await harness.client.delete(NETWORKPOLICIES, "bad", "default")
        await harness.settle()
        assert list_open_ports(harness) == {"a": [80, 81], "b": [81], "c": [80, 81]}
        assert describe_failures(harness) == ""


async def test_a_pod_whose_ports_cannot_be_read_is_still_isolated(monkeypatch, contained_exceptions):
    plant_exception(monkeypatch, pod, "_iter_named_ports", lambda spec: spec["containers"][0]["name"] == "a")
    async with start_enforcer() as harness:
        await allow_port(harness, "first", "a", 80)
        await create_pods(harness)
        await allow_port(harness, "second", "b", 81)
        assert list_open_ports(harness) == {"a": [80], "b": [81], "c": [80, 81]}
        assert await list_warned_objects(harness) == ["Pod/a"]
