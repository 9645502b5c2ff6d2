from __future__ import annotations

from multidict import CIMultiDict, CIMultiDictProxy

from orchestrator.apiserver.streaming.headers import request_headers, response_headers
from orchestrator.http.headers import upgrade_protocol


def proxied(**headers: str) -> CIMultiDictProxy[str]:
    return CIMultiDictProxy(CIMultiDict({name.replace("_", "-"): value for name, value in headers.items()}))


def test_credentials_stay_at_the_server() -> None:
    sent = proxied(Authorization="Bearer x", Impersonate_User="u", Cookie="c", Connection="close, X-Own", X_Own="1")
    assert dict(request_headers(sent, "192.0.2.1", {})) == {"Cookie": "c", "X-Forwarded-For": "192.0.2.1"}


def test_a_token_is_removed_from_the_websocket_protocols() -> None:
    token = "base64url.bearer.authorization.k8s.io.eA"
    sent = proxied(Connection="keep-alive, Upgrade", Upgrade="websocket", Sec_WebSocket_Protocol=f"{token}, chat")
    made = request_headers(sent, "192.0.2.1", {})
    assert (made["Sec-WebSocket-Protocol"], upgrade_protocol(made)) == ("chat", "websocket")


def test_a_backend_cannot_allow_other_origins() -> None:
    answered = proxied(Access_Control_Allow_Origin="*", Transfer_Encoding="chunked", X_Own="1")
    assert dict(response_headers(answered)) == {"X-Own": "1"}
