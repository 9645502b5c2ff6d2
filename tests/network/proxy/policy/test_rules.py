"""The rules' verdict equals Kubernetes' semantics for every pair of pods and every port."""

import os
import subprocess
from itertools import product
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from orchestrator.network.proxy.nftables.ruleset import Ruleset, build_replace_commands
from orchestrator.network.proxy.policy.compiler import PolicyCompiler
from orchestrator.network.proxy.policy.pod import NamedPort, PolicyPod, sort_labels
from orchestrator.network.proxy.policy.rules import NetworkPolicy
from tests.e2e.binaries import needs_program
from tests.network.proxy.nftables.evaluation import Packet, accepts
from tests.network.proxy.policy.reference import Object, is_allowed

NAMESPACES = {"x": {"team": "red"}, "y": {"team": "blue"}, "z": {}}
OUTSIDE = [{"ip": "198.51.100.7"}, {"ip": "2001:db8::7"}]
PORTS = (53, 80, 81, 8080)
PROTOCOLS = ("TCP", "UDP", "SCTP")

labels = st.dictionaries(st.sampled_from(["app", "tier"]), st.sampled_from(["a", "b"]))
expressions = st.one_of(
    st.fixed_dictionaries(
        {
            "key": st.sampled_from(["app", "tier", "team"]),
            "operator": st.sampled_from(["In", "NotIn"]),
            "values": st.lists(st.sampled_from(["a", "b", "red"]), min_size=1, unique=True),
        }
    ),
    st.fixed_dictionaries(
        {"key": st.sampled_from(["app", "tier", "team"]), "operator": st.sampled_from(["Exists", "DoesNotExist"])}
    ),
)
selectors = st.fixed_dictionaries(
    {}, optional={"matchLabels": labels, "matchExpressions": st.lists(expressions, max_size=2)}
)
team = st.sampled_from([{}, {"matchLabels": {"team": "red"}}, {"matchLabels": {"team": "blue"}}])
blocks = st.sampled_from(
    [
        {"cidr": "0.0.0.0/0"},
        {"cidr": "10.0.0.0/29", "except": ["10.0.0.1/32", "10.0.0.4/31"]},
        {"cidr": "198.51.100.0/24"},
        {"cidr": "10.0.0.0/30", "except": ["10.0.0.0/30"]},
        {"cidr": "::/0", "except": ["fd00::2/127"]},
    ]
)
peers = st.one_of(
    st.fixed_dictionaries({"podSelector": selectors}),
    st.fixed_dictionaries({"namespaceSelector": team}, optional={"podSelector": selectors}),
    st.fixed_dictionaries({"ipBlock": blocks}),
)
protocols = st.fixed_dictionaries({}, optional={"protocol": st.sampled_from(PROTOCOLS)})
numbers = st.sampled_from(
    [{}, {"port": 80}, {"port": 81}, {"port": 80, "endPort": 100}, {"port": "web"}, {"port": "dns"}]
)
ports = st.builds(lambda protocol, number: {**protocol, **number}, protocols, numbers)


def rule_lists(key: str) -> Any:
    return st.lists(
        st.fixed_dictionaries({}, optional={key: st.lists(peers, max_size=2), "ports": st.lists(ports, max_size=3)}),
        max_size=2,
    )


specs = st.fixed_dictionaries(
    {
        "podSelector": selectors,
        "policyTypes": st.sampled_from([["Ingress"], ["Egress"], ["Ingress", "Egress"]]),
        "ingress": rule_lists("from"),
        "egress": rule_lists("to"),
    }
)
policies = st.lists(st.fixed_dictionaries({"namespace": st.sampled_from([*NAMESPACES]), "spec": specs}), max_size=4)
open_ports = st.lists(
    st.sampled_from(
        [
            {"name": "web", "protocol": "TCP", "containerPort": 80},
            {"name": "web", "protocol": "TCP", "containerPort": 8080},
            {"name": "dns", "protocol": "UDP", "containerPort": 53},
        ]
    ),
    max_size=2,
)
pods = st.lists(
    st.fixed_dictionaries({"namespace": st.sampled_from([*NAMESPACES]), "labels": labels, "ports": open_ports}),
    min_size=1,
    max_size=5,
)


def compile_rules(policies, pods, namespaces):
    parts = {str(number): part for number, part in enumerate([*policies, *pods])}
    return PolicyCompiler().compile_changes(parts, namespaces).build_ruleset() if policies else Ruleset()


def compile_policies(policies: list[Object], pods: list[Object]) -> Ruleset:
    return compile_rules(
        [NetworkPolicy(policy["namespace"], f"p{index}", policy["spec"]) for index, policy in enumerate(policies)],
        [
            PolicyPod(
                pod["namespace"],
                sort_labels(pod["labels"]),
                (pod["ip"],),
                tuple(
                    NamedPort(port["name"], port["protocol"], port["containerPort"]) for port in pod.get("ports", [])
                ),
            )
            for pod in pods
        ],
        NAMESPACES,
    )


@settings(max_examples=25)
@given(policies, pods, st.booleans())
def test_the_verdict_equals_the_reference(policies: list[Object], found: list[Object], sixes: bool) -> None:
    compare_verdicts(policies, found, sixes)


@pytest.mark.nightly
@pytest.mark.slow
@settings(max_examples=1000)
@given(policies, pods, st.booleans())
def test_the_verdict_equals_the_reference_in_many_clusters(
    policies: list[Object], found: list[Object], sixes: bool
) -> None:
    compare_verdicts(policies, found, sixes)


def compare_verdicts(policies: list[Object], cluster_pods: list[Object], ipv6: bool) -> None:
    """Compare the verdicts for every pair of pods, an address outside of the cluster, and every port."""
    members = [
        {**pod, "ip": f"fd00::{index + 1}" if ipv6 else f"10.0.0.{index + 1}"} for index, pod in enumerate(cluster_pods)
    ]
    ruleset = compile_policies(policies, members)
    everyone = [*members, OUTSIDE[ipv6]]
    for source, target, protocol, port in product(everyone, everyone, PROTOCOLS, PORTS):
        if source is target:
            continue
        verdict = accepts(ruleset, Packet(source["ip"], target["ip"], protocol.lower(), port))
        assert verdict == is_allowed(policies, NAMESPACES, source, target, protocol, port), (
            source,
            target,
            protocol,
            port,
        )


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@needs_program("nft")
def test_the_kernel_loads_every_form_of_peer_and_port() -> None:
    port_forms = [{}, {"port": 80}, {"port": 90, "endPort": 100}, {"port": "web"}]
    all_ports = [{"protocol": protocol, **form} for protocol in PROTOCOLS for form in port_forms]
    port_lists = [[port] for port in all_ports] + [all_ports, [port for port in all_ports if "port" in port]]
    all_peers = [{"podSelector": {}}, {"ipBlock": {"cidr": "10.0.0.0/8", "except": ["10.0.0.1/32"]}}]
    rules = [{"from": peer_list, "ports": port_list} for peer_list in ([], all_peers) for port_list in port_lists]
    spec = {"podSelector": {}, "policyTypes": ["Ingress"], "ingress": rules}
    named_ports = [{"name": "web", "protocol": "TCP", "containerPort": 80}]
    members = [{"namespace": "x", "labels": {}, "ip": ip, "ports": named_ports} for ip in ("10.0.0.1", "fd00::1")]
    commands = build_replace_commands("inet policies", compile_policies([{"namespace": "x", "spec": spec}], members))
    result = subprocess.run(["unshare", "--net", "nft", "-f", "-"], input=commands, capture_output=True, text=True)
    assert (result.returncode, result.stderr) == (0, "")


def test_a_named_port_is_that_of_the_target_with_the_protocol_of_the_rule() -> None:
    spec = {"podSelector": {}, "policyTypes": ["Ingress"], "ingress": [{"ports": [{"port": "web", "protocol": "UDP"}]}]}
    target = {"namespace": "x", "labels": {}, "ip": "10.0.0.1"}
    named_ports = [
        {"name": "web", "protocol": "TCP", "containerPort": 80},
        {"name": "web", "protocol": "UDP", "containerPort": 81},
        {"name": "dns", "protocol": "UDP", "containerPort": 53},
    ]
    ruleset = compile_policies([{"namespace": "x", "spec": spec}], [{**target, "ports": named_ports}])
    tried = [(protocol, port) for protocol in ("tcp", "udp") for port in (53, 80, 81)]
    assert [attempt for attempt in tried if accepts(ruleset, Packet("10.0.0.9", "10.0.0.1", *attempt))] == [("udp", 81)]


def test_an_isolated_pod_gets_packets_from_its_own_address_only_through_a_service() -> None:
    spec = {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]}
    ruleset = compile_policies([{"namespace": "x", "spec": spec}], [{"namespace": "x", "labels": {}, "ip": "fd00::1"}])
    assert accepts(ruleset, Packet("fd00::1", "fd00::1", "udp", 53, is_translated=True))
    assert not accepts(ruleset, Packet("fd00::1", "fd00::1", "udp", 53))


def test_without_policies_there_are_no_rules() -> None:
    assert not compile_policies([], [{"namespace": "x", "labels": {}, "ip": "10.0.0.1"}])


def test_with_ipv6_pods_find_each_other() -> None:
    spec = {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]}
    ruleset = compile_policies([{"namespace": "x", "spec": spec}], [{"namespace": "x", "labels": {}, "ip": "fd00::1"}])
    for chain in ("egress", "ingress"):
        assert ruleset.chains[chain][1] == "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept"
    assert accepts(ruleset, Packet("fd00::8", "fd00::9", "tcp", 80))
    ipv4_only = compile_policies(
        [{"namespace": "x", "spec": spec}], [{"namespace": "x", "labels": {}, "ip": "10.0.0.1"}]
    )
    assert not any("icmpv6" in rule for rules in ipv4_only.chains.values() for rule in rules)


def test_pods_of_one_policy_share_a_chain() -> None:
    spec = {"podSelector": {}, "policyTypes": ["Ingress"]}
    cluster_pods = [
        {"namespace": "x", "labels": {"app": str(index)}, "ip": f"10.0.0.{index}"} for index in range(1, 50)
    ]
    ruleset = compile_policies([{"namespace": "x", "spec": spec}], cluster_pods)
    assert len(ruleset.chains) == 4
    assert len(ruleset.lookups["ingress4"].elements) == 49
