from __future__ import annotations

import ipaddress
import socket
from dataclasses import replace
from pathlib import Path

import pytest

from orchestrator.daemon.config import ClusterConfig
from orchestrator.daemon.errors import StartError
from orchestrator.daemon.service_range import DEFAULT, OTHERS, is_local_address, with_own_range


def config(folder: Path) -> ClusterConfig:
    return ClusterConfig(data_dir=folder, runtime="docker", kernel=True)


def test_the_first_cluster_has_the_default_range(tmp_path: Path) -> None:
    assert with_own_range(config(tmp_path), lambda address: False).service_cidr == DEFAULT


def test_the_second_cluster_has_another_range_and_keeps_it(tmp_path: Path) -> None:
    first = with_own_range(config(tmp_path / "a"), {"10.96.0.1"}.__contains__).service_cidr
    assert ipaddress.IPv4Network(first).subnet_of(OTHERS)
    assert with_own_range(config(tmp_path / "a"), lambda address: False).service_cidr == first
    # A cluster that would choose the same one takes the next.
    taken = {"10.96.0.1", str(ipaddress.IPv4Network(first)[1])}
    (tmp_path / "a" / "service-range").unlink()
    assert with_own_range(config(tmp_path / "a"), taken.__contains__).service_cidr not in (DEFAULT, first)


def test_a_configured_range_and_that_of_existing_data_stay(tmp_path: Path) -> None:
    own = replace(config(tmp_path), service_cidr="10.50.0.0/16")
    assert with_own_range(own, lambda address: True) == own
    member = replace(config(tmp_path), member=1, members={1: "tcp://127.0.0.1:7001"})
    assert with_own_range(member, lambda address: True) == member
    (tmp_path / "store").mkdir()
    assert with_own_range(config(tmp_path), lambda address: True).service_cidr == DEFAULT


def test_a_daemon_that_may_not_change_routes_uses_loopback_addresses(tmp_path: Path) -> None:
    ordinary = replace(config(tmp_path / "one"), kernel=False, runtime="process")
    first = with_own_range(ordinary).service_cidr
    assert first.startswith("127.")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as dns:
        dns.bind((str(ipaddress.ip_network(first)[10]), 5353))
        assert with_own_range(replace(ordinary, data_dir=tmp_path / "two")).service_cidr not in (first, DEFAULT)


def test_without_a_free_range_the_error_names_the_setting(tmp_path: Path) -> None:
    with pytest.raises(StartError, match="set serviceCIDR"):
        with_own_range(config(tmp_path), lambda address: True)


def test_only_addresses_of_this_machine_are_local() -> None:
    assert is_local_address("127.0.0.1")
    assert not is_local_address("192.0.2.77")
