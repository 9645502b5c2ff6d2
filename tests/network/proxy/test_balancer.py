import random

from orchestrator.network.proxy.balancer import MAX_CLIENTS, EndpointBalancer
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.service_ports import Frontend, ServicePort

FRONTEND = Frontend("TCP", "127.0.0.1", 80)
ENDPOINTS = tuple(Endpoint(f"10.0.0.{number}", 80) for number in range(3))


def make_balancer(affinity_seconds: int = 0, endpoints: tuple[Endpoint, ...] = ENDPOINTS) -> EndpointBalancer:
    return EndpointBalancer(ServicePort(FRONTEND, "default/web", endpoints, affinity_seconds), random.Random(1))


def test_connections_are_distributed_round_robin() -> None:
    balancer = make_balancer()
    chosen = [balancer.pick_endpoint("c", 0.0) for _ in range(6)]
    assert set(chosen[:3]) == set(ENDPOINTS)
    assert chosen[3:] == chosen[:3]


def test_an_endpoint_is_tried_only_once_per_connection() -> None:
    balancer = make_balancer()
    assert balancer.pick_endpoint("c", 0.0, set(ENDPOINTS[:2])) == ENDPOINTS[2]
    assert balancer.pick_endpoint("c", 0.0, set(ENDPOINTS)) is None


def test_a_client_keeps_its_endpoint_until_the_affinity_timeout() -> None:
    balancer = make_balancer(10)
    first = balancer.pick_endpoint("c", 0.0)
    assert {balancer.pick_endpoint("c", float(now)) for now in range(1, 19, 2)} == {first}
    assert balancer.pick_endpoint("c", 27.1) != first


def test_affinity_ends_when_the_endpoint_is_removed() -> None:
    balancer = make_balancer(10)
    first = balancer.pick_endpoint("c", 0.0)
    balancer.service_port = ServicePort(
        FRONTEND, "default/web", tuple(endpoint for endpoint in ENDPOINTS if endpoint != first), 10
    )
    assert balancer.pick_endpoint("c", 1.0) not in (first, None)


def test_the_least_recent_client_is_forgotten_when_there_are_too_many() -> None:
    balancer = make_balancer(1000)
    chosen = balancer.pick_endpoint("first", 0.0)
    for number in range(MAX_CLIENTS - 1):
        balancer.pick_endpoint(f"c{number}", 0.0)
    assert balancer.pick_endpoint("first", 1.0) == chosen
    for number in range(MAX_CLIENTS + 1):
        balancer.pick_endpoint(f"d{number}", 0.0)
    latest = balancer.pick_endpoint("next", 1.0)
    assert latest is not None
    following = ENDPOINTS[(ENDPOINTS.index(latest) + 1) % len(ENDPOINTS)]
    assert balancer.pick_endpoint("first", 2.0) == following, "it is a new client, whose turn comes after the last one"


def test_only_clients_of_the_allowed_networks_get_an_endpoint() -> None:
    balancer = EndpointBalancer(
        ServicePort(FRONTEND, "default/web", ENDPOINTS, source_ranges=("203.0.113.0/24",)), random.Random(1)
    )
    assert balancer.pick_endpoint("203.0.113.5", 0.0) in ENDPOINTS
    assert balancer.pick_endpoint("198.51.100.5", 0.0) is None


def test_under_policies_a_listener_leads_a_pod_only_to_itself_and_to_the_machine() -> None:
    endpoints = (*(Endpoint(f"192.0.2.{number}", 80) for number in (1, 2)), Endpoint("127.0.0.1", 80))
    balancer = EndpointBalancer(ServicePort(FRONTEND, "default/web", endpoints, guards_policies=True), random.Random(1))
    assert balancer.list_endpoints("192.0.2.1") == (endpoints[0], endpoints[2])
    assert balancer.list_endpoints("192.0.2.9") == (endpoints[2],)
    assert balancer.list_endpoints("127.0.0.1") == endpoints
