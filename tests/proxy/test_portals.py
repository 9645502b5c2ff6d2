from __future__ import annotations

from typing import Any

from orchestrator.proxy.plan import plan
from orchestrator.proxy.portals import Endpoint, Front, Place, Portal, portals

Object = dict[str, Any]
METADATA = {"namespace": "default", "name": "web"}
CLUSTER = Front("TCP", "127.96.0.9", 80)
NODE = Front("TCP", "127.0.0.1", 30080)


def service(**spec: Any) -> Object:
    port = {"name": "http", "port": 80, "targetPort": 8080, "nodePort": 30080, "protocol": "TCP"}
    return {"metadata": METADATA, "spec": {"type": "NodePort", "clusterIP": "127.96.0.9", "ports": [port], **spec}}


def endpoint(address: str, node: str = "n1", **conditions: bool) -> Object:
    return {"addresses": [address], "nodeName": node, "conditions": conditions or {"ready": True}}


def slice_of(*endpoints: Object, port: str = "http") -> Object:
    return {"ports": [{"name": port, "port": 8080}], "endpoints": list(endpoints)}


def test_cluster_ip_and_node_port_have_the_ready_endpoints() -> None:
    slices = [slice_of(endpoint("10.0.0.2")), slice_of(endpoint("10.0.0.1"), endpoint("10.0.0.3", ready=False))]
    made = portals(service(), slices, Place())
    behind = (Endpoint("10.0.0.1", 8080), Endpoint("10.0.0.2", 8080))
    assert made == {front: Portal(front, "default/web", behind) for front in (CLUSTER, NODE)}


def test_terminating_endpoints_are_used_only_when_none_is_ready() -> None:
    leaving = endpoint("10.0.0.1", ready=False, serving=True, terminating=True)
    assert portals(service(), [slice_of(leaving)], Place())[CLUSTER].endpoints == (Endpoint("10.0.0.1", 8080),)
    both = portals(service(), [slice_of(leaving, endpoint("10.0.0.2"))], Place())
    assert both[CLUSTER].endpoints == (Endpoint("10.0.0.2", 8080),)


def test_ports_are_matched_by_name() -> None:
    assert portals(service(), [slice_of(endpoint("10.0.0.1"), port="other")], Place())[CLUSTER].endpoints == ()


def test_headless_and_external_services_have_no_portals() -> None:
    assert portals(service(clusterIP="None"), [], Place()) == {}
    assert portals(service(type="ExternalName", externalName="example.com"), [], Place()) == {}


def test_with_local_traffic_policy_only_endpoints_on_the_node_are_used() -> None:
    slices = [slice_of(endpoint("10.0.0.1", "n1"), endpoint("10.0.0.2", "n2"))]
    made = portals(service(externalTrafficPolicy="Local"), slices, Place(node="n2"))
    assert made[NODE].endpoints == (Endpoint("10.0.0.2", 8080),)
    assert len(made[CLUSTER].endpoints) == 2


def test_a_service_answers_at_its_external_addresses() -> None:
    made = portals(service(externalIPs=["192.0.2.7"]), [slice_of(endpoint("10.0.0.1"))], Place())
    assert made.keys() == {CLUSTER, NODE, Front("TCP", "192.0.2.7", 80)}
    assert made[Front("TCP", "192.0.2.7", 80)].endpoints == made[CLUSTER].endpoints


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
    made = portals(given, [slice_of(endpoint("10.0.0.1"))], Place())
    assert made.keys() == {CLUSTER, NODE, Front("TCP", "192.0.2.8", 80)}
    assert made[Front("TCP", "192.0.2.8", 80)].endpoints == made[CLUSTER].endpoints


def test_client_affinity_lasts_three_hours_by_default() -> None:
    assert portals(service(sessionAffinity="ClientIP"), [], Place())[CLUSTER].affinity_seconds == 10_800
    config = {"clientIP": {"timeoutSeconds": 7}}
    made = portals(service(sessionAffinity="ClientIP", sessionAffinityConfig=config), [], Place())
    assert made[CLUSTER].affinity_seconds == 7


def test_a_plan_closes_opens_and_updates_what_differs() -> None:
    old = {CLUSTER: Portal(CLUSTER, "default/web", ()), NODE: Portal(NODE, "default/web", ())}
    gone, new = Front("UDP", "127.96.0.9", 53), Front("TCP", "127.96.0.10", 80)
    observed = {**old, gone: Portal(gone, "default/dns", ())}
    changed = Portal(NODE, "default/web", (Endpoint("10.0.0.1", 8080),))
    desired = {**old, NODE: changed, new: Portal(new, "default/api", ())}
    made = plan(desired, observed)
    assert (made.close, made.open, made.update) == ((gone,), (desired[new],), (changed,))
    assert not plan(desired, desired)


def test_addresses_of_pods_are_told_from_those_of_users() -> None:
    pod = {**endpoint("10.0.0.1"), "targetRef": {"kind": "Pod", "name": "web-1"}}
    found = portals(service(), [slice_of(pod, endpoint("192.0.2.1"))], Place())[CLUSTER].endpoints
    assert [one.pod for one in found] == [True, False]


def test_local_clients_get_the_endpoints_of_their_node() -> None:
    slices = [slice_of(endpoint("10.0.0.1", "n1"), endpoint("10.0.0.2", "n2"), endpoint("10.0.0.3", "n9"))]
    one, two = Endpoint("10.0.0.1", 8080), Endpoint("10.0.0.2", 8080)
    place = Place(node_addresses=("127.0.0.1", "10.1.0.1", "10.1.0.2"), nodes=(("n1", "10.1.0.1"), ("n2", "10.1.0.2")))
    made = portals(service(internalTrafficPolicy="Local", externalTrafficPolicy="Local"), slices, place)
    assert made[CLUSTER].near == (("n1", (one,)), ("n2", (two,)))
    assert made[CLUSTER].endpoints == made[NODE].endpoints == (one, two)
    assert made[Front("TCP", "10.1.0.2", 30080)].endpoints == (two,)


def hinted(address: str, node: str, zone: str, *, same_node: bool = False) -> Object:
    hints = {"forZones": [{"name": zone}]} | ({"forNodes": [{"name": node}]} if same_node else {})
    return endpoint(address, node) | {"hints": hints}


def test_endpoints_nearby_are_preferred_if_there_are_any() -> None:
    place = Place(nodes=(("n1", ""), ("n2", ""), ("n3", "")))
    zones = {"n1": "x", "n2": "x", "n3": "z"}
    one, two = Endpoint("10.0.0.1", 8080), Endpoint("10.0.0.2", 8080)
    slices = [slice_of(hinted("10.0.0.1", "n1", "x"), hinted("10.0.0.2", "n4", "y"))]
    near = portals(service(), slices, place, zones)[CLUSTER].near
    assert near == (("n1", (one,)), ("n2", (one,)), ("n3", (one, two)))
    slices = [slice_of(hinted("10.0.0.1", "n1", "x", same_node=True), hinted("10.0.0.2", "n2", "x", same_node=True))]
    near = portals(service(), slices, place, zones)[CLUSTER].near
    assert near == (("n1", (one,)), ("n2", (two,)), ("n3", (one, two)))
    without = [slice_of(hinted("10.0.0.1", "n1", "x"), endpoint("10.0.0.2", "n4"))]
    assert portals(service(), without, place, zones)[CLUSTER].near == ()


def test_labels_leave_a_service_or_its_endpoints_to_others() -> None:
    named = service()
    named["metadata"] = METADATA | {"labels": {"service.kubernetes.io/service-proxy-name": "other"}}
    assert portals(named, [slice_of(endpoint("10.0.0.1"))], Place()) == {}
    headless = slice_of(endpoint("10.0.0.1")) | {"metadata": {"labels": {"service.kubernetes.io/headless": ""}}}
    assert portals(service(), [headless], Place())[CLUSTER].endpoints == ()


def test_each_address_leads_to_endpoints_of_its_own_family() -> None:
    both = service(clusterIPs=["127.96.0.9", "fd00::9"], clusterIP="127.96.0.9")
    slices = [slice_of(endpoint("10.0.0.1")), {"addressType": "IPv6", **slice_of(endpoint("fd00:1::1"))}]
    made = portals(both, slices, Place(node_addresses=("127.0.0.1", "::1")))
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
        return {front.port for front in portals(found, [], Place()) if front.address == "127.160.0.9"}

    assert listened() == {8080, 9000}
    assert listened(loadBalancerClass="example.com/lb") == {80, 9000}
