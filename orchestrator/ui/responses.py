"""Responses to the requests of the web page."""

from typing import Any

import orjson
from aiohttp import web


def json_response(body: dict[str, Any]) -> web.Response:
    return web.Response(body=orjson.dumps(body), content_type="application/json", headers={"Cache-Control": "no-store"})
