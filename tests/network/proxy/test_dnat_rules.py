"""The kernel's rules for pods that connect to Service addresses."""

import random

import pytest

from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.dnat_rules import SET_MARK, build_dnat_ruleset
from orchestrator.network.proxy.nftables.ruleset import Ruleset, build_diff_commands, build_replace_commands
from orchestrator.network.proxy.service_ports import Frontend, ServicePort, supports_dnat
from tests.network.proxy.destinations import find_destinations
from tests.network.proxy.nftables.loading import FakeKernel

FIRST, SECOND = Endpoint("10.0.0.1", 8080), Endpoint("10.0.0.2", 8080)
FRONTEND = Frontend("TCP", "10.96.0.7", 80)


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
    backends = tuple(Endpoint(address, 80) for address in endpoints)
    assert supports_dnat(ServicePort(Frontend("TCP", front, 80), "default/web", backends)) is expected


def test_all_addresses_of_a_service_lead_to_its_endpoints() -> None:
    node = Frontend("TCP", "10.112.0.1", 30080)
    rules = build_dnat_ruleset(ServicePort(frontend, "default/web", (FIRST, SECOND)) for frontend in (FRONTEND, node))
    assert find_destinations(rules, FRONTEND) == find_destinations(rules, node) == {"10.0.0.1:8080", "10.0.0.2:8080"}


def test_a_pod_that_is_sent_to_itself_is_masqueraded() -> None:
    rules = build_dnat_ruleset([ServicePort(FRONTEND, "default/web", (FIRST, SECOND))])
    assert find_destinations(rules, FRONTEND, FIRST.address) == {"masqueraded 10.0.0.1:8080", "10.0.0.2:8080"}


def test_services_without_affinity_have_no_chains_of_their_own() -> None:
    frontends = [Frontend("TCP", f"10.96.0.{number}", 80) for number in range(1, 200)]
    many = build_dnat_ruleset(ServicePort(frontend, "default/web", (FIRST, SECOND)) for frontend in frontends)
    assert many.chains == build_dnat_ruleset([ServicePort(FRONTEND, "default/web", (FIRST, SECOND))]).chains


def test_the_endpoints_may_depend_on_the_node_of_a_pod() -> None:
    by_node = (("a", (FIRST,)), ("b", ()))
    rules = build_dnat_ruleset(
        [ServicePort(FRONTEND, "default/web", (FIRST, SECOND), endpoints_by_node=by_node)],
        {"a": ["10.0.0.5"], "b": ["10.0.0.6"]},
    )
    destinations = {
        client: find_destinations(rules, FRONTEND, client) for client in ("10.0.0.5", "10.0.0.6", "10.0.0.7")
    }
    everything = {"10.0.0.1:8080", "10.0.0.2:8080"}
    assert destinations == {"10.0.0.5": {"10.0.0.1:8080"}, "10.0.0.6": {"nowhere"}, "10.0.0.7": everything}


def test_session_affinity_remembers_the_clients_of_each_endpoint() -> None:
    rules = build_dnat_ruleset([ServicePort(FRONTEND, "default/web", (FIRST, SECOND), affinity_seconds=60)])
    assert find_destinations(rules, FRONTEND) == {"10.0.0.1:8080", "10.0.0.2:8080"}
    *_, first, second, _ = rules.chains["service/default/web/tcp/10.96.0.7/80"]
    for rule, address in ((first, "10.0.0.1"), (second, "10.0.0.2")):
        match, target = rule.split(" goto ")
        clients = match.removeprefix("ip saddr @")
        assert rules.chains[target][0] == f"update @{clients} {{ ip saddr }}"
        assert rules.lookups[clients].type == "ipv4_addr; flags dynamic, timeout; timeout 60s"
        assert address in target


def random_service_port(rng: random.Random, number: int) -> ServicePort:
    candidates = [Endpoint(f"10.0.0.{index}", 8080) for index in range(9)]
    endpoints = tuple(sorted(rng.sample(candidates, rng.randint(1, 4))))
    by_node = (("a", endpoints[:1]), ("b", endpoints[1:])) if rng.random() < 0.1 else ()
    affinity = 60 if rng.random() < 0.1 else 0
    return ServicePort(Frontend("TCP", f"10.96.0.{number}", 80), f"default/web-{number}", endpoints, affinity, by_node)


def test_rules_after_a_thousand_random_changes_equal_those_from_scratch() -> None:
    rng, kernel, installed = random.Random(18), FakeKernel(), Ruleset()
    service_ports: dict[int, ServicePort] = {}
    for step in range(1000):
        number = rng.randrange(12)
        if number in service_ports and rng.random() < 0.3:
            del service_ports[number]
        else:
            service_ports[number] = random_service_port(rng, number)
        wanted = build_dnat_ruleset(service_ports.values())
        kernel.load(build_diff_commands("inet t", installed, wanted))
        installed = wanted
        if step % 50 == 49:
            fresh = FakeKernel()
            fresh.load(build_replace_commands("inet t", build_dnat_ruleset(service_ports.values())))
            assert (kernel.chains, kernel.lookups) == (fresh.chains, fresh.lookups)
            for service_port in service_ports.values():
                assert find_destinations(installed, service_port.frontend) == {
                    f"{endpoint.address}:{endpoint.port}" for endpoint in service_port.endpoints
                }


def test_each_family_has_rules_of_its_own() -> None:
    frontend, pod = Frontend("TCP", "fd00::7", 80), Endpoint("fd00:1::2", 8080)
    ipv4_port, ipv6_port = ServicePort(FRONTEND, "default/web", (FIRST,)), ServicePort(frontend, "default/web", (pod,))
    rules, kernel = build_dnat_ruleset([ipv6_port, ipv4_port]), FakeKernel()
    kernel.load(build_replace_commands("inet t", rules))
    assert rules.lookups["six/fronts"].elements == {"fd00::7 . tcp . 80": "goto six/choose/1"}
    assert rules.lookups["six/at/0"].elements == {"fd00::7 . tcp . 80": "fd00:1::2 . 8080"}
    assert {name: lookup for name, lookup in rules.lookups.items() if "six" not in name} == build_dnat_ruleset(
        [ipv4_port]
    ).lookups


def test_session_affinity_and_the_pods_of_a_node_have_the_family_of_the_service() -> None:
    frontend, pod = Frontend("TCP", "fd00::7", 80), Endpoint("fd00:1::2", 8080)
    service_port = ServicePort(frontend, "default/web", (pod,), 60, (("a", (pod,)),))
    rules = build_dnat_ruleset([service_port], {"a": ["10.0.0.5", "fd00:1::5"]})
    assert rules.lookups["six/pods/a"].elements == {"fd00:1::5": ""}
    name = "endpoint/default/web/80/tcp/fd00_1__2/8080"
    assert rules.chains[name] == (
        f"update @clients60/{name} {{ ip6 saddr }}",
        f"ip6 saddr fd00:1::2 {SET_MARK}",
        "meta l4proto tcp dnat ip6 to [fd00:1::2]:8080",
    )


def test_a_limited_address_drops_other_clients_and_leaves_the_rules_of_others_alone() -> None:
    node = Frontend("TCP", "10.112.0.1", 30080)
    limited = ServicePort(FRONTEND, "default/web", (FIRST, SECOND), source_ranges=("10.0.0.0/30", "192.0.2.7/32"))
    other = ServicePort(node, "default/web", (FIRST, SECOND))
    rules, before = build_dnat_ruleset([limited, other]), build_dnat_ruleset([other])
    first, *_ = rules.chains["service/default/web/tcp/10.96.0.7/80"]
    assert first == "ip saddr != { 10.0.0.0/30, 192.0.2.7/32 } drop"
    assert find_destinations(rules, node) == {"10.0.0.1:8080", "10.0.0.2:8080"}
    assert before.chains.items() <= rules.chains.items()


def test_without_service_ports_there_are_no_rules() -> None:
    assert not build_dnat_ruleset([])
