import pytest

from orchestrator.apimachinery.addresses import validate_cidr, validate_endpoint_ip, validate_ip
from orchestrator.apimachinery.field import Path

FIELD_PATH = Path("at")


@pytest.mark.parametrize(
    ("text", "detail"),
    [
        ("10.9.8.7", ""),
        ("2001:DB8::1", ""),
        ("010.9.8.7", "must not have leading 0s"),
        ("::ffff:1.2.3.4", "must not be an IPv4-mapped IPv6 address"),
        ("10.9.8", "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"),
        ("fe80::1%eth0", "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"),
    ],
)
def test_an_address_is_parsed_strictly(text: str, detail: str) -> None:
    assert [error.detail for error in validate_ip(FIELD_PATH, text)] == ([detail] if detail else [])


def test_newer_fields_take_only_the_canonical_form() -> None:
    assert [error.detail for error in validate_ip(FIELD_PATH, "2001:DB8::1", canonical=True)] == [
        'must be in canonical form ("2001:db8::1")'
    ]


@pytest.mark.parametrize(
    ("text", "detail"),
    [
        ("10.9.8.0/24", ""),
        ("2001:db8::/64", ""),
        ("10.9.8.7/24", "must not have bits set beyond the prefix length"),
        ("010.9.8.0/24", "must not have leading 0s in IP or prefix length"),
        ("10.9.0.0/08", "must not have leading 0s in IP or prefix length"),
        ("10.9.8.0", "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"),
        ("10.9.8.0/255.255.255.0", "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"),
    ],
)
def test_a_network_is_parsed_strictly(text: str, detail: str) -> None:
    assert [error.detail for error in validate_cidr(FIELD_PATH, text)] == ([detail] if detail else [])


@pytest.mark.parametrize(
    ("text", "word"), [("0.0.0.0", "unspecified"), ("169.254.1.1", "link-local range"), ("224.0.0.1", "multicast")]
)
def test_an_endpoint_has_an_address_that_can_be_reached(text: str, word: str) -> None:
    assert word in validate_endpoint_ip(FIELD_PATH, text)[0].detail
    assert not validate_endpoint_ip(FIELD_PATH, "127.64.0.1")
