from __future__ import annotations

from typing import Any

from orchestrator.network.proxy.plan import plan_dataplane
from orchestrator.network.proxy.service_ports import Endpoint, Frontend, ProxyLocation, ServicePort, build_service_ports

Object = dict[str, Any]
METADATA = {"namespace": "default", "name": "web"}
CLUSTER = Frontend("TCP", "127.96.0.9", 80)
NODE = Frontend("TCP", "127.0.0.1", 30080)


def service(**spec: Any) -> Object:
    port = {"name": "http", "port": 80, "targetPort": 8080, "nodePort": 30080, "protocol": "TCP"}
    return {"metadata": METADATA, "spec": {"type": "NodePort", "clusterIP": "127.96.0.9", "ports": [port], **spec}}


def endpoint(address: str, node: str = "n1", **conditions: bool) -> Object:
    return {"addresses": [address], "nodeName": node, "conditions": conditions or {"ready": True}}


def slice_of(*endpoints: Object, port: str = "http") -> Object:
    return {"ports": [{"name": port, "port": 8080}], "endpoints": list(endpoints)}


def test_cluster_ip_and_node_port_have_the_ready_endpoints() -> None:
    slices = [slice_of(endpoint("10.0.0.2")), slice_of(endpoint("10.0.0.1"), endpoint("10.0.0.3", ready=False))]
    made = build_service_ports(service(), slices, ProxyLocation())
    behind = (Endpoint("10.0.0.1", 8080), Endpoint("10.0.0.2", 8080))
    assert made == {front: ServicePort(front, "default/web", behind) for front in (CLUSTER, NODE)}


def test_terminating_endpoints_are_used_only_when_none_is_ready() -> None:
    leaving = endpoint("10.0.0.1", ready=False, serving=True, terminating=True)
    assert build_service_ports(service(), [slice_of(leaving)], ProxyLocation())[CLUSTER].endpoints == (
        Endpoint("10.0.0.1", 8080),
    )
    both = build_service_ports(service(), [slice_of(leaving, endpoint("10.0.0.2"))], ProxyLocation())
    assert both[CLUSTER].endpoints == (Endpoint("10.0.0.2", 8080),)


def test_ports_are_matched_by_name() -> None:
    assert (
        build_service_ports(service(), [slice_of(endpoint("10.0.0.1"), port="other")], ProxyLocation())[
            CLUSTER
        ].endpoints
        == ()
    )


def test_headless_and_external_services_have_no_portals() -> None:
    assert build_service_ports(service(clusterIP="None"), [], ProxyLocation()) == {}
    assert build_service_ports(service(type="ExternalName", externalName="example.com"), [], ProxyLocation()) == {}


def test_with_local_traffic_policy_only_endpoints_on_the_node_are_used() -> None:
    slices = [slice_of(endpoint("10.0.0.1", "n1"), endpoint("10.0.0.2", "n2"))]
    made = build_service_ports(service(externalTrafficPolicy="Local"), slices, ProxyLocation(node="n2"))
    assert made[NODE].endpoints == (Endpoint("10.0.0.2", 8080),)
    assert len(made[CLUSTER].endpoints) == 2


def test_a_service_answers_at_its_external_addresses() -> None:
    made = build_service_ports(service(externalIPs=["192.0.2.7"]), [slice_of(endpoint("10.0.0.1"))], ProxyLocation())
    assert made.keys() == {CLUSTER, NODE, Frontend("TCP", "192.0.2.7", 80)}
    assert made[Frontend("TCP", "192.0.2.7", 80)].endpoints == made[CLUSTER].endpoints


def test_a_service_answers_at_the_address_that_another_load_balancer_gives_it() -> None:
    addresses = [
        {"ip": "192.0.2.8"},
        {"ip": CLUSTER.address},
        {"ip": "192.0.2.9", "ipMode": "Proxy"},
        {"hostname": "a"},
    ]
    given = service(type="LoadBalancer", loadBalancerClass="example.com/l2") | {
        "status": {"loadBalancer": {"ingress": addresses}}
    }
    made = build_service_ports(given, [slice_of(endpoint("10.0.0.1"))], ProxyLocation())
    assert made.keys() == {CLUSTER, NODE, Frontend("TCP", "192.0.2.8", 80)}
    assert made[Frontend("TCP", "192.0.2.8", 80)].endpoints == made[CLUSTER].endpoints


def test_client_affinity_lasts_three_hours_by_default() -> None:
    assert (
        build_service_ports(service(sessionAffinity="ClientIP"), [], ProxyLocation())[CLUSTER].affinity_seconds
        == 10_800
    )
    config = {"clientIP": {"timeoutSeconds": 7}}
    made = build_service_ports(service(sessionAffinity="ClientIP", sessionAffinityConfig=config), [], ProxyLocation())
    assert made[CLUSTER].affinity_seconds == 7


def test_a_plan_closes_opens_and_updates_what_differs() -> None:
    old = {CLUSTER: ServicePort(CLUSTER, "default/web", ()), NODE: ServicePort(NODE, "default/web", ())}
    gone, new = Frontend("UDP", "127.96.0.9", 53), Frontend("TCP", "127.96.0.10", 80)
    observed = {**old, gone: ServicePort(gone, "default/dns", ())}
    changed = ServicePort(NODE, "default/web", (Endpoint("10.0.0.1", 8080),))
    desired = {**old, NODE: changed, new: ServicePort(new, "default/api", ())}
    made = plan_dataplane(desired, observed)
    assert (made.close, made.open, made.update) == ((gone,), (desired[new],), (changed,))
    assert not plan_dataplane(desired, desired)


def test_addresses_of_pods_are_told_from_those_of_users() -> None:
    pod = {**endpoint("10.0.0.1"), "targetRef": {"kind": "Pod", "name": "web-1"}}
    found = build_service_ports(service(), [slice_of(pod, endpoint("192.0.2.1"))], ProxyLocation())[CLUSTER].endpoints
    assert [one.pod for one in found] == [True, False]


def test_local_clients_get_the_endpoints_of_their_node() -> None:
    slices = [slice_of(endpoint("10.0.0.1", "n1"), endpoint("10.0.0.2", "n2"), endpoint("10.0.0.3", "n9"))]
    one, two = Endpoint("10.0.0.1", 8080), Endpoint("10.0.0.2", 8080)
    place = ProxyLocation(
        node_addresses=("127.0.0.1", "10.1.0.1", "10.1.0.2"), nodes=(("n1", "10.1.0.1"), ("n2", "10.1.0.2"))
    )
    made = build_service_ports(service(internalTrafficPolicy="Local", externalTrafficPolicy="Local"), slices, place)
    assert made[CLUSTER].endpoints_by_node == (("n1", (one,)), ("n2", (two,)))
    assert made[CLUSTER].endpoints == made[NODE].endpoints == (one, two)
    assert made[Frontend("TCP", "10.1.0.2", 30080)].endpoints == (two,)


def hinted(address: str, node: str, zone: str, *, same_node: bool = False) -> Object:
    hints = {"forZones": [{"name": zone}]} | ({"forNodes": [{"name": node}]} if same_node else {})
    return endpoint(address, node) | {"hints": hints}


def test_endpoints_nearby_are_preferred_if_there_are_any() -> None:
    place = ProxyLocation(nodes=(("n1", ""), ("n2", ""), ("n3", "")))
    zones = {"n1": "x", "n2": "x", "n3": "z"}
    one, two = Endpoint("10.0.0.1", 8080), Endpoint("10.0.0.2", 8080)
    slices = [slice_of(hinted("10.0.0.1", "n1", "x"), hinted("10.0.0.2", "n4", "y"))]
    near = build_service_ports(service(), slices, place, zones)[CLUSTER].endpoints_by_node
    assert near == (("n1", (one,)), ("n2", (one,)), ("n3", (one, two)))
    slices = [slice_of(hinted("10.0.0.1", "n1", "x", same_node=True), hinted("10.0.0.2", "n2", "x", same_node=True))]
    near = build_service_ports(service(), slices, place, zones)[CLUSTER].endpoints_by_node
    assert near == (("n1", (one,)), ("n2", (two,)), ("n3", (one, two)))
    without = [slice_of(hinted("10.0.0.1", "n1", "x"), endpoint("10.0.0.2", "n4"))]
    assert build_service_ports(service(), without, place, zones)[CLUSTER].endpoints_by_node == ()


def test_labels_leave_a_service_or_its_endpoints_to_others() -> None:
    named = service()
    named["metadata"] = METADATA | {"labels": {"service.kubernetes.io/service-proxy-name": "other"}}
    assert build_service_ports(named, [slice_of(endpoint("10.0.0.1"))], ProxyLocation()) == {}
    headless = slice_of(endpoint("10.0.0.1")) | {"metadata": {"labels": {"service.kubernetes.io/headless": ""}}}
    assert build_service_ports(service(), [headless], ProxyLocation())[CLUSTER].endpoints == ()


def test_each_address_leads_to_endpoints_of_its_own_family() -> None:
    both = service(clusterIPs=["127.96.0.9", "fd00::9"], clusterIP="127.96.0.9")
    slices = [slice_of(endpoint("10.0.0.1")), {"addressType": "IPv6", **slice_of(endpoint("fd00:1::1"))}]
    made = build_service_ports(both, slices, ProxyLocation(node_addresses=("127.0.0.1", "::1")))
    four, six = (Endpoint("10.0.0.1", 8080),), (Endpoint("fd00:1::1", 8080),)
    assert {(front.address, front.port): portal.endpoints for front, portal in made.items()} == {
        ("127.96.0.9", 80): four,
        ("127.0.0.1", 30080): four,
        ("fd00::9", 80): six,
        ("::1", 30080): six,
    }


def test_a_load_balancer_on_loopback_listens_at_the_ports_of_its_status() -> None:
    ports = [{"name": "a", "port": 80}, {"name": "b", "port": 9000}]
    spec = {"type": "LoadBalancer", "clusterIP": "10.160.0.9", "ports": ports}
    status = {"loadBalancer": {"ingress": [{"ip": "127.160.0.9", "ports": [{"port": 8080}, {"port": 9000}]}]}}

    def listened(**more: str) -> set[int]:
        found = {"metadata": {"name": "web", "namespace": "default"}, "spec": spec | more, "status": status}
        return {
            front.port for front in build_service_ports(found, [], ProxyLocation()) if front.address == "127.160.0.9"
        }

    assert listened() == {8080, 9000}
    assert listened(loadBalancerClass="example.com/lb") == {80, 9000}
