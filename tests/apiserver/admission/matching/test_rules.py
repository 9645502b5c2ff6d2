"""Which requests the rules of a webhook cover."""

from typing import Any

import pytest

from orchestrator.api.schema import load_schema
from orchestrator.apiserver.admission.matching.rules import AdmissionRule, find_matched_resource

PODS = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"], "operations": ["CREATE"]}


@pytest.mark.parametrize(
    ("changes", "operation", "asked", "expected"),
    [
        ({}, "CREATE", "v1 pods", True),
        ({}, "UPDATE", "v1 pods", False),
        ({}, "CREATE", "v1 pods/binding", False),
        ({}, "CREATE", "v1 services", False),
        ({}, "CREATE", "apps/v1 deployments", False),
        ({"operations": ["*"]}, "CONNECT", "v1 pods", True),
        ({"resources": ["*"]}, "CREATE", "v1 services", True),
        ({"resources": ["*"]}, "CREATE", "v1 pods/binding", False),
        ({"resources": ["*/*"]}, "CREATE", "v1 pods", True),
        ({"resources": ["*/*"]}, "CREATE", "v1 pods/binding", True),
        ({"resources": ["pods/*"]}, "CREATE", "v1 pods/binding", True),
        ({"resources": ["*/scale"], "apiGroups": ["*"]}, "CREATE", "apps/v1 deployments/scale", True),
        ({"resources": ["*/scale"], "apiGroups": ["*"]}, "CREATE", "apps/v1 deployments", False),
        ({"apiVersions": ["v2"]}, "CREATE", "v1 pods", False),
        ({"scope": "Cluster"}, "CREATE", "v1 pods", False),
        ({"scope": "Namespaced"}, "CREATE", "v1 pods", True),
        ({"scope": "Cluster", "resources": ["*"]}, "CREATE", "v1 namespaces", True),
        ({"scope": "Namespaced", "resources": ["*"]}, "CREATE", "v1 namespaces", False),
    ],
)
def test_a_rule_covers(changes: dict[str, Any], operation: str, asked: str, expected: bool) -> None:
    api_version, _, name = asked.partition(" ")
    group, _, version = api_version.rpartition("/")
    plural, _, subresource = name.partition("/")
    resource = load_schema().resource(group, version, plural)
    assert resource is not None
    assert AdmissionRule.from_object(PODS | changes).covers(operation, resource, subresource) is expected


def test_an_equivalent_resource_is_found_where_no_rule_names_the_requested_one() -> None:
    old, new = load_schema().resource("", "v1", "events"), load_schema().resource("events.k8s.io", "v1", "events")
    assert old is not None
    assert new is not None
    rules = [AdmissionRule.from_object(PODS | {"resources": ["events"]})]
    assert find_matched_resource(rules, "CREATE", new, [old], "") is old
    assert find_matched_resource(rules, "CREATE", new, [], "") is None
    assert find_matched_resource(rules, "CREATE", old, [new], "") is old
