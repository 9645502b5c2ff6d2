"""Constrained impersonation permits only the granted identities, and only for the granted requests."""

import pytest

from orchestrator.api.features.gates import list_default_gates
from orchestrator.api.features.selection import Features
from orchestrator.apiserver.authentication.impersonation import NODE_NAME_KEY, iter_constrained_impersonations
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.frontend_messages import Authenticate
from orchestrator.client.protocol import Identity
from tests.apiserver.http.secured_server import CONFIG_MAPS, start_secured_server

ADMIN = "system:serviceaccount:default:admin"
AS_ADMIN = {"Impersonate-User": ADMIN}
RULES = [
    {
        "apiGroups": ["authentication.k8s.io"],
        "resources": ["serviceaccounts"],
        "resourceNames": ["admin"],
        "verbs": ["impersonate:serviceaccount"],
    },
    {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["impersonate-on:serviceaccount:list"]},
    {"nonResourceURLs": ["*"], "verbs": ["impersonate-on:serviceaccount:get", "impersonate-on:serviceaccount:post"]},
]


async def create_deputy(server):
    await server.create_user("admin", "cluster-admin")
    await server.create_user("other", "cluster-admin")
    await server.api.create("clusterroles", {"metadata": {"name": "deputy"}, "rules": RULES}, namespace="")
    return await server.create_user("deputy", "deputy")


@pytest.mark.real_loop
async def test_only_the_granted_requests_and_identities_are_permitted():
    async with start_secured_server() as server:
        token = await create_deputy(server)
        for method, path, headers, code in (
            ("GET", CONFIG_MAPS, AS_ADMIN, 200),
            ("GET", "/metrics/slis", AS_ADMIN, 200),
            ("GET", CONFIG_MAPS, {}, 403),
            ("GET", f"{CONFIG_MAPS}?watch=true", AS_ADMIN, 403),
            ("GET", f"{CONFIG_MAPS}/a", AS_ADMIN, 403),
            ("DELETE", CONFIG_MAPS, AS_ADMIN, 403),
            ("GET", "/api/v1/secrets", AS_ADMIN, 403),
            ("GET", "/podium/v1/at/1/api/v1/secrets", AS_ADMIN, 403),
            ("POST", "/podium/v1/links", AS_ADMIN, 403),
            ("GET", CONFIG_MAPS, {"Impersonate-User": "system:serviceaccount:default:other"}, 403),
            ("GET", CONFIG_MAPS, AS_ADMIN | {"Impersonate-Group": "developers"}, 403),
        ):
            assert (await server.call(token, path, method, headers))[0] == code, (method, path, headers)


@pytest.mark.real_loop
async def test_the_constrained_verbs_grant_nothing_while_the_gate_is_off():
    features = Features(gates=list_default_gates() - {"ConstrainedImpersonation"})
    async with start_secured_server(ServerConfig(features=features)) as server:
        assert (await server.call(await create_deputy(server), CONFIG_MAPS, headers=AS_ADMIN))[0] == 403


@pytest.mark.parametrize(
    ("wanted", "modes"),
    [
        ({"as_user": "system:node:n1"}, ["associated-node", "arbitrary-node"]),
        ({"as_user": "system:node:n2"}, ["arbitrary-node"]),
        ({"as_user": "system:node:n1", "as_uid": "1"}, []),
        ({"as_user": "jane", "as_groups": ("developers",), "as_extra": {"example.com/team": ["a"]}}, ["user-info"]),
        ({"as_user": "jane", "as_groups": ("system:masters",)}, []),
        ({"as_user": "jane", "as_extra": {"team": ["a"]}}, []),
    ],
)
def test_the_identity_selects_the_modes(wanted, modes):
    agent = Identity("system:serviceaccount:default:agent", (), "", {NODE_NAME_KEY: ["n1"]})
    message = Authenticate(action=RequestAttributes("list", "", "v1", "pods"), **wanted)
    verbs = [[entry.verb for entry in plan.permissions[:2]] for plan in iter_constrained_impersonations(agent, message)]
    assert verbs == [[f"impersonate-on:{mode}:list", f"impersonate:{mode}"] for mode in modes]
