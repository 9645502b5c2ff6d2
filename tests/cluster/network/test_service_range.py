import ipaddress
import socket
from dataclasses import replace
from pathlib import Path

import pytest

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.network.service_range import DEFAULT_RANGE, assign_service_range
from orchestrator.machine_network.usage import UsedNetwork, is_local_address


def using(*networks):
    return lambda: [UsedNetwork(ipaddress.IPv4Network(text), interface="eth0") for text in networks]


def make_config(folder: Path) -> ClusterConfig:
    return ClusterConfig(data_dir=folder, runtime="docker", kernel=True)


def test_the_first_cluster_has_the_default_range(tmp_path: Path) -> None:
    assert assign_service_range(make_config(tmp_path), using()).service_cidr == DEFAULT_RANGE


def test_the_second_cluster_has_another_range_and_keeps_it(tmp_path: Path) -> None:
    first = assign_service_range(make_config(tmp_path / "a"), using("10.96.0.1")).service_cidr
    assert ipaddress.IPv4Network(first).subnet_of(ipaddress.IPv4Network("10.80.0.0/12"))
    assert assign_service_range(make_config(tmp_path / "a"), using()).service_cidr == first
    # A cluster that would choose the same one takes the next.
    taken = {"10.96.0.1", str(ipaddress.IPv4Network(first)[1])}
    (tmp_path / "a" / "service-range").unlink()
    assert assign_service_range(make_config(tmp_path / "a"), using(*taken)).service_cidr not in (
        DEFAULT_RANGE,
        first,
    )


def test_a_configured_range_and_that_of_existing_data_stay(tmp_path: Path) -> None:
    own = replace(make_config(tmp_path), service_cidr="10.50.0.0/16")
    assert assign_service_range(own, using("10.64.0.0/10", "172.16.0.0/16", "198.18.0.0/15")) == own
    member = replace(make_config(tmp_path), member=1, members={1: "tcp://127.0.0.1:7001"})
    assert assign_service_range(member, using("10.64.0.0/10", "172.16.0.0/16", "198.18.0.0/15")) == member
    (tmp_path / "store").mkdir()
    assert (
        assign_service_range(
            make_config(tmp_path), using("10.64.0.0/10", "172.16.0.0/16", "198.18.0.0/15")
        ).service_cidr
        == DEFAULT_RANGE
    )


def test_a_daemon_that_may_not_change_routes_uses_loopback_addresses(tmp_path: Path) -> None:
    ordinary = replace(make_config(tmp_path / "one"), kernel=False, runtime="process")
    first = assign_service_range(ordinary).service_cidr
    assert first.startswith("127.")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as dns:
        dns.bind((str(ipaddress.ip_network(first)[10]), 5353))
        assert assign_service_range(replace(ordinary, data_dir=tmp_path / "two")).service_cidr not in (
            first,
            DEFAULT_RANGE,
        )


def test_without_a_free_range_the_error_names_the_setting(tmp_path: Path) -> None:
    with pytest.raises(StartError, match="set serviceCIDR"):
        assign_service_range(make_config(tmp_path), using("10.64.0.0/10", "172.16.0.0/16", "198.18.0.0/15"))


def test_only_addresses_of_this_machine_are_local() -> None:
    assert is_local_address("127.0.0.1")
    assert not is_local_address("192.0.2.77")


@pytest.mark.parametrize("content", [b"", b"\0\0\0", b"\xff", b"10.96."])
def test_a_damaged_range_file_is_named(tmp_path, content):
    (tmp_path / "service-range").write_bytes(content)
    with pytest.raises(StartError, match="service-range is damaged"):
        assign_service_range(make_config(tmp_path))


@pytest.mark.parametrize("setting", ["service_cidr", "pod_cidr"])
def test_only_a_new_cluster_refuses_a_configured_range_that_hides_the_local_network(tmp_path, setting):
    config = replace(make_config(tmp_path), **{setting: "10.50.0.0/16"})
    with pytest.raises(StartError, match=r"CIDR 10.50.0.0/16 overlaps this machine's network 10.50.0.0/24 on eth0"):
        assign_service_range(config, using("10.50.0.0/24"))
    (tmp_path / "store").mkdir()
    assert assign_service_range(config, using("10.50.0.0/24")) == config


def test_existing_members_of_one_machine_keep_the_default_range(tmp_path):
    (tmp_path / "member-2" / "store").mkdir(parents=True)
    assert assign_service_range(make_config(tmp_path), using("10.100.0.0/24")).service_cidr == DEFAULT_RANGE


def test_an_existing_cluster_refuses_a_pod_range_that_contains_the_gateway(tmp_path):
    (tmp_path / "store").mkdir()
    with pytest.raises(StartError, match=r"podCIDR 10.50.0.0/16 overlaps this machine's network 10.50.0.1/32"):
        assign_service_range(replace(make_config(tmp_path), pod_cidr="10.50.0.0/16"), using("10.50.0.1"))
