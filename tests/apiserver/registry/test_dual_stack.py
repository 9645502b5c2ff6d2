"""Services of an API server with two ranges."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from ipaddress import ip_address, ip_network
from typing import Any

import pytest

from actors import Mailbox, System, child
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.server import ApiServer
from orchestrator.client.protocol import Response
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.store import Store
from tests.apiserver.harness import ApiServerHarness, body_of

FOUR, SIX = "10.96.0.0/24", "fd00:10:96::/112"
DUAL = ServerConfig(service_cidr=f"{FOUR},{SIX}")
PREFER, REQUIRE, SINGLE = "PreferDualStack", "RequireDualStack", "SingleStack"
RANGES = {"IPv4": ip_network(FOUR), "IPv6": ip_network(SIX)}


@asynccontextmanager
async def start_servers_in_turn(*configs: ServerConfig) -> AsyncIterator[list[ApiServerHarness]]:
    """One server after the other with the same store. Only the last one runs."""
    async with System(seed=1) as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store", mailbox=Mailbox(8192), later=8192))
        for number, config in enumerate(configs):
            server = await system.spawn(partial(ApiServer, store, config), name=f"api-{number}")
            if number < len(configs) - 1:
                await ApiServerHarness(system, server).create("services", service("old", ipFamilyPolicy=PREFER))
                await system.stop_actor(server)
        yield [ApiServerHarness(system, server)]
        await system.stop_actor(server)


def service(name: str, **spec: Any) -> dict[str, Any]:
    return {"metadata": {"name": name}, "spec": {"selector": {"app": name}, "ports": [{"port": 80}], **spec}}


def verify_families(response: Response) -> list[str]:
    """Return the IP families of a Service, and check that each address is in the range of its family."""
    assert response.code in (200, 201), body_of(response)
    spec = body_of(response)["spec"]
    assert spec["clusterIP"] == spec["clusterIPs"][0]
    for address, family in zip(spec["clusterIPs"], spec["ipFamilies"], strict=True):
        assert ip_address(address) in RANGES[family]
    return list(spec["ipFamilies"])


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({}, ["IPv4"]),
        ({"ipFamilies": ["IPv6"]}, ["IPv6"]),
        ({"ipFamilyPolicy": PREFER}, ["IPv4", "IPv6"]),
        ({"ipFamilyPolicy": REQUIRE, "ipFamilies": ["IPv6"]}, ["IPv6", "IPv4"]),
        ({"clusterIP": "fd00:10:96::7"}, ["IPv6"]),
        (
            {"ipFamilyPolicy": PREFER, "clusterIP": "10.96.0.7", "clusterIPs": ["10.96.0.7", "fd00:10:96::7"]},
            ["IPv4", "IPv6"],
        ),
    ],
)
async def test_a_service_has_an_address_of_each_family_that_it_asks_for(
    spec: dict[str, Any], expected: list[str]
) -> None:
    async with start_servers_in_turn(DUAL) as [api]:
        assert verify_families(await api.create("services", service("web", **spec))) == expected


async def test_the_second_address_comes_and_goes_with_the_policy() -> None:
    async with start_servers_in_turn(DUAL) as [api]:
        first = body_of(await api.create("services", service("web")))["spec"]["clusterIP"]
        upgraded = await api.patch("services", "web", {"spec": {"ipFamilyPolicy": REQUIRE}})
        assert verify_families(upgraded) == ["IPv4", "IPv6"]
        second = body_of(upgraded)["spec"]["clusterIPs"][1]
        taken = service("b", clusterIP=second)
        assert (await api.create("services", taken)).code == 422
        rejected = await api.patch("services", "web", {"spec": {"ipFamilies": ["IPv4"]}})
        assert "must be 'SingleStack' to release the secondary IP family" in body_of(rejected)["message"]
        downgraded = await api.patch("services", "web", {"spec": {"ipFamilyPolicy": SINGLE}})
        assert verify_families(downgraded) == ["IPv4"]
        assert body_of(downgraded)["spec"]["clusterIP"] == first
        assert (await api.create("services", taken)).code == 201, "the address is free again"


@pytest.mark.parametrize(
    ("spec", "text"),
    [
        (
            {"clusterIPs": ["10.96.0.7"]},
            'spec.clusterIPs: Invalid value: ["10.96.0.7"]: must be empty when `clusterIP` is not specified',
        ),
        (
            {"clusterIP": "10.96.0.8", "clusterIPs": ["10.96.0.7"]},
            'spec.clusterIPs: Invalid value: ["10.96.0.7"]: first value must match `clusterIP`',
        ),
        (
            {"ipFamilyPolicy": PREFER, "clusterIP": "10.96.0.7", "clusterIPs": ["10.96.0.7", "10.96.0.8"]},
            'spec.clusterIPs: Invalid value: ["10.96.0.7","10.96.0.8"]: '
            "may specify no more than one IP for each IP family",
        ),
        (
            {"ipFamilyPolicy": PREFER, "clusterIP": "10.96.0.7", "clusterIPs": ["10.96.0.7", "fd00::7"]},
            'spec.clusterIPs: Invalid value: ["10.96.0.7","fd00::7"]: failed to allocate IP fd00::7: '
            "the provided IP (fd00::7) is not in the valid range. The range of valid IPs is fd00:10:96::/112",
        ),
    ],
)
async def test_addresses_that_do_not_fit_are_refused_and_none_is_kept(spec: dict[str, Any], text: str) -> None:
    async with start_servers_in_turn(DUAL) as [api]:
        refused = await api.create("services", service("web", **spec))
        assert (refused.code, body_of(refused)["message"]) == (422, f'Service "web" is invalid: {text}')
        assert (await api.create("services", service("b", clusterIP="10.96.0.7"))).code == 201


@pytest.mark.parametrize("change", [{"clusterIPs": ["10.96.0.7", "fd00:10:96::9"]}, {"ipFamilies": ["IPv6", "IPv4"]}])
async def test_neither_address_changes(change: dict[str, Any]) -> None:
    async with start_servers_in_turn(DUAL) as [api]:
        spec = {"clusterIP": "10.96.0.7", "clusterIPs": ["10.96.0.7", "fd00:10:96::7"], "ipFamilyPolicy": PREFER}
        await api.create("services", service("web", **spec))
        assert (await api.patch("services", "web", {"spec": change})).code == 422
        assert (await api.create("services", service("b", clusterIP="fd00:10:96::9"))).code == 201


async def test_a_cluster_can_get_a_second_range_later() -> None:
    async with start_servers_in_turn(ServerConfig(service_cidr=FOUR), DUAL) as [api]:
        old = await api.patch("services", "old", {"metadata": {"labels": {"a": "b"}}})
        assert verify_families(old) == ["IPv4"], "a preference alone changes no Service that exists"
        assert verify_families(await api.patch("services", "old", {"spec": {"ipFamilyPolicy": REQUIRE}})) == [
            "IPv4",
            "IPv6",
        ]
        assert (await api.get("servicecidrs", "kubernetes"))["spec"]["cidrs"] == [FOUR, SIX]


async def test_a_cluster_can_lose_its_second_range() -> None:
    async with start_servers_in_turn(DUAL, ServerConfig(service_cidr=FOUR)) as [api]:
        assert verify_families(await api.patch("services", "old", {"metadata": {"labels": {"a": "b"}}})) == [
            "IPv4",
            "IPv6",
        ]
        assert verify_families(await api.patch("services", "old", {"spec": {"ipFamilyPolicy": SINGLE}})) == ["IPv4"]
