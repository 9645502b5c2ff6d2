"""Reads credentials and impersonation from the headers of a request. Pure."""

import base64
from collections.abc import Mapping
from urllib.parse import unquote


def read_websocket_token(headers: Mapping[str, str]) -> str:
    """The bearer token in ``Sec-WebSocket-Protocol``. Browsers can set no other header for a WebSocket."""
    marker = "base64url.bearer.authorization.k8s.io."
    for protocol in headers.get("Sec-WebSocket-Protocol", "").split(","):
        name = protocol.strip()
        if name.startswith(marker):
            text = name.removeprefix(marker)
            try:
                return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4)).decode("utf-8", "replace")
            except ValueError:
                return marker  # No authenticator accepts this text, so the response is 401.
    return ""


def read_impersonated_extra(headers: Mapping[str, str]) -> dict[str, list[str]]:
    extra: dict[str, list[str]] = {}
    for name, value in headers.items():
        if name.lower().startswith("impersonate-extra-"):
            extra.setdefault(unquote(name[len("impersonate-extra-") :].lower()), []).append(value)
    return extra
