"""What the filter CORS answers to pages of other sites."""

import pytest
from multidict import CIMultiDict

from orchestrator.network.ingress.cors import cors_response_headers, is_preflight, preflight_response_headers

CORS = {"allowOrigins": ["https://a.test", "https://*.b.test"], "allowMethods": ["GET", "PUT"], "maxAge": 60}


@pytest.mark.parametrize(
    ("origin", "allowed"),
    [
        ("https://a.test", True),
        ("https://A.test", True),
        ("http://a.test", False),
        ("https://a.test:8443", False),
        ("https://x.b.test", True),
        ("https://x.y.b.test", True),
        ("https://b.test", False),
        ("https://evil.test/.b.test", False),
        ("", False),
    ],
)
def test_only_pages_of_named_origins_may_use_a_response(origin: str, allowed: bool) -> None:
    assert cors_response_headers(CORS, {"Origin": origin}).get("Access-Control-Allow-Origin") == (
        origin if allowed else None
    )


def test_a_preflight_request_learns_what_is_allowed() -> None:
    request_headers = CIMultiDict({"origin": "https://a.test", "access-control-request-method": "PUT"})
    assert is_preflight("OPTIONS", request_headers)
    assert not is_preflight("GET", request_headers)
    assert preflight_response_headers(CORS, request_headers) == {
        "Access-Control-Allow-Origin": "https://a.test",
        "Vary": "Origin",
        "Access-Control-Allow-Methods": "GET, PUT",
        "Access-Control-Max-Age": "60",
    }


def test_wildcards_are_answered_with_the_requested_values() -> None:
    allow_all = {"allowOrigins": ["*"], "allowMethods": ["*"], "allowHeaders": ["*"], "allowCredentials": True}
    request_headers = {
        "Origin": "https://a.test",
        "Access-Control-Request-Method": "PUT",
        "Access-Control-Request-Headers": "x-one, x-two",
    }
    response_headers = preflight_response_headers(allow_all, request_headers)
    assert response_headers["Access-Control-Allow-Origin"] == "https://a.test"
    assert response_headers["Access-Control-Allow-Methods"] == "PUT"
    assert response_headers["Access-Control-Allow-Headers"] == "x-one, x-two"
    assert response_headers["Access-Control-Allow-Credentials"] == "true"
