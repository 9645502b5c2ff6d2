"""The networks that remain of an ``ipBlock``."""

from ipaddress import collapse_addresses, ip_network

from hypothesis import given
from hypothesis import strategies as st

from orchestrator.network.proxy.policy.peers import expand_ip_block

networks = st.builds("10.0.0.{}/{}".format, st.integers(0, 255), st.integers(24, 32))


@given(networks, st.lists(networks, max_size=6))
def test_a_block_has_exactly_the_addresses_outside_its_exceptions(cidr: str, exceptions: list[str]) -> None:
    addresses = set(ip_network(cidr, strict=False)).difference(*(ip_network(text, strict=False) for text in exceptions))
    expected = [str(network) for network in collapse_addresses(addresses)]
    assert expand_ip_block({"cidr": cidr, "except": exceptions}) == (4, expected)


def test_an_exception_of_the_other_family_excludes_nothing() -> None:
    assert expand_ip_block({"cidr": "::/0", "except": ["0.0.0.0/1", "8000::/1"]}) == (6, ["::/1"])


def test_a_block_may_have_thousands_of_exceptions() -> None:
    exceptions = [f"10.0.{third}.{fourth}/32" for third in range(64) for fourth in range(0, 256, 2)]
    remaining = [f"10.0.{third}.{fourth}/32" for third in range(64) for fourth in range(1, 256, 2)]
    assert expand_ip_block({"cidr": "10.0.0.0/18", "except": exceptions}) == (4, remaining)
