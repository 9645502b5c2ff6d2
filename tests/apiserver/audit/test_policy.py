from pathlib import Path
from typing import Any

import pytest
import yaml

from orchestrator.apiserver.audit.policy import AuditLevel, AuditPolicy, read_policy
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.client.protocol import Identity

JANE = Identity("jane", ("dev", "system:authenticated"))


def load_policy(folder: Path, *rules: dict[str, Any], **fields: Any) -> AuditPolicy:
    document = {"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": list(rules), **fields}
    path = folder / "policy.yaml"
    path.write_text(yaml.safe_dump(document))
    return read_policy(path)


@pytest.mark.parametrize(
    ("rule", "asked", "matches"),
    [
        ({}, RequestAttributes("get", "", "v1", "pods"), True),
        ({"users": ["jane"]}, RequestAttributes("get", "", "v1", "pods"), True),
        ({"users": ["joe"]}, RequestAttributes("get", "", "v1", "pods"), False),
        ({"userGroups": ["ops", "dev"]}, RequestAttributes("get", "", "v1", "pods"), True),
        ({"userGroups": ["ops"]}, RequestAttributes("get", "", "v1", "pods"), False),
        ({"verbs": ["create"]}, RequestAttributes("get", "", "v1", "pods"), False),
        ({"namespaces": ["a"]}, RequestAttributes("get", "", "v1", "pods", "", "a"), True),
        ({"namespaces": [""]}, RequestAttributes("get", "", "v1", "nodes"), True),
        ({"namespaces": ["a"]}, RequestAttributes("get", "", "v1", "pods", "", "b"), False),
        ({"namespaces": [""]}, RequestAttributes("get", path="/metrics"), False),
        ({"resources": [{"group": ""}]}, RequestAttributes("get", "", "v1", "pods"), True),
        ({"resources": [{"group": "apps"}]}, RequestAttributes("get", "", "v1", "pods"), False),
        ({"resources": [{"group": "*", "resources": ["pods"]}]}, RequestAttributes("get", "x", "v1", "pods"), True),
        ({"resources": [{"resources": ["pods"]}]}, RequestAttributes("get", "", "v1", "pods", "log"), False),
        ({"resources": [{"resources": ["pods/log"]}]}, RequestAttributes("get", "", "v1", "pods", "log"), True),
        ({"resources": [{"resources": ["pods/*"]}]}, RequestAttributes("get", "", "v1", "pods", "log"), True),
        ({"resources": [{"resources": ["*/log"]}]}, RequestAttributes("get", "", "v1", "pods", "log"), True),
        ({"resources": [{"resources": ["*"]}]}, RequestAttributes("get", "", "v1", "pods", "log"), True),
        (
            {"resources": [{"resources": ["pods"], "resourceNames": ["a"]}]},
            RequestAttributes("get", "", "v1", "pods", "", "n", "b"),
            False,
        ),
        ({"nonResourceURLs": ["/healthz*"]}, RequestAttributes("get", path="/healthz/etcd"), True),
        ({"nonResourceURLs": ["/healthz"]}, RequestAttributes("get", path="/healthz/etcd"), False),
        ({"nonResourceURLs": ["*"]}, RequestAttributes("get", "", "v1", "pods"), False),
    ],
)
def test_a_rule_matches(tmp_path: Path, rule: dict[str, Any], asked: RequestAttributes, matches: bool) -> None:
    decision = load_policy(tmp_path, {"level": "Metadata", **rule}).decide(JANE, asked)
    assert (decision.level is AuditLevel.Metadata) is matches


def test_the_first_matching_rule_counts(tmp_path: Path) -> None:
    rules = [{"level": "None", "verbs": ["get"]}, {"level": "Request", "omitStages": ["RequestReceived"]}]
    policy = load_policy(tmp_path, *rules, omitStages=["Panic"], omitManagedFields=True)
    assert policy.decide(JANE, RequestAttributes("get", "", "v1", "pods")).level is AuditLevel.None_
    decision = policy.decide(JANE, RequestAttributes("list", "", "v1", "pods"))
    assert (decision.level, decision.managed_fields) == (AuditLevel.Request, False)
    assert decision.omitted_stages == {"Panic", "RequestReceived"}


def test_nobody_matches_no_users(tmp_path: Path) -> None:
    policy = load_policy(tmp_path, {"level": "None", "users": ["jane"]}, {"level": "Metadata"})
    assert policy.decide(None, RequestAttributes("get", "", "v1", "pods")).level is AuditLevel.Metadata


@pytest.mark.parametrize(
    ("rules", "message"),
    [
        ([], "a policy needs at least one rule"),
        (
            [{"level": "All"}],
            r"rules\[0\].level: expected one of None, Metadata, .*, found 'All'",
        ),
        ([{"level": "None", "omitStages": ["End"]}], r"rules\[0\].omitStages: expected one of"),
        ([{"level": "None", "nonResourceURLs": ["a"]}], "does not begin with '/'"),
        ([{"level": "None", "nonResourceURLs": ["/a*b"]}], "must be the last character"),
        ([{"level": "None", "nonResourceURLs": ["/a"], "namespaces": ["b"]}], "cannot apply to both"),
        ([{"level": "None", "resources": [{"group": "apps/v1"}]}], "without a version"),
        ([{"level": "None", "resources": [{"resourceNames": ["a"]}]}], "they need at least one resource"),
        ([{"users": "jane", "level": "None"}], r"Expected `array`, got `str`"),
        ([{}], "missing required field `level`"),
    ],
)
def test_a_wrong_policy_is_refused(tmp_path: Path, rules: list[Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        load_policy(tmp_path, *rules)


@pytest.mark.parametrize(("text", "message"), [("a: [", "is not YAML"), ("- a", "expected a mapping")])
def test_a_file_that_is_no_policy_is_refused(tmp_path: Path, text: str, message: str) -> None:
    (tmp_path / "p").write_text(text)
    with pytest.raises(ValueError, match=message):
        read_policy(tmp_path / "p")
    with pytest.raises(ValueError, match=r"cannot read .*missing"):
        read_policy(tmp_path / "missing")
