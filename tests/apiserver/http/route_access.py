"""Who may use each route, and an audited server on which to check that."""

import json
from typing import NamedTuple

from orchestrator.apiserver.audit.policy import read_policy
from orchestrator.apiserver.audit.settings import AuditSettings, LogSettings
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.http.routing import CORE_RESOURCES, GROUP_RESOURCES
from orchestrator.apiserver.http.server import HttpServer
from orchestrator.cluster.members.admission_route import build_admission_route
from orchestrator.cluster.profiling.route import build_profile_route
from orchestrator.ui.routes import list_ui_routes

SECRET = "/api/v1/namespaces/default/secrets/vault"
POD = "/api/v1/namespaces/{namespace}/pods/{name}"
CALLERS = ("anonymous", "invalid", "ended session", "bootstrap", "no role", "impersonated", "session", "admin")
"""``impersonated`` is an administrator who acts as a user without a role; ``session`` is an administrator's session."""
AUTHENTICATED, ADMINS = CALLERS[3:], CALLERS[-2:]
VALID = ("anonymous", *AUTHENTICATED)


class Rule(NamedTuple):
    """``allowed`` are the callers that get neither 401 nor 403. ``resource`` is the resource in the audit events."""

    allowed: tuple[str, ...]
    resource: str = ""
    path: str = ""
    method: str = "GET"
    refusal: str = ""
    """For a route that explains a missing permission with status 200: the text that marks such a response."""


RULES = {
    "/ui/session": Rule(CALLERS, method="POST"),
    "/ui/clock": Rule(CALLERS),
    "/ui/{path...}": Rule(CALLERS),
    "/podium/v1/cluster": Rule(CALLERS),
    "/podium/v1/links": Rule(CALLERS[4:], method="POST"),
    "/podium/v1/logout": Rule(VALID, method="POST"),
    "/podium/v1/status": Rule(ADMINS),
    "/podium/v1/profile": Rule(ADMINS, path="/podium/v1/profile?seconds=0"),
    "/podium/v1/members": Rule(ADMINS, method="POST"),
    "/podium/v1/timeline": Rule(AUTHENTICATED),
    "/podium/v1/history": Rule(ADMINS, "secrets", f"/podium/v1/history?path={SECRET}"),
    "/podium/v1/why": Rule(ADMINS, "secrets", f"/podium/v1/why?path={SECRET}", refusal="you may not read"),
    "/podium/v1/chain": Rule(ADMINS, "secrets", f"/podium/v1/chain?path={SECRET}", refusal="'steps': []"),
    "/podium/v1/problems": Rule(ADMINS, refusal="which you may not list"),
    "/podium/v1/map": Rule(ADMINS, refusal="which you may not list"),
    "/podium/v1/manifests/{operation}": Rule(AUTHENTICATED, path="/podium/v1/manifests/split", method="POST"),
    "/podium/v1/at/{moment}/{path...}": Rule(ADMINS, "secrets", f"/podium/v1/at/REVISION{SECRET}"),
    **{f"{POD}/{name}": Rule(ADMINS, "pods") for name in ("log", "exec", "attach", "portforward", "proxy/{path...}")},
    "/api/v1/namespaces/{namespace}/services/{name}/proxy/{path...}": Rule(ADMINS, "services"),
    "/api/v1/nodes/{name}/proxy/{path...}": Rule(ADMINS, "nodes"),
    CORE_RESOURCES: Rule(ADMINS, "secrets", SECRET),
    GROUP_RESOURCES: Rule(ADMINS, "deployments", "/apis/apps/v1/namespaces/default/deployments", "POST"),
    **{f"/{name}/{{check...}}": Rule(VALID, path=f"/{name}") for name in ("healthz", "livez", "readyz")},
    "/version": Rule(VALID),
    **dict.fromkeys(("/metrics", "/metrics/slis", "/statusz", "/flagz", "/", "/{path...}"), Rule(ADMINS)),
    **dict.fromkeys(("/openid/v1/jwks", "/.well-known/openid-configuration"), Rule(("no role", *ADMINS))),
    **dict.fromkeys(
        ("/api", "/api/{version}", "/apis", "/apis/{group}", "/apis/{group}/{version}"), Rule(AUTHENTICATED)
    ),
    "/openapi/v2": Rule(AUTHENTICATED, path="/openapi/v2", method="HEAD"),
    "/openapi/v3/{path...}": Rule(AUTHENTICATED),
}


async def build_report():
    return {}


ROUTES = HttpServer(
    None,
    ServerConfig(),
    report=build_report,
    extra_routes=[*list_ui_routes(), build_admission_route(None), build_profile_route(None)],
).list_routes()


def make_audited_config(folder, rule):
    (folder / "policy.yaml").write_text(
        json.dumps({"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [rule]})
    )
    return ServerConfig(
        audit=AuditSettings(read_policy(folder / "policy.yaml"), LogSettings(str(folder / "audit.log")))
    )


def read_events(folder):
    return [json.loads(line) for line in (folder / "audit.log").read_text().splitlines()]
