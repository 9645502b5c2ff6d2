"""The addresses that each daemon of a cluster has for its process pods."""

from ipaddress import IPv4Network
from itertools import combinations

import pytest

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.network.network_container import plan_engine_network
from orchestrator.cluster.network.process_ranges import choose_loopback_range, choose_switched_range
from orchestrator.cluster.network.service_range import LOOPBACK_POOL
from orchestrator.kubelet.runtime.docker.network.pod_network import network_spec
from orchestrator.kubelet.runtime.process.addresses import LOOPBACK

PODS = IPv4Network("10.160.32.0/19")


def configure_node(pod_cidr, cluster_cidr=""):
    return ClusterConfig(nodes=1, node_name="far", pod_cidr=str(pod_cidr), cluster_cidr=cluster_cidr)


def configure_member(data_dir, number, cluster_cidr=""):
    return ClusterConfig(
        data_dir=data_dir, member=number, members={number: "127.0.0.1:2380"}, cluster_cidr=cluster_cidr
    )


def list_daemons(data_dir, cluster_cidr):
    """As many as there are ranges behind a switch."""
    pool = IPv4Network(cluster_cidr or "10.240.0.0/12").subnets(new_prefix=24 if cluster_cidr else 20)
    members = [configure_member(data_dir, number, cluster_cidr) for number in range(1, 18)]
    return members + [configure_node(pod_cidr, cluster_cidr) for pod_cidr in list(pool)[:32]]


def overlap(ranges):
    return any(first.overlaps(second) for first, second in combinations(ranges, 2))


@pytest.mark.parametrize("cluster_cidr", ["", "10.244.0.0/16"])
def test_no_two_daemons_share_an_address(tmp_path, cluster_cidr):
    daemons = list_daemons(tmp_path, cluster_cidr)
    switched = [choose_switched_range(config, PODS) for config in daemons]
    assert not overlap(switched)
    assert all(network.subnet_of(PODS) and network.num_addresses > 113 for network in switched)
    shared = [choose_loopback_range(config, "cluster") for config in daemons]
    assert not overlap([*shared, IPv4Network(LOOPBACK_POOL.network)])
    assert all(network.subnet_of(LOOPBACK) for network in shared)


def find_engine_range(services):
    [ipam] = network_spec(plan_engine_network("owner", IPv4Network(services)), 28)["IPAM"]["Config"]
    return IPv4Network(ipam["IPRange"])


def test_a_server_on_a_container_engine_gives_out_no_address_of_another_daemons_process_pods(tmp_path):
    _, *others = list_daemons(tmp_path, "")
    assert not overlap([find_engine_range("10.160.0.0/19"), *(choose_switched_range(other, PODS) for other in others)])


def test_a_container_engine_has_all_pod_addresses_next_to_a_configured_service_range():
    assert str(find_engine_range("10.50.0.0/24")) == "10.50.1.0/24"


def test_a_single_daemon_keeps_its_range_as_the_first_member(tmp_path):
    single, first = ClusterConfig(), configure_member(tmp_path, 1)
    assert choose_switched_range(single, PODS) == choose_switched_range(first, PODS)
    assert choose_loopback_range(single, "cluster") == choose_loopback_range(first, "cluster")


def test_a_configured_loopback_range_is_used_and_the_default_one_is_divided():
    assert str(choose_loopback_range(ClusterConfig(pod_cidr="127.8.0.0/16"), "cluster")) == "127.8.0.0/16"
    server, node = ClusterConfig(pod_cidr=str(LOOPBACK)), configure_node("10.240.0.0/20")
    assert not overlap([choose_loopback_range(config, "cluster") for config in (server, node)])


def test_a_daemon_for_which_no_range_is_left_is_refused(tmp_path):
    for config in (configure_node("10.242.0.0/20"), configure_member(tmp_path, 18)):
        with pytest.raises(StartError, match="run it as root"):
            choose_switched_range(config, PODS)
