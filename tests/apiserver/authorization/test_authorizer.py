"""Which authorizers decide for which caller."""

import pytest
from msgspec.structs import replace

from orchestrator.api.features.gates import list_default_gates
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.authorization.authorizer import Authorizer, attributes_of, is_node_restricted, node_name_of
from orchestrator.apiserver.authorization.chain import AuthorizerChain
from orchestrator.apiserver.authorization.modes import parse_authorization_modes
from orchestrator.apiserver.authorization.rbac import RbacAuthorizer
from orchestrator.client.protocol import Identity, Options, Request, Target, Verb
from tests.apiserver.authorization.rules import parse_request, rule

NODE = Identity("system:node:n1", ("system:nodes",))
JANE = Identity("jane", ("readers",))
REMOTE_JANE = replace(JANE, remote=True)
SCHEDULER = Identity("system:kube-scheduler")
CONTROLLER = Identity("system:serviceaccount:kube-system:job-controller", ("readers",))


def build_authorizer(modes="", enabled=True, gates=None):
    rbac, named = RbacAuthorizer(), {"metadata": {"name": "r"}}
    binding = {"roleRef": {"kind": "ClusterRole", "name": "r"}, "subjects": [{"kind": "Group", "name": "readers"}]}
    rbac.put("ClusterRole", named | {"rules": [rule("get update", "", "secrets")]})
    rbac.put("ClusterRoleBinding", named | binding)
    authorizer = Authorizer(rbac, enabled=enabled, gates=list_default_gates() if gates is None else gates)
    if modes:
        built_in = {"Node": authorizer.decide_as_node_authorizer, "RBAC": rbac.allows}
        authorizer.chain = AuthorizerChain(parse_authorization_modes(modes, "", 0, 0, "v1"), built_in, None, None)
    return authorizer


@pytest.mark.parametrize(
    ("options", "identity", "text", "is_allowed"),
    [
        ({"enabled": False}, JANE, "delete nodes n1", True),
        ({}, NODE, "get namespaces a", True),
        ({}, NODE, "get nodes n2", True),
        ({}, NODE, "create nodes", True),
        ({}, NODE, "patch nodes n1", True),
        ({}, NODE, "patch nodes n2", False),
        ({}, NODE, "delete secrets a/b", False),
        ({}, replace(NODE, user="n1"), "get secrets a/b", False),
        ({}, replace(NODE, remote=True), "get secrets a/b", False),
        ({}, CONTROLLER, "patch secrets a/b", True),
        ({}, CONTROLLER, "delete secrets a/b", False),
        ({}, CONTROLLER, "patch nodes n1", False),
        ({}, JANE, "patch secrets a/b", False),
        ({"modes": "AlwaysDeny"}, JANE, "get secrets a/b", True),
        ({"modes": "AlwaysDeny"}, REMOTE_JANE, "get secrets a/b", False),
        ({"modes": "Node,RBAC"}, REMOTE_JANE, "get secrets a/b", True),
        ({"gates": frozenset()}, SCHEDULER, "get deviceclasses.resource.k8s.io a", True),
        ({"gates": frozenset()}, SCHEDULER, "delete pods a/b", False),
        ({"gates": frozenset()}, replace(SCHEDULER, remote=True), "get deviceclasses.resource.k8s.io a", False),
    ],
)
def test_a_request_is_allowed_only_by_the_authorizers_of_its_caller(options, identity, text, is_allowed):
    authorizer, asked = build_authorizer(**options), parse_request(text)
    assert (authorizer.allows(identity, asked) is not None) is is_allowed
    assert not authorizer.needs_prefetch(identity)
    target = Target(asked.group, "v1", asked.resource, asked.namespace, asked.name)
    assert is_allowed or not authorizer.allows_any_name(identity, Request(Verb(asked.verb), target))


@pytest.mark.parametrize(("identity", "suffix"), [(JANE, ""), (REMOTE_JANE, ": Everything is forbidden.")])
def test_configured_authorizers_explain_only_the_denials_of_remote_callers(identity, suffix):
    authorizer, asked = build_authorizer("AlwaysDeny"), parse_request("get /metrics")
    assert authorizer.format_denial(identity, asked) == f'User "jane" cannot get path "/metrics"{suffix}'
    assert not authorizer.denies_explicitly(JANE, asked)


@pytest.mark.parametrize(
    ("verb", "target", "expected"),
    [
        (Verb.WATCH, Target("", "v1", "pods", "a"), ("a", "selected", True)),
        (Verb.WATCH, Target("", "v1", "pods", "a", "b"), ("a", "b", True)),
        (Verb.DELETECOLLECTION, Target("", "v1", "pods", "a"), ("a", "", True)),
        (Verb.GET, Target("", "v1", "namespaces", "", "b"), ("b", "b", False)),
        (Verb.GET, Target("", "v1", "nodes", "", "b"), ("", "b", False)),
        (Verb.GET, Target("example.com", "v1", "namespaces", "", "b"), ("", "b", False)),
    ],
)
def test_namespace_name_and_selector_are_taken_from_the_request(verb, target, expected):
    asked = attributes_of(Request(verb, target, options=Options(field_selector="metadata.name=selected")))
    assert (asked.namespace, asked.name, bool(asked.fields)) == expected


def test_a_node_needs_the_group_and_is_restricted_only_over_https():
    callers = NODE, replace(NODE, remote=True), replace(NODE, groups=(), remote=True)
    assert [node_name_of(caller) for caller in callers] == ["n1", "n1", ""]
    assert [is_node_restricted(caller) for caller in callers] == [False, True, False]


def test_the_permission_for_one_node_or_namespace_does_not_cover_other_names():
    authorizer, named = build_authorizer(), {"metadata": {"namespace": "n1", "name": "r"}}
    binding = {"roleRef": {"kind": "Role", "name": "r"}, "subjects": [{"kind": "User", "name": "jane"}]}
    authorizer.rbac.put("Role", named | {"rules": [rule("patch", "", "namespaces")]})
    authorizer.rbac.put("RoleBinding", named | binding)
    for identity, resource in ((NODE, "nodes"), (JANE, "namespaces")):
        patch = Request(Verb.PATCH, Target("", "v1", resource, "", "n1"))
        assert authorizer.allows(identity, attributes_of(patch)) is not None
        assert not authorizer.allows_any_name(identity, patch)


async def test_a_denial_is_raised_or_reported_to_the_http_server():
    authorizer, asked = build_authorizer(), parse_request("get /metrics")
    reply = await authorizer.build_reply(JANE, asked)
    assert (reply.decision.allowed, reply.decision.reason) == (False, "")
    with pytest.raises(StatusError, match="cannot get path"):
        await authorizer.require_allowed(JANE, asked)
