from multidict import CIMultiDict, CIMultiDictProxy

from orchestrator.apiserver.streaming.headers import build_backend_headers, filter_response_headers
from orchestrator.http.headers import get_upgrade_protocol


def make_headers(**headers: str) -> CIMultiDictProxy[str]:
    return CIMultiDictProxy(CIMultiDict({name.replace("_", "-"): value for name, value in headers.items()}))


def test_credentials_stay_at_the_server() -> None:
    sent = make_headers(
        Authorization="Bearer x", Impersonate_User="u", Cookie="c", Connection="close, X-Own", X_Own="1"
    )
    assert dict(build_backend_headers(sent, "192.0.2.1", {})) == {"Cookie": "c", "X-Forwarded-For": "192.0.2.1"}


def test_a_token_is_removed_from_the_websocket_protocols() -> None:
    token = "base64url.bearer.authorization.k8s.io.eA"
    sent = make_headers(Connection="keep-alive, Upgrade", Upgrade="websocket", Sec_WebSocket_Protocol=f"{token}, chat")
    forwarded = build_backend_headers(sent, "192.0.2.1", {})
    assert (forwarded["Sec-WebSocket-Protocol"], get_upgrade_protocol(forwarded)) == ("chat", "websocket")


def test_a_backend_cannot_allow_other_origins() -> None:
    received = make_headers(Access_Control_Allow_Origin="*", Transfer_Encoding="chunked", X_Own="1")
    assert dict(filter_response_headers(received)) == {"X-Own": "1"}
