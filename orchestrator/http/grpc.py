"""What a proxy needs to know of gRPC."""

from collections.abc import Mapping
from urllib.parse import quote

from aiohttp import web

CONTENT_TYPE = "application/grpc"
INTERNAL, UNKNOWN = 13, 2
GRPC_CODES_BY_HTTP_STATUS = {400: INTERNAL, 401: 16, 403: 7, 404: 12, 429: 14, 502: 14, 503: 14, 504: 14}
"""Maps HTTP status codes to gRPC status codes, as the gRPC documentation specifies."""


def is_grpc(headers: Mapping[str, str]) -> bool:
    """Whether a request is gRPC, which needs HTTP/2 all the way to the backend. gRPC-Web does not count."""
    kind = headers.get("Content-Type", "")
    return kind.startswith(CONTENT_TYPE) and kind[len(CONTENT_TYPE) :][:1] in ("", "+", ";")


def error_response(request: web.BaseRequest, status: int, text: str) -> web.Response:
    """An error response from the proxy itself. gRPC clients get it as a gRPC status, which their programs can read."""
    if request.version.major < 2 or not is_grpc(request.headers):
        return web.Response(status=status, text=f"{text}\n")
    grpc_headers = {
        "grpc-status": str(GRPC_CODES_BY_HTTP_STATUS.get(status, UNKNOWN)),
        "grpc-message": quote(text, safe=" /:,;()"),
    }
    return web.Response(headers={"Content-Type": request.headers["Content-Type"], **grpc_headers})
