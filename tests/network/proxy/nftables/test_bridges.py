"""Which interface leads to a pod."""

import pytest

from orchestrator.network.proxy.nftables.bridges import find_interface, parse_routes

IPV4 = """\
Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT
eth0\t00000000\t010200C0\t0003\t0\t0\t0\t00000000\t0\t0\t0
docker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0
veth1\t050011AC\t00000000\t0001\t0\t0\t0\tFFFFFFFF\t0\t0\t0
"""
IPV6 = """\
fd000000000000000000000000000000 40 00000000000000000000000000000000 00 0 00000100 00000001 00000000 00000001 docker0
00000000000000000000000000000000 00 00000000000000000000000000000000 00 0 00000100 00000001 00000000 00000001 eth0
fd000000000000000000000000000001 80 00000000000000000000000000000000 00 0 00000100 00000001 00000000 00000001 lo
"""


@pytest.mark.parametrize(
    ("address", "interface"),
    [
        ("172.17.0.4", "docker0"),
        ("172.17.0.5", "veth1"),
        ("198.51.100.1", ""),
        ("fd00::2", "docker0"),
        ("fd00::1", ""),
        ("2001:db8::1", ""),
    ],
)
def test_the_most_specific_route_leads_to_the_pod(address: str, interface: str) -> None:
    assert find_interface(address, parse_routes(IPV4.splitlines(), IPV6.splitlines())) == interface
