"""The ports at which a daemon in a container is published."""

import argparse

import msgspec
import pytest

from orchestrator.cli.container.ports import PortRequest, PublishedPorts, choose_ports, find_refused_port
from orchestrator.cli.container.start import _build_port_request
from orchestrator.cli.errors import CommandError
from orchestrator.cluster.config import ClusterConfig

REQUEST = PortRequest("127.0.0.1", "127.0.0.1", 0, range(30000, 30100), is_named=False)
FIRST = choose_ports(REQUEST, None, set())


def test_the_first_cluster_gets_the_usual_ports():
    assert FIRST.format_publish_options() == [
        f"--publish=127.0.0.1:{pair}" for pair in ("6443:6443", "80:80", "443:443", "30000-30099:30000-30099")
    ]


@pytest.mark.parametrize(
    ("engine", "listen", "api", "workloads"),
    [
        ("127.0.0.1", None, "127.0.0.1", "127.0.0.1"),
        ("192.0.2.1", None, "192.0.2.1", "127.0.0.1"),
        ("2001:db8::1", None, "[2001:db8::1]", "127.0.0.1"),
        ("192.0.2.1", "192.0.2.7", "192.0.2.7", "192.0.2.7"),
        ("192.0.2.1", "0.0.0.0", "0.0.0.0", "0.0.0.0"),
    ],
)
def test_an_engine_publishes_workloads_to_its_network_only_with_listen(engine, listen, api, workloads):
    config = ClusterConfig(listen=(listen or "127.0.0.1", 6443))
    request = _build_port_request(argparse.Namespace(listen=listen, config=None), config, engine)
    ports = choose_ports(request, None, set())
    addresses = [option.removeprefix("--publish=").rsplit(":", 2)[0] for option in ports.format_publish_options()]
    assert addresses == [api, *3 * [workloads]]
    assert f"Ingresses at http://{workloads.replace('0.0.0.0', engine)}:80 " in ports.describe()
    assert ("--listen" in ports.describe()) == (api != workloads)


def test_the_ports_that_0_7_recorded_are_described_as_they_were_published():
    stored = b"""{"host":"192.0.2.1","bindAddress":"0.0.0.0","api":6443,"http":80,"https":443,"firstNodePort":30000,
        "nodePortCount":100,"nodePortOffset":0}"""
    assert msgspec.json.decode(stored, type=PublishedPorts).describe().endswith("at 192.0.2.1:30000-30099")


def test_a_second_cluster_avoids_the_first_and_keeps_its_ports_after_the_first_is_gone():
    second = choose_ports(REQUEST, None, set(FIRST.list_ports()))
    assert set(second.list_ports()).isdisjoint(FIRST.list_ports())
    assert second.format_node_port_url(30080) == "http://127.0.0.1:30180"
    assert choose_ports(REQUEST, second, set()) == second


def test_only_the_port_that_is_taken_moves():
    assert choose_ports(REQUEST, FIRST, {80}).list_ports() == [6443, 8080, *FIRST.list_ports()[2:]]


def test_the_port_that_the_user_has_chosen_is_used_only_for_the_api():
    ports = choose_ports(REQUEST._replace(api=443), FIRST, set())
    assert (ports.api, ports.https) == (443, 8443)


def test_only_the_beginning_of_a_large_range_is_published():
    ports = choose_ports(REQUEST._replace(node_ports=range(30000, 32768)), None, set())
    assert ports.describe().endswith("node ports 30000-30499 at 127.0.0.1:30000-30499")


def test_a_range_that_cannot_move_is_an_error():
    with pytest.raises(CommandError, match="no free ports"):
        choose_ports(REQUEST._replace(node_ports=range(65500, 65536)), None, {65510})


@pytest.mark.parametrize(
    ("message", "port"),
    [
        ("endpoint podium-default-443abc (80f3): Bind for 0.0.0.0:30080 failed: port is already allocated", 30080),
        ("Error starting userland proxy: listen tcp4 10.0.80.1:443: bind: address already in use", 443),
        ("failed to bind host port for 127.0.0.1:6443:172.17.0.2:6443/tcp: address already in use", 6443),
        ("cannot expose privileged port 80, you can add 'net.ipv4.ip_unprivileged_port_start=80'", 80),
        ("Cannot connect to the Docker daemon at tcp://10.0.0.80:2375", 0),
    ],
)
def test_the_refused_port_is_found_in_the_error(message, port):
    assert find_refused_port(message, FIRST) == port
