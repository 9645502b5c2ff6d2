"""The kernel's rules for pods that connect to Service addresses."""

from __future__ import annotations

import random
import re

import pytest

from orchestrator.network.proxy.dnat_rules import build_dnat_ruleset
from orchestrator.network.proxy.nftables.ruleset import Ruleset, build_diff_commands, build_replace_commands
from orchestrator.network.proxy.service_ports import Endpoint, Frontend, ServicePort, supports_dnat
from tests.network.proxy.nftables.loading import Kernel

ONE, TWO = Endpoint("10.0.0.1", 8080), Endpoint("10.0.0.2", 8080)
FRONT = Frontend("TCP", "10.96.0.7", 80)


def reached(rules: Ruleset, front: Frontend, client: str = "10.0.0.9") -> set[str]:
    """Where the kernel may send a client: endpoints, "listener" or "nowhere"."""
    key = f"{front.address} . {front.protocol.lower()} . {front.port}"

    def chain(name: str) -> set[str]:
        found: set[str] = set()
        for rule in rules.chains[name]:
            if held := re.match(r"ip saddr (\. ip daddr .* )?@(\S+) (.*)", rule):
                named = f"{client} . {key}" if held[1] else client
                if named not in rules.lookups[held[2]].elements:
                    continue
                rule = held[3]
            if rule == "drop":
                return found | {"nowhere"}
            if rule == "return":
                return found | {"listener"}
            if single := re.fullmatch(r"ip saddr != (\S+) meta l4proto \S+ dnat ip to (\S+)", rule):
                return found | ({"listener"} if single[1] == client else {single[2]})
            if rule.endswith("vmap @fronts"):
                return chain(rules.lookups["fronts"].elements[key].removeprefix("goto "))
            if target := re.search(r"dnat ip to .* map @(\S+)$", rule):
                return found | {rules.lookups[target[1]].elements[key].replace(" . ", ":")}
            if targets := re.findall(r"goto ([^\s,]+)", rule):
                return found.union(*map(chain, targets))
        return found

    return chain("services")


@pytest.mark.parametrize(
    ("front", "endpoints", "expected"),
    [
        ("10.96.0.7", ["10.0.0.1"], True),
        ("10.96.0.7", [], False),
        ("10.96.0.7", ["127.0.0.1"], False),
        ("10.96.0.7", ["10.0.0.1", "127.0.0.1"], False),
        ("127.0.0.1", ["10.0.0.1"], False),
        ("fd00::7", ["fd00::1"], True),
        ("::1", ["fd00::1"], False),
    ],
)
def test_only_addresses_that_pods_reach_are_translated(front: str, endpoints: list[str], expected: bool) -> None:
    behind = tuple(Endpoint(address, 80) for address in endpoints)
    assert supports_dnat(ServicePort(Frontend("TCP", front, 80), "default/web", behind)) is expected


def test_all_addresses_of_a_service_lead_to_its_endpoints() -> None:
    node = Frontend("TCP", "10.112.0.1", 30080)
    rules = build_dnat_ruleset(ServicePort(front, "default/web", (ONE, TWO)) for front in (FRONT, node))
    assert reached(rules, FRONT) == reached(rules, node) == {"10.0.0.1:8080", "10.0.0.2:8080"}


def test_a_pod_that_would_be_sent_to_itself_goes_to_the_listener() -> None:
    rules = build_dnat_ruleset([ServicePort(FRONT, "default/web", (ONE, TWO))])
    assert reached(rules, FRONT, ONE.address) == {"listener", "10.0.0.2:8080"}


def test_services_without_affinity_have_no_chains_of_their_own() -> None:
    fronts = [Frontend("TCP", f"10.96.0.{number}", 80) for number in range(1, 200)]
    many = build_dnat_ruleset(ServicePort(front, "default/web", (ONE, TWO)) for front in fronts)
    assert many.chains == build_dnat_ruleset([ServicePort(FRONT, "default/web", (ONE, TWO))]).chains


def test_the_endpoints_may_depend_on_the_node_of_a_pod() -> None:
    near = (("a", (ONE,)), ("b", ()))
    rules = build_dnat_ruleset(
        [ServicePort(FRONT, "default/web", (ONE, TWO), endpoints_by_node=near)], {"a": ["10.0.0.5"], "b": ["10.0.0.6"]}
    )
    asked = {client: reached(rules, FRONT, client) for client in ("10.0.0.5", "10.0.0.6", "10.0.0.7")}
    everything = {"10.0.0.1:8080", "10.0.0.2:8080"}
    assert asked == {"10.0.0.5": {"10.0.0.1:8080"}, "10.0.0.6": {"nowhere"}, "10.0.0.7": everything}


def test_session_affinity_remembers_the_clients_of_each_endpoint() -> None:
    rules = build_dnat_ruleset([ServicePort(FRONT, "default/web", (ONE, TWO), affinity_seconds=60)])
    assert reached(rules, FRONT) == {"10.0.0.1:8080", "10.0.0.2:8080"}
    first, second, _ = rules.chains["service/default/web/tcp/10.96.0.7/80"]
    for rule, address in ((first, "10.0.0.1"), (second, "10.0.0.2")):
        match, target = rule.split(" goto ")
        clients = match.removeprefix("ip saddr @")
        assert rules.chains[target][0] == f"update @{clients} {{ ip saddr }}"
        assert rules.lookups[clients].type == "ipv4_addr; flags dynamic, timeout; timeout 60s"
        assert address in target


def drawn(choose: random.Random, number: int) -> ServicePort:
    every = [Endpoint(f"10.0.0.{at}", 8080) for at in range(9)]
    endpoints = tuple(sorted(choose.sample(every, choose.randint(1, 4))))
    near = (("a", endpoints[:1]), ("b", endpoints[1:])) if choose.random() < 0.1 else ()
    affinity = 60 if choose.random() < 0.1 else 0
    return ServicePort(Frontend("TCP", f"10.96.0.{number}", 80), f"default/web-{number}", endpoints, affinity, near)


def test_rules_after_a_thousand_random_changes_equal_those_from_scratch() -> None:
    choose, kernel, held = random.Random(18), Kernel(), Ruleset()
    portals: dict[int, ServicePort] = {}
    for turn in range(1000):
        number = choose.randrange(12)
        if number in portals and choose.random() < 0.3:
            del portals[number]
        else:
            portals[number] = drawn(choose, number)
        wanted = build_dnat_ruleset(portals.values())
        kernel.load(build_diff_commands("inet t", held, wanted))
        held = wanted
        if turn % 50 == 49:
            fresh = Kernel()
            fresh.load(build_replace_commands("inet t", build_dnat_ruleset(portals.values())))
            assert (kernel.chains, kernel.lookups) == (fresh.chains, fresh.lookups)
            for one in portals.values():
                assert reached(held, one.frontend) == {f"{each.address}:{each.port}" for each in one.endpoints}


def test_each_family_has_rules_of_its_own() -> None:
    front, pod = Frontend("TCP", "fd00::7", 80), Endpoint("fd00:1::2", 8080)
    four, six = ServicePort(FRONT, "default/web", (ONE,)), ServicePort(front, "default/web", (pod,))
    rules, kernel = build_dnat_ruleset([six, four]), Kernel()
    kernel.load(build_replace_commands("inet t", rules))
    assert rules.chains["services"] == (
        "ip daddr . meta l4proto . th dport vmap @fronts",
        "ip6 daddr . meta l4proto . th dport vmap @six/fronts",
    )
    assert rules.lookups["six/fronts"].elements == {"fd00::7 . tcp . 80": "goto six/choose/1"}
    assert rules.lookups["six/at/0"].elements == {"fd00::7 . tcp . 80": "fd00:1::2 . 8080"}
    assert {name: one for name, one in rules.lookups.items() if "six" not in name} == build_dnat_ruleset([four]).lookups


def test_session_affinity_and_the_pods_of_a_node_have_the_family_of_the_service() -> None:
    front, pod = Frontend("TCP", "fd00::7", 80), Endpoint("fd00:1::2", 8080)
    portal = ServicePort(front, "default/web", (pod,), 60, (("a", (pod,)),))
    rules = build_dnat_ruleset([portal], {"a": ["10.0.0.5", "fd00:1::5"]})
    assert rules.lookups["six/pods/a"].elements == {"fd00:1::5": ""}
    name = "endpoint/default/web/80/tcp/fd00_1__2/8080"
    assert rules.chains[name] == (
        f"update @clients60/{name} {{ ip6 saddr }}",
        "ip6 saddr != fd00:1::2 meta l4proto tcp dnat ip6 to [fd00:1::2]:8080",
    )


def test_a_limited_address_drops_other_clients_and_leaves_the_rules_of_others_alone() -> None:
    node = Frontend("TCP", "10.112.0.1", 30080)
    limited = ServicePort(FRONT, "default/web", (ONE, TWO), source_ranges=("10.0.0.0/30", "192.0.2.7/32"))
    other = ServicePort(node, "default/web", (ONE, TWO))
    rules, before = build_dnat_ruleset([limited, other]), build_dnat_ruleset([other])
    first, *_ = rules.chains["service/default/web/tcp/10.96.0.7/80"]
    assert first == "ip saddr != { 10.0.0.0/30, 192.0.2.7/32 } drop"
    assert reached(rules, node) == {"10.0.0.1:8080", "10.0.0.2:8080"}
    assert before.chains.items() <= rules.chains.items()


def test_without_portals_there_are_no_rules() -> None:
    assert not build_dnat_ruleset([])
