"""The proxy variables of the environment."""

import pytest

from orchestrator.http.environment_proxy import find_proxy


@pytest.mark.parametrize(
    ("host", "no_proxy", "is_proxied"),
    [
        ("id.example", "", True),
        ("localhost:8443", "", False),
        ("127.0.0.2", "", False),
        ("[::1]", "", False),
        ("id.example", "*", False),
        ("a.id.example", "other.example, ID.example", False),
        ("grid.example", "id.example", True),
        ("id.example", ".id.example", True),
        ("a.id.example", "*.id.example", False),
        ("id.example", "id.example:443", False),
        ("id.example:8443", "id.example:443", True),
        ("10.1.2.3", "10.0.0.0/8", False),
        ("[fd00::1]", "10.0.0.0/8,fd00::/8", False),
        ("11.1.2.3", "10.0.0.0/8", True),
    ],
)
def test_exceptions_follow_the_rules_of_go(host, no_proxy, is_proxied):
    proxy = find_proxy(f"https://{host}/keys", {"https_proxy": "proxy.example:3128", "NO_PROXY": no_proxy})
    assert proxy == ("http://proxy.example:3128" if is_proxied else None)
