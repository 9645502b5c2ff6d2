import re
from types import SimpleNamespace

import pytest

from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.http.routing import ANY_METHOD, CORE_RESOURCES, Access, Middleware, Route, Router
from orchestrator.apiserver.http.server import HttpServer
from orchestrator.ui.routes import list_ui_routes

ROUTES = HttpServer(None, ServerConfig(), report=dict, extra_routes=list_ui_routes()).list_routes()
PATTERN_ROUTER = Router([route._replace(methods=ANY_METHOD, handler=route.pattern) for route in ROUTES], [])
"""A router that returns the pattern of the matching route in place of its handler."""


@pytest.mark.parametrize("pattern", [route.pattern for route in ROUTES])
def test_no_route_is_hidden_by_another(pattern):
    path = re.sub(r"\{\w+(\.\.\.)?\}", "example", pattern)
    assert PATTERN_ROUTER.resolve_path(path)[0] == pattern


@pytest.mark.parametrize(
    ("path", "pattern"),
    [
        ("/ui", "/ui/{path...}"),
        ("/uix", "/{path...}"),
        ("//healthz/", "/healthz/{check...}"),
        ("/metrics/", "/{path...}"),
        ("/openid/v1/jwks/", "/openid/v1/jwks"),
        ("*", "/{path...}"),
        ("/api//v1/pods/", CORE_RESOURCES),
        ("/api/v1/namespaces/default/services/web/log", CORE_RESOURCES),
    ],
)
def test_a_path_selects_its_route(path, pattern):
    assert PATTERN_ROUTER.resolve_path(path)[0] == pattern


def test_only_the_web_page_and_the_cluster_document_are_public():
    public_patterns = {route.pattern for route in ROUTES if route.access is Access.PUBLIC}
    assert public_patterns == {"/ui/session", "/ui/clock", "/ui/{path...}", "/podium/v1/cluster"}


def test_every_proxy_subresource_has_a_route():
    plurals = {resource.plural for resource in load_schema().served if "proxy" in resource.subresources}
    assert plurals == {route.pattern.split("/")[-4] for route in ROUTES if "/proxy/" in route.pattern}


async def test_middleware_runs_by_access_level_and_before_the_method_check():
    calls = []

    def make_middleware(name, access):
        async def record_call(call_next, exchange):
            calls.append(name)
            return await call_next(exchange)

        return Middleware(record_call, access)

    middleware = [
        make_middleware("authenticate", Access.AUTHENTICATED),
        make_middleware("authorize", Access.PATH_AUTHORIZED),
        make_middleware("intercept", Access.AUTHENTICATED),
        make_middleware("audit", Access.PUBLIC),
    ]
    handler, _ = Router([Route(("GET",), "/a", None, Access.AUTHENTICATED)], middleware).resolve_path("/a")
    with pytest.raises(StatusError) as raised:
        await handler(SimpleNamespace(request=SimpleNamespace(method="PUT")))
    assert (raised.value.code, calls) == (405, ["audit", "authenticate", "intercept"])
