from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.plan import plan_dataplane
from orchestrator.network.proxy.service_ports import ExternalPolicy, Frontend, ServicePort, build_service_ports
from orchestrator.network.proxy.topology import ProxyLocation
from tests.network.proxy.manifests import METADATA, Object, endpoint, endpoint_slice, service

CLUSTER = Frontend("TCP", "127.96.0.9", 80)
NODE = Frontend("TCP", "127.0.0.1", 30080)


def test_cluster_ip_and_node_port_have_the_ready_endpoints() -> None:
    slices = [
        endpoint_slice(endpoint("10.0.0.2")),
        endpoint_slice(endpoint("10.0.0.1"), endpoint("10.0.0.3", ready=False)),
    ]
    service_ports = build_service_ports(service(), slices, ProxyLocation())
    endpoints = (Endpoint("10.0.0.1", 8080), Endpoint("10.0.0.2", 8080))
    assert service_ports == {
        CLUSTER: ServicePort(CLUSTER, "default/web", endpoints),
        NODE: ServicePort(NODE, "default/web", endpoints, external=ExternalPolicy(CLUSTER, is_node_port=True)),
    }


def test_terminating_endpoints_are_used_only_when_none_is_ready() -> None:
    leaving = endpoint("10.0.0.1", ready=False, serving=True, terminating=True)
    assert build_service_ports(service(), [endpoint_slice(leaving)], ProxyLocation())[CLUSTER].endpoints == (
        Endpoint("10.0.0.1", 8080),
    )
    both = build_service_ports(service(), [endpoint_slice(leaving, endpoint("10.0.0.2"))], ProxyLocation())
    assert both[CLUSTER].endpoints == (Endpoint("10.0.0.2", 8080),)


def test_ports_are_matched_by_name() -> None:
    assert (
        build_service_ports(service(), [endpoint_slice(endpoint("10.0.0.1"), port="other")], ProxyLocation())[
            CLUSTER
        ].endpoints
        == ()
    )


def test_headless_and_external_services_have_no_service_ports() -> None:
    assert build_service_ports(service(clusterIP="None"), [], ProxyLocation()) == {}
    assert build_service_ports(service(type="ExternalName", externalName="example.com"), [], ProxyLocation()) == {}


def test_with_local_traffic_policy_only_endpoints_on_the_node_are_used() -> None:
    slices = [endpoint_slice(endpoint("10.0.0.1", "n1"), endpoint("10.0.0.2", "n2"))]
    service_ports = build_service_ports(service(externalTrafficPolicy="Local"), slices, ProxyLocation(node="n2"))
    assert service_ports[NODE].endpoints == (Endpoint("10.0.0.2", 8080),)
    assert len(service_ports[CLUSTER].endpoints) == 2


def test_a_service_answers_at_its_external_addresses() -> None:
    service_ports = build_service_ports(
        service(externalIPs=["192.0.2.7"]), [endpoint_slice(endpoint("10.0.0.1"))], ProxyLocation()
    )
    assert service_ports.keys() == {CLUSTER, NODE, Frontend("TCP", "192.0.2.7", 80)}
    assert service_ports[Frontend("TCP", "192.0.2.7", 80)].endpoints == service_ports[CLUSTER].endpoints


def test_a_service_answers_at_the_address_that_another_load_balancer_gives_it() -> None:
    addresses = [
        {"ip": "192.0.2.8"},
        {"ip": CLUSTER.address},
        {"ip": "192.0.2.9", "ipMode": "Proxy"},
        {"hostname": "a"},
    ]
    load_balancer = service(type="LoadBalancer", loadBalancerClass="example.com/l2") | {
        "status": {"loadBalancer": {"ingress": addresses}}
    }
    service_ports = build_service_ports(load_balancer, [endpoint_slice(endpoint("10.0.0.1"))], ProxyLocation())
    assert service_ports.keys() == {CLUSTER, NODE, Frontend("TCP", "192.0.2.8", 80)}
    assert service_ports[Frontend("TCP", "192.0.2.8", 80)].endpoints == service_ports[CLUSTER].endpoints


def test_client_affinity_lasts_three_hours_by_default() -> None:
    assert (
        build_service_ports(service(sessionAffinity="ClientIP"), [], ProxyLocation())[CLUSTER].affinity_seconds
        == 10_800
    )
    config = {"clientIP": {"timeoutSeconds": 7}}
    service_ports = build_service_ports(
        service(sessionAffinity="ClientIP", sessionAffinityConfig=config), [], ProxyLocation()
    )
    assert service_ports[CLUSTER].affinity_seconds == 7


def test_a_plan_closes_opens_and_updates_what_differs() -> None:
    old = {CLUSTER: ServicePort(CLUSTER, "default/web", ()), NODE: ServicePort(NODE, "default/web", ())}
    removed, new = Frontend("UDP", "127.96.0.9", 53), Frontend("TCP", "127.96.0.10", 80)
    observed = {**old, removed: ServicePort(removed, "default/dns", ())}
    changed = ServicePort(NODE, "default/web", (Endpoint("10.0.0.1", 8080),))
    desired = {**old, NODE: changed, new: ServicePort(new, "default/api", ())}
    plan = plan_dataplane(desired, observed)
    assert (plan.close, plan.open, plan.update) == ((removed,), (desired[new],), (changed,))
    assert not plan_dataplane(desired, desired)


def test_addresses_of_pods_are_distinguished_from_those_of_users() -> None:
    pod = {**endpoint("10.0.0.1"), "targetRef": {"kind": "Pod", "name": "web-1"}}
    endpoints = build_service_ports(service(), [endpoint_slice(pod, endpoint("192.0.2.1"))], ProxyLocation())[
        CLUSTER
    ].endpoints
    assert [backend.pod for backend in endpoints] == [True, False]


def test_local_clients_get_the_endpoints_of_their_node() -> None:
    slices = [endpoint_slice(endpoint("10.0.0.1", "n1"), endpoint("10.0.0.2", "n2"), endpoint("10.0.0.3", "n9"))]
    first, second = Endpoint("10.0.0.1", 8080), Endpoint("10.0.0.2", 8080)
    location = ProxyLocation(
        node_addresses=("127.0.0.1", "10.1.0.1", "10.1.0.2"), nodes=(("n1", "10.1.0.1"), ("n2", "10.1.0.2"))
    )
    service_ports = build_service_ports(
        service(internalTrafficPolicy="Local", externalTrafficPolicy="Local"), slices, location
    )
    assert service_ports[CLUSTER].endpoints_by_node == (("n1", (first,)), ("n2", (second,)))
    assert service_ports[CLUSTER].endpoints == service_ports[NODE].endpoints == (first, second)
    assert service_ports[Frontend("TCP", "10.1.0.2", 30080)].endpoints == (second,)


def hinted_endpoint(address: str, node: str, zone: str, *, same_node: bool = False) -> Object:
    hints = {"forZones": [{"name": zone}]} | ({"forNodes": [{"name": node}]} if same_node else {})
    return endpoint(address, node) | {"hints": hints}


def test_endpoints_nearby_are_preferred_if_there_are_any() -> None:
    location = ProxyLocation(nodes=(("n1", ""), ("n2", ""), ("n3", "")))
    zones = {"n1": "x", "n2": "x", "n3": "z"}
    first, second = Endpoint("10.0.0.1", 8080), Endpoint("10.0.0.2", 8080)
    slices = [endpoint_slice(hinted_endpoint("10.0.0.1", "n1", "x"), hinted_endpoint("10.0.0.2", "n4", "y"))]
    by_node = build_service_ports(service(), slices, location, zones)[CLUSTER].endpoints_by_node
    assert by_node == (("n1", (first,)), ("n2", (first,)), ("n3", (first, second)))
    slices = [
        endpoint_slice(
            hinted_endpoint("10.0.0.1", "n1", "x", same_node=True),
            hinted_endpoint("10.0.0.2", "n2", "x", same_node=True),
        )
    ]
    by_node = build_service_ports(service(), slices, location, zones)[CLUSTER].endpoints_by_node
    assert by_node == (("n1", (first,)), ("n2", (second,)), ("n3", (first, second)))
    without = [endpoint_slice(hinted_endpoint("10.0.0.1", "n1", "x"), endpoint("10.0.0.2", "n4"))]
    assert build_service_ports(service(), without, location, zones)[CLUSTER].endpoints_by_node == ()


def test_labels_leave_a_service_or_its_endpoints_to_others() -> None:
    named = service()
    named["metadata"] = METADATA | {"labels": {"service.kubernetes.io/service-proxy-name": "other"}}
    assert build_service_ports(named, [endpoint_slice(endpoint("10.0.0.1"))], ProxyLocation()) == {}
    headless = endpoint_slice(endpoint("10.0.0.1")) | {"metadata": {"labels": {"service.kubernetes.io/headless": ""}}}
    assert build_service_ports(service(), [headless], ProxyLocation())[CLUSTER].endpoints == ()


def test_each_address_leads_to_endpoints_of_its_own_family() -> None:
    both = service(clusterIPs=["127.96.0.9", "fd00::9"], clusterIP="127.96.0.9")
    slices = [endpoint_slice(endpoint("10.0.0.1")), {"addressType": "IPv6", **endpoint_slice(endpoint("fd00:1::1"))}]
    service_ports = build_service_ports(both, slices, ProxyLocation(node_addresses=("127.0.0.1", "::1")))
    ipv4, ipv6 = (Endpoint("10.0.0.1", 8080),), (Endpoint("fd00:1::1", 8080),)
    assert {
        (frontend.address, frontend.port): service_port.endpoints for frontend, service_port in service_ports.items()
    } == {
        ("127.96.0.9", 80): ipv4,
        ("127.0.0.1", 30080): ipv4,
        ("fd00::9", 80): ipv6,
        ("::1", 30080): ipv6,
    }


def test_a_load_balancer_on_loopback_listens_at_the_ports_of_its_status() -> None:
    ports = [{"name": "a", "port": 80}, {"name": "b", "port": 9000}]
    spec = {"type": "LoadBalancer", "clusterIP": "10.160.0.9", "ports": ports}
    status = {"loadBalancer": {"ingress": [{"ip": "127.160.0.9", "ports": [{"port": 8080}, {"port": 9000}]}]}}

    def listening_ports(**fields: str) -> set[int]:
        obj = {"metadata": {"name": "web", "namespace": "default"}, "spec": spec | fields, "status": status}
        return {
            frontend.port
            for frontend in build_service_ports(obj, [], ProxyLocation())
            if frontend.address == "127.160.0.9"
        }

    assert listening_ports() == {8080, 9000}
    assert listening_ports(loadBalancerClass="example.com/lb") == {80, 9000}
