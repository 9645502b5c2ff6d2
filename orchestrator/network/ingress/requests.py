"""Answers the requests for Ingresses: finds the rule, and then redirects, refuses or forwards the request."""

import asyncio
from collections.abc import Callable
from itertools import count
from urllib.parse import quote

from aiohttp import web
from multidict import CIMultiDict

from actors import Context
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.http.grpc import error_response
from orchestrator.network.ingress.actions import build_cors_headers, find_redirect, rewrite_target
from orchestrator.network.ingress.backends import BackendResolver
from orchestrator.network.ingress.cors import is_preflight
from orchestrator.network.ingress.forwarder import Forwarder, ForwardingChanges, round_robin
from orchestrator.network.ingress.table import (
    IngressTable,
    PathMatch,
    is_acme_challenge,
    normalize_path,
    parse_host_header,
)

MAX_INLINE_STEPS = 200_000
"""If the regular expressions may need more steps for a request, they run in a thread instead of the event loop."""


class RequestHandler:
    """``get_table`` returns the current table. ``context`` is that of the router."""

    def __init__(self, context: Context, get_table: Callable[[], IngressTable], backends: BackendResolver) -> None:
        self.https_port = 443
        """The port to which requests are redirected if they must use HTTPS."""
        self._context = context
        self._get_table = get_table
        self._backends = backends
        self._forwarder = Forwarder()
        self._round_robin = count()
        self._matching_lock = asyncio.Lock()
        """Keeps costly requests from occupying more than one thread of the shared pool."""

    async def close(self) -> None:
        await self._forwarder.close()

    async def handle(self, request: web.BaseRequest) -> web.StreamResponse:
        table, host, path = self._get_table(), parse_host_header(request.host), normalize_path(request.path)
        if is_acme_challenge(path):
            host = table.redirected_hosts.get(host, host)
        elif host in table.redirected_hosts:
            port = "".join(request.host.partition(":")[1:])
            return _redirect(308, f"{request.scheme}://{table.redirected_hosts[host]}{port}{request.raw_path}")
        rules = table.select_rules(host, path)
        if rules.count_steps() > MAX_INLINE_STEPS:
            async with self._matching_lock:
                match = await self._context.blocking(rules.find_match)
        else:
            match = rules.find_match()
        if match is None:
            return error_response(request, 404, "No Ingress serves this host and path.")
        if (response := self._answer_without_backend(request, match, host, path)) is not None:
            return response
        return await self._forward_request(request, match, path)

    async def _forward_request(self, request: web.BaseRequest, match: PathMatch, path: str) -> web.StreamResponse:
        backend = match.rule.backend
        endpoints = await self._backends.resolve_endpoints(backend)
        if not endpoints:
            return error_response(request, 503, self._backends.describe_missing_endpoints(backend))
        http2 = self._backends.speaks_http2(backend, request)
        tls = self._backends.speaks_tls(backend, match.rule.options.values.get("backend-protocol", ""))
        candidates = round_robin(endpoints, next(self._round_robin))
        return await self._forwarder.forward(
            request, candidates, _build_changes(request, match, path), http2=http2, tls=tls
        )

    def _answer_without_backend(
        self, request: web.BaseRequest, match: PathMatch, host: str, path: str
    ) -> web.StreamResponse | None:
        rule = match.rule
        if rule.options.is_denied:
            return error_response(request, 403, "This Ingress asks for access control that Podium lacks.")
        if not (rule.options.values or rule.tls_hosts) or is_acme_challenge(path):
            return None
        if not request.secure and rule.requires_https(host):
            port = "" if self.https_port == 443 else f":{self.https_port}"
            return _redirect(308, f"https://{format_url_host(host)}{port}{request.raw_path}")
        if rule.cors is not None and is_preflight(request.method, request.headers):
            return web.Response(status=204, headers=build_cors_headers(rule.cors, request.headers, is_preflight=True))
        redirect = find_redirect(rule.options, path, match.groups, request.raw_path)
        return None if redirect is None else _redirect(*redirect)


def _redirect(code: int, location: str) -> web.Response:
    return web.Response(status=code, headers={"Location": location})


def _build_changes(request: web.BaseRequest, match: PathMatch, path: str) -> ForwardingChanges | None:
    rule, target = match.rule, request.raw_path
    if path != request.path and is_acme_challenge(path):  # The backend must get the path that escaped the redirects.
        target = quote(path) + "".join(target.partition("?")[1:])
    template = rule.options.values.get("rewrite-target", rule.path)
    if template != rule.path:
        target = rewrite_target(template, match.groups, target)
    elif rule.cors is None and target == request.raw_path:
        return None

    def add_cors_headers(headers: CIMultiDict[str]) -> None:
        if rule.cors is not None:
            vary = ", ".join([*headers.getall("Vary", ()), "Origin"])
            headers.update(build_cors_headers(rule.cors, request.headers, is_preflight=False) | {"Vary": vary})

    return ForwardingChanges(target, lambda headers: None, add_cors_headers)
