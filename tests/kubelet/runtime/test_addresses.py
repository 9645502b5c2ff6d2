"""Addresses of pods."""

import ipaddress

import pytest

from orchestrator.kubelet.runtime.process.addresses import AddressAllocator
from orchestrator.kubelet.runtime.process.firewall import egress_rules, nftables_ruleset


def test_addresses_are_unique_and_never_that_of_the_network_or_gateway() -> None:
    addresses = AddressAllocator(ipaddress.IPv4Network("10.0.0.0/29"))
    assert [addresses.allocate() for _ in range(5)] == [f"10.0.0.{last}" for last in range(2, 7)]
    with pytest.raises(RuntimeError, match=r"expected a free address in 10\.0\.0\.0/29, found 5 in use"):
        addresses.allocate()


def test_a_released_address_is_reused_last() -> None:
    addresses = AddressAllocator(ipaddress.IPv4Network("10.0.0.0/29"), start=3)
    first = addresses.allocate()
    addresses.release(first)
    assert first == "10.0.0.5"
    assert addresses.allocate() == "10.0.0.6"


def test_an_address_of_an_adopted_pod_is_not_assigned() -> None:
    addresses = AddressAllocator(ipaddress.IPv4Network("10.0.0.0/29"))
    addresses.reserve("10.0.0.2")
    assert addresses.allocate() == "10.0.0.3"


def test_a_network_without_room_is_refused() -> None:
    with pytest.raises(ValueError, match=r"/29 or larger, found 10\.0\.0\.0/31"):
        AddressAllocator(ipaddress.IPv4Network("10.0.0.0/31"))


def test_egress_rules_name_the_bridge() -> None:
    assert all("pd1" in rule for _, _, rule in egress_rules("pd1", "10.0.0.0/20"))
    assert nftables_ruleset("pd1", "10.0.0.0/20").startswith("table ip pd1 {")


def test_a_pod_keeps_its_address_only_while_the_address_is_in_the_network():
    network = ipaddress.IPv4Network("10.240.0.0/20")
    addresses = AddressAllocator(network)
    assert addresses.reassign("10.240.0.2") == "10.240.0.2"
    assert addresses.reassign("10.244.210.57") == "10.240.0.3"
