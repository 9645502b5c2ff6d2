from __future__ import annotations

import random

from orchestrator.network.proxy.balancer import MAX_CLIENTS, EndpointBalancer
from orchestrator.network.proxy.service_ports import Endpoint, Frontend, ServicePort

FRONT = Frontend("TCP", "127.0.0.1", 80)
BEHIND = tuple(Endpoint(f"10.0.0.{number}", 80) for number in range(3))


def balancer(affinity_seconds: int = 0, behind: tuple[Endpoint, ...] = BEHIND) -> EndpointBalancer:
    return EndpointBalancer(ServicePort(FRONT, "default/web", behind, affinity_seconds), random.Random(1))


def test_connections_are_distributed_round_robin() -> None:
    one = balancer()
    chosen = [one.pick_endpoint("c", 0.0) for _ in range(6)]
    assert set(chosen[:3]) == set(BEHIND)
    assert chosen[3:] == chosen[:3]


def test_an_endpoint_is_tried_only_once_per_connection() -> None:
    one = balancer()
    assert one.pick_endpoint("c", 0.0, set(BEHIND[:2])) == BEHIND[2]
    assert one.pick_endpoint("c", 0.0, set(BEHIND)) is None


def test_a_client_keeps_its_endpoint_until_the_affinity_timeout() -> None:
    one = balancer(10)
    first = one.pick_endpoint("c", 0.0)
    assert {one.pick_endpoint("c", float(now)) for now in range(1, 19, 2)} == {first}
    assert one.pick_endpoint("c", 27.1) != first


def test_affinity_ends_when_the_endpoint_is_removed() -> None:
    one = balancer(10)
    first = one.pick_endpoint("c", 0.0)
    one.service_port = ServicePort(FRONT, "default/web", tuple(each for each in BEHIND if each != first), 10)
    assert one.pick_endpoint("c", 1.0) not in (first, None)


def test_the_least_recent_client_is_forgotten_when_there_are_too_many() -> None:
    one = balancer(1000)
    chosen = one.pick_endpoint("first", 0.0)
    for number in range(MAX_CLIENTS - 1):
        one.pick_endpoint(f"c{number}", 0.0)
    assert one.pick_endpoint("first", 1.0) == chosen
    for number in range(MAX_CLIENTS + 1):
        one.pick_endpoint(f"d{number}", 0.0)
    turn = one.pick_endpoint("next", 1.0)
    assert turn is not None
    following = BEHIND[(BEHIND.index(turn) + 1) % len(BEHIND)]
    assert one.pick_endpoint("first", 2.0) == following, "it is a new client, whose turn comes after the last one"


def test_a_pod_that_the_kernel_would_send_to_itself_gets_itself() -> None:
    one = EndpointBalancer(ServicePort(FRONT, "default/web", BEHIND, uses_dnat=True), random.Random(1))
    assert {one.pick_endpoint("10.0.0.1", 0.0) for _ in range(5)} == {BEHIND[1]}
    assert {one.pick_endpoint("127.0.0.1", 0.0) for _ in range(5)} == set(BEHIND)


def test_only_clients_of_the_allowed_networks_get_an_endpoint() -> None:
    one = EndpointBalancer(
        ServicePort(FRONT, "default/web", BEHIND, source_ranges=("203.0.113.0/24",)), random.Random(1)
    )
    assert one.pick_endpoint("203.0.113.5", 0.0) in BEHIND
    assert one.pick_endpoint("198.51.100.5", 0.0) is None
