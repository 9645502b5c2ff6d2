"""``GET /podium/v1/profile?seconds=N``: records a CPU profile, for callers who may get this path."""

import math
from functools import partial

import msgspec
from aiohttp import web

from actors import Ref, Refused
from orchestrator.apimachinery import errors
from orchestrator.apiserver.http.routing import Access, Exchange, Route
from orchestrator.cluster.status_report import WORKER_PROFILE_SECONDS, RecordProfile

PROFILE_PATH = "/podium/v1/profile"
DEFAULT_SECONDS = 10.0
MAX_SECONDS = 120.0
"""The longest profile. The limit also bounds the number of stacks that a process keeps."""


def build_profile_route(reporter: Ref[RecordProfile]) -> Route:
    return Route(("GET",), PROFILE_PATH, partial(_serve_profile, reporter), Access.PATH_AUTHORIZED)


def parse_seconds(text: str) -> float:
    """The value of the parameter ``seconds``. Raises BadRequest."""
    try:
        seconds = float(text) if text else DEFAULT_SECONDS
    except ValueError:
        seconds = math.nan
    if not 0 < seconds <= MAX_SECONDS:
        raise errors.bad_request(f"expected a duration above 0 and up to {MAX_SECONDS:g} seconds, found {text[:40]}")
    return seconds


async def _serve_profile(reporter: Ref[RecordProfile], exchange: Exchange) -> web.Response:
    seconds = parse_seconds(exchange.request.query.get("seconds", ""))
    try:
        processes = await reporter.ask(RecordProfile(seconds), seconds + 2 * WORKER_PROFILE_SECONDS)
    except Refused as refusal:
        raise errors.status(409, "Conflict", f"cannot record a profile: {refusal.message}") from refusal
    body = msgspec.json.encode({"seconds": seconds, "processes": processes})
    return web.Response(body=body, content_type="application/json")
