"""The addresses to which Ingresses and Gateways may connect. No test here opens a connection."""

import ipaddress
from collections.abc import Callable
from typing import Any

import pytest

from actors import Ref, child
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import ENDPOINTSLICES, NAMESPACES, PODS, SERVICEACCOUNTS, SERVICES
from orchestrator.network.ingress.backends import BackendResolver, ClusterNames
from orchestrator.network.ingress.guard import BackendGuard, is_guarded
from orchestrator.network.ingress.table import ServiceBackend
from orchestrator.network.proxy.candidates import Endpoint
from tests.controllers.control_plane import start_control_plane

LOCALHOST = (ipaddress.ip_network("127.0.0.1/32"),)


@pytest.mark.parametrize(
    "address",
    ["127.0.0.1", "127.9.9.9", "0.0.0.0", "169.254.0.7", "::1", "::", "::ffff:127.0.0.1", "fe80::1%lo", "a.example"],
)
def test_local_addresses_and_unresolved_names_are_guarded(address: str) -> None:
    assert is_guarded(address)


@pytest.mark.parametrize("address", ["10.240.0.2", "192.0.2.1", "128.0.0.1", "169.255.0.1", "fd00::2"])
def test_other_addresses_are_not_guarded(address: str) -> None:
    assert not is_guarded(address)


def test_the_administrator_allows_single_networks() -> None:
    assert [is_guarded(address, LOCALHOST) for address in ("127.0.0.1", "127.0.0.2", "::1")] == [False, True, True]


async def test_a_loopback_endpoint_counts_only_if_a_pod_of_the_namespace_has_the_address() -> None:
    async with start_control_plane() as plane:

        async def spawn(factory: Callable[[], Any], name: str) -> Ref[Any]:
            return await plane.system.spawn(child(factory), name=name)

        for namespace, address in (("default", "127.64.0.2"), ("kube-system", "127.64.0.3")):
            await plane.client.create(SERVICEACCOUNTS, {"metadata": {"name": "default", "namespace": namespace}})
            pod = {"metadata": {"name": "web", "namespace": namespace}}
            await plane.client.create(PODS, pod | {"spec": {"containers": [{"name": "web", "image": "web"}]}})
            status = {"status": {"podIP": address, "podIPs": [{"ip": address}]}}
            await plane.client.patch(PODS, "web", namespace, status, subresource="status")
        metadata = {"name": "web", "namespace": "default", "labels": {"kubernetes.io/service-name": "web"}}
        await plane.client.create(SERVICES, {"metadata": metadata, "spec": {"ports": [{"port": 80}]}})
        endpoints = [
            {"addresses": [address], "targetRef": {"kind": "Pod", "name": "web"}}
            for address in ("127.0.0.1", "127.64.0.2", "127.64.0.3", "192.0.2.1")
        ]
        ports = [{"name": "", "port": 80}]
        await plane.client.create(
            ENDPOINTSLICES, {"metadata": metadata, "addressType": "IPv4", "ports": ports, "endpoints": endpoints}
        )
        resolver = await BackendResolver.from_informers(Informers(plane.client, spawn), ())
        await plane.settle()
        permitted = await resolver.resolve_endpoints(ServiceBackend("default", "web", 80))
        assert [endpoint.address for endpoint in permitted] == ["127.64.0.2", "192.0.2.1"]


@pytest.mark.real_loop
@pytest.mark.parametrize("name", ["localhost", "2130706433", "127.1"])
async def test_a_name_is_judged_and_replaced_by_its_address(name: str) -> None:
    async with start_control_plane() as plane:

        async def spawn(factory: Callable[[], Any], name: str) -> Ref[Any]:
            return await plane.system.spawn(child(factory), name=name)

        informers, endpoints = Informers(plane.client, spawn), (Endpoint(name, 80),)
        assert await BackendGuard(informers, ()).select_endpoints("default", endpoints) == ()
        permitted = await BackendGuard(informers, LOCALHOST).select_endpoints("default", endpoints)
        assert permitted == (Endpoint("127.0.0.1", 80),)


@pytest.mark.parametrize(
    ("name", "addresses"),
    [
        ("db.shop.svc.cluster.local.", ["192.0.2.1"]),
        ("a.alias.test", ["192.0.2.1"]),
        ("local.test", []),
        ("web.default.svc", []),
    ],
)
async def test_an_external_name_may_be_a_name_of_cluster_dns(name, addresses):
    async with start_control_plane() as plane:

        async def spawn(factory, name):
            return await plane.system.spawn(child(factory), name=name)

        await plane.client.create(NAMESPACES, {"metadata": {"name": "shop"}})
        for namespace, service, target in (("default", "web", name), ("shop", "db", "machine.test")):
            spec = {"type": "ExternalName", "externalName": target}
            await plane.client.create(SERVICES, {"metadata": {"name": service}, "spec": spec}, namespace)
        hosts = {"machine.test": ["192.0.2.1"], "*.alias.test": ["machine.test"], "local.test": ["127.0.0.1"]}
        resolver = await BackendResolver.from_informers(Informers(plane.client, spawn), (), ClusterNames(hosts=hosts))
        await plane.settle()
        endpoints = await resolver.resolve_endpoints(ServiceBackend("default", "web", 80))
        assert endpoints == tuple(Endpoint(address, 80) for address in addresses)
