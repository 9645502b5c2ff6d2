import random
from typing import Any

import pytest

from orchestrator.apiserver.authorization.rbac import (
    PolicyRule,
    RbacAuthorizer,
    RequestAttributes,
    build_binding,
    find_uncovered_permissions,
    subjects_of,
)
from orchestrator.client.protocol import Identity
from tests.apiserver.authorization.rules import parse_request, rule

JANE = Identity("jane", ("dev", "system:authenticated"))


def build_authorizer(*rules: dict[str, Any], namespace: str = "", subject: str = "jane") -> RbacAuthorizer:
    rbac = RbacAuthorizer()
    rbac.put("ClusterRole", {"metadata": {"name": "r"}, "rules": list(rules)})
    metadata = {"name": "b", "namespace": namespace} if namespace else {"name": "b"}
    subjects = [{"kind": "User", "name": subject}]
    kind = "RoleBinding" if namespace else "ClusterRoleBinding"
    rbac.put(kind, {"metadata": metadata, "roleRef": {"kind": "ClusterRole", "name": "r"}, "subjects": subjects})
    return rbac


def test_a_bound_rule_allows_and_says_why() -> None:
    rbac = build_authorizer(rule("get list", "", "pods"))
    reason = rbac.allows(JANE, RequestAttributes("get", "", "v1", "pods", namespace="x"))
    assert reason == 'RBAC: allowed by ClusterRoleBinding "b" of ClusterRole "r" to User "jane"'


def test_what_no_rule_names_is_not_allowed() -> None:
    assert build_authorizer(rule("get", "", "pods")).allows(JANE, RequestAttributes("delete", "", "v1", "pods")) is None


def test_a_rolebinding_holds_in_its_namespace_only() -> None:
    rbac = build_authorizer(rule("get", "", "pods"), namespace="here")
    assert rbac.allows(JANE, RequestAttributes("get", "", "v1", "pods", namespace="here")) is not None
    assert rbac.allows(JANE, RequestAttributes("get", "", "v1", "pods", namespace="there")) is None


def test_a_rule_with_names_allows_these_names_only() -> None:
    rbac = build_authorizer(rule("get", "", "secrets", "one"))
    assert rbac.allows(JANE, RequestAttributes("get", "", "v1", "secrets", name="one")) is not None
    assert rbac.allows(JANE, RequestAttributes("get", "", "v1", "secrets", name="two")) is None


def test_a_subresource_has_to_be_named() -> None:
    rbac = build_authorizer(rule("get", "", "pods"))
    assert rbac.allows(JANE, RequestAttributes("get", "", "v1", "pods", "log")) is None


def test_a_deleted_binding_allows_no_more() -> None:
    rbac = build_authorizer(rule("get", "", "pods"))
    attributes = RequestAttributes("get", "", "v1", "pods")
    assert rbac.allows(JANE, attributes) is not None
    rbac.drop("ClusterRoleBinding", "", "b")
    assert rbac.allows(JANE, attributes) is None


def test_a_superuser_needs_no_rule() -> None:
    assert (
        RbacAuthorizer().allows(Identity("root", ("system:masters",)), RequestAttributes("delete", "", "v1", "nodes"))
        is not None
    )


def test_what_is_granted_must_be_held() -> None:
    owned = [PolicyRule.from_object(rule("get list", "", "pods"))]
    assert find_uncovered_permissions(owned, [PolicyRule.from_object(rule("get", "", "pods"))]) == []
    missing = find_uncovered_permissions(owned, [PolicyRule.from_object(rule("get delete", "", "pods"))])
    assert [sorted(permission.verbs) for permission in missing] == [["delete"]]


def draw_rule(source):
    choices = {"verbs": ["get", "list"], "apiGroups": ["", "apps"], "resources": ["pods", "jobs", "*/log", "pods/log"]}
    drawn = {field: [source.choice([*texts, *texts, "*"])] for field, texts in choices.items()}
    return drawn | source.choice([{}, {"resourceNames": [source.choice(["", "web"])]}, {"nonResourceURLs": ["/a*"]}])


@pytest.mark.parametrize("seed", range(4))
def test_reasons_and_rules_equal_those_of_a_scan_of_all_bindings(seed) -> None:
    source, rbac, roles, bindings = random.Random(seed), RbacAuthorizer(), {}, {}
    subjects = [{"kind": "User", "name": "jane"}, {"kind": "Group", "name": "dev"}]
    for _ in range(300):
        key = namespace, name = source.choice(["", "a"]), str(source.randrange(12))
        kind = ("" if namespace else "Cluster") + source.choice(["Role", "RoleBinding"])
        obj = {
            "metadata": {"namespace": namespace, "name": name},
            "rules": [draw_rule(source)],
            "roleRef": {"kind": source.choice(["Role", "ClusterRole"]), "name": str(source.randrange(12))},
            "subjects": source.choices(subjects, k=2),
        }
        model = roles if kind.endswith("Role") else bindings
        model.pop(key, None)
        if source.random() < 0.15:
            rbac.drop(kind, *key)
        else:
            rbac.put(kind, obj)
            model[key] = PolicyRule.from_object(obj["rules"][0]) if model is roles else build_binding(kind, key, obj, 0)
        choices = ("get list", " apps", "v1", "pods jobs", " log", " a b", " web", "   /api")
        request = RequestAttributes(*(source.choice(texts.split(" ")) for texts in choices))
        grants = [
            (roles[binding.role_key], binding.format_allow_reason(subject))
            for subject in subjects_of(JANE)
            for binding in bindings.values()
            if subject in binding.subjects
            and binding.namespace in ("", request.namespace)
            and binding.role_key in roles
        ]
        assert rbac.rules_of(JANE, request.namespace) == [granted for granted, _ in grants]
        grants.sort(key=lambda grant: bool(grant[0].names))
        assert rbac.allows(JANE, request) == next((text for granted, text in grants if granted.allows(request)), None)


def path_rule(path):
    return {"verbs": ["get"], "nonResourceURLs": [path]}


@pytest.mark.parametrize(
    ("held", "text", "is_covered"),
    [
        (rule("*", "*", "*"), "get jobs.batch/status a", True),
        (rule("*", "*", "*"), "get /logs", False),
        (rule("get", "", "jobs"), "get jobs.batch", False),
        (rule("get", "", "*/log"), "get pods/log", True),
        (rule("get", "", "*/log"), "get pods/exec", False),
        (rule("get", "", "*/"), "get pods", False),
        (rule("get", "", "pods", "a"), "get pods a", True),
        (rule("get", "", "pods", "a"), "get pods b", False),
        (rule("get", "", "pods", "a"), "get pods", False),
        (path_rule("/logs"), "get /logs", True),
        (path_rule("/logs"), "get /logs/a", False),
        (path_rule("/logs/*"), "get /logs/a", True),
        (path_rule("/logs/*"), "get /metrics", False),
    ],
)
def test_a_user_may_do_and_grant_only_what_a_rule_covers(held, text, is_covered):
    asked = parse_request(text)
    wanted = path_rule(asked.path) if asked.path else rule("get", asked.group, asked.full_resource, *asked.name.split())
    missing = find_uncovered_permissions([PolicyRule.from_object(held)], [PolicyRule.from_object(wanted)])
    assert (bool(build_authorizer(held).allows(JANE, asked)), not missing) == (is_covered, is_covered)


def test_the_index_keeps_no_trace_of_deleted_roles_and_bindings():
    rbac, subjects = RbacAuthorizer(), [{"kind": "User", "name": "jane"}]
    names = [f"deleted-{number}" for number in range(8)]
    for verb in ("get", "list"):
        for name in names:
            obj = {"metadata": {"name": name}, "rules": [rule(verb, "", name)], "roleRef": {"name": name}}
            rbac.put("ClusterRole", obj)
            rbac.put("ClusterRoleBinding", obj | {"subjects": subjects})
        assert rbac.allows(JANE, parse_request(f"{verb} deleted-0"))
    for name in names:
        rbac.drop("ClusterRole", "", name)
        rbac.drop("ClusterRoleBinding", "", name)
    assert "deleted" not in repr([vars(rbac), vars(rbac._role_index)])
