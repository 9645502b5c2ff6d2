import random

import pytest

from orchestrator.apiserver.registry.allocator import AllocationError, ServiceAllocator


def make_allocator(cidr: str = "10.0.0.0/24") -> ServiceAllocator:
    return ServiceAllocator(cidr, 30000, 30002, random.Random(1))


def test_an_address_is_given_once() -> None:
    allocator = make_allocator()
    assert allocator.reserve_address("a") != allocator.reserve_address("b")


def test_an_address_that_is_taken_is_refused_to_others() -> None:
    allocator = make_allocator()
    allocator.reserve_address("a", "10.0.0.9")
    with pytest.raises(AllocationError, match="provided IP is already allocated"):
        allocator.reserve_address("b", "10.0.0.9")


def test_an_address_comes_back_with_its_service() -> None:
    allocator = make_allocator()
    service = {"spec": {"clusterIP": "10.0.0.9", "clusterIPs": ["10.0.0.9"]}}
    allocator.on_service_changed("a", None, service)
    allocator.on_service_changed("a", service, None)
    assert allocator.reserve_address("b", "10.0.0.9") == "10.0.0.9"


def test_a_range_that_is_used_up_says_so() -> None:
    allocator = make_allocator()
    for name in "abc":
        allocator.reserve_port(name)
    with pytest.raises(AllocationError, match="range is full"):
        allocator.reserve_port("d")


def test_the_last_address_of_a_small_range_is_not_handed_out() -> None:
    allocator = make_allocator("10.0.0.0/29")
    addresses = {allocator.reserve_address(str(number)) for number in range(6)}
    assert "10.0.0.0" not in addresses
    assert "10.0.0.7" not in addresses
