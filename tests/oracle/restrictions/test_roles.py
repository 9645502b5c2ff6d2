"""Rule matching, and the permissions that the author of a role or a binding needs."""

import pytest

from tests.apiserver.authorization.rules import rule
from tests.oracle.cases import NAMESPACE
from tests.oracle.restrictions.caller import (
    CLUSTER_BINDINGS,
    CLUSTER_ROLES,
    CORE,
    LABEL,
    RBAC,
    build_binding,
    build_object,
    name_of,
)

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

READ_SECRETS = rule("get", "", "secrets")
WRITE_ROLES = rule("create update patch", RBAC, "clusterroles clusterrolebindings")
AGGREGATION = {"clusterRoleSelectors": [{"matchLabels": {"aggregate": "yes"}}]}


def build_role(*rules, **fields):
    return build_object(apiVersion=f"{RBAC}/v1", kind="ClusterRole", rules=rules, **fields)


def test_a_rule_for_the_empty_name_allows_no_other_name(admin):
    secret = admin.create(f"{CORE}/secrets", build_object())
    user = admin.grant(rule("*", "", "secrets", ""), WRITE_ROLES)
    assert user.post(f"{CORE}/secrets", build_object()).code == 201
    assert [user.get(secret).code, user.patch(secret, LABEL).code, user.send("DELETE", secret).code] == [403] * 3
    assert user.post(CLUSTER_ROLES, build_role(READ_SECRETS)).code == 403
    assert user.post(CLUSTER_ROLES, build_role(rule("get", "", "secrets", ""))).code == 201


def test_a_review_does_not_decide_a_later_request(admin):
    user = admin.grant(rule("get", "*", "status"))
    spec = {"resourceAttributes": {"verb": "get", "group": "/pods", "resource": "status", "namespace": NAMESPACE}}
    assert user.post("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", {"spec": spec}).body["status"]["allowed"]
    assert user.get(f"{CORE}/pods/web/status").code == 403


def test_a_url_pattern_may_end_with_several_stars(admin):
    user = admin.grant({"verbs": ["get"], "nonResourceURLs": ["/a/**"]}, WRITE_ROLES)
    assert user.post(CLUSTER_ROLES, build_role({"verbs": ["get"], "nonResourceURLs": ["/a/b"]})).code == 201


def test_a_selector_with_two_names_lists_no_forbidden_object(admin):
    own, other = build_object(), build_object()
    for secret in own, other:
        admin.create(f"{CORE}/secrets", secret)
    user = admin.grant(rule("list", "", "secrets", name_of(own)))
    for secrets in (own, other), (other, own):
        selector = ",".join(f"metadata.name={name_of(secret)}" for secret in secrets)
        assert not user.get(f"{CORE}/secrets?fieldSelector={selector}").body.get("items")


@pytest.mark.parametrize(
    ("permission", "is_allowed"),
    [(rule("list", "", "secrets"), False), (READ_SECRETS, True), (rule("escalate", RBAC, "clusterroles"), True)],
)
def test_every_write_of_a_role_needs_its_permissions_or_escalate(admin, permission, is_allowed):
    user, role = admin.grant(WRITE_ROLES, permission), build_role(READ_SECRETS)
    path = admin.create(CLUSTER_ROLES, role | {"rules": []})
    replies = [
        user.post(CLUSTER_ROLES, build_role(READ_SECRETS)),
        user.apply(CLUSTER_ROLES, build_role(READ_SECRETS)),
        user.send("PUT", path, role),
        user.patch(path, role),
        user.apply(CLUSTER_ROLES, role),
    ]
    assert [reply.code for reply in replies] == ([201, 201, 200, 200, 200] if is_allowed else [403] * 5)


def test_only_the_fields_of_the_garbage_collector_are_exempt_from_the_escalation_check(admin):
    user, role = admin.grant(WRITE_ROLES), build_role(READ_SECRETS)
    for path in admin.create(CLUSTER_ROLES, role), admin.create(CLUSTER_BINDINGS, build_binding(name_of(role), "ann")):
        assert user.patch(path, {"metadata": {"labels": {f"{RBAC}/aggregate-to-view": "true"}}}).code == 403
        assert user.patch(path, {"metadata": {"finalizers": ["example.com/keep"]}}).code == 200


def test_escalate_for_one_name_needs_the_name_in_the_path(admin):
    role = build_role(READ_SECRETS)
    user = admin.grant(WRITE_ROLES, rule("escalate", RBAC, "clusterroles", name_of(role)))
    assert [user.post(CLUSTER_ROLES, role).code, user.apply(CLUSTER_ROLES, role).code] == [403, 201]


def test_adding_or_removing_an_aggregation_rule_needs_all_permissions(admin):
    path = admin.create(CLUSTER_ROLES, build_role(aggregationRule=AGGREGATION))
    for user, codes in (admin.grant(WRITE_ROLES), [403, 403]), (admin.grant(rule("*", "*", "*")), [201, 200]):
        replies = (
            user.post(CLUSTER_ROLES, build_role(aggregationRule=AGGREGATION)),
            user.patch(path, {"aggregationRule": None}),
        )
        assert [reply.code for reply in replies] == codes


def test_a_binding_needs_the_permissions_of_its_role_or_bind(admin):
    role = build_role(READ_SECRETS)
    admin.create(CLUSTER_ROLES, role)
    user = admin.grant(WRITE_ROLES, rule("bind", RBAC, "clusterroles", name_of(role)))
    for name, code in (name_of(role), 201), ("cluster-admin", 403), ("missing", 404):
        assert user.post(CLUSTER_BINDINGS, build_binding(name, "ann")).code == code
