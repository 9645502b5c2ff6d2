from typing import Any

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.verb.explain import format_explanation, parse_field_path
from tests.cli.resources import DEPLOYMENTS, PODS, make_session

GVK = "x-kubernetes-group-version-kind"
SCHEMAS: dict[str, Any] = {
    "core.Pod": {
        "description": "a pod",
        GVK: [{"group": "", "version": "v1", "kind": "Pod"}],
        "properties": {"spec": {"description": "what it is", "allOf": [{"$ref": "#/components/schemas/core.PodSpec"}]}},
    },
    "core.PodSpec": {
        "required": ["containers"],
        "properties": {
            "containers": {"type": "array", "items": {"$ref": "#/components/schemas/core.Container"}},
            "nodeSelector": {"type": "object", "additionalProperties": {"type": "string"}},
        },
    },
    "core.Container": {"properties": {"name": {"type": "string", "description": "its name"}}},
}


def test_fields_have_types_and_say_which_are_required() -> None:
    lines = format_explanation(SCHEMAS, PODS, ["spec"], recursive=False)
    assert "FIELD: spec <PodSpec>" in lines
    assert "  containers\t<[]Container> -required-" in lines
    assert "  nodeSelector\t<map[string]string>" in lines
    assert "    what it is" in lines


def test_a_path_leads_through_lists() -> None:
    assert "FIELD: name <string>" in format_explanation(SCHEMAS, PODS, ["spec", "containers", "name"], recursive=False)


def test_recursive_shows_everything_below() -> None:
    assert "      name\t<string>" in format_explanation(SCHEMAS, PODS, [], recursive=True)


def test_an_unknown_field_is_refused_with_the_known_ones() -> None:
    with pytest.raises(CommandError, match=r"Pod.spec has no field 'x'; it has containers, nodeSelector"):
        format_explanation(SCHEMAS, PODS, ["spec", "x"], recursive=False)


def test_a_group_in_the_path_is_not_a_field() -> None:
    assert parse_field_path(make_session(), "deployments.apps.spec", "") == (DEPLOYMENTS, ["spec"])
    assert parse_field_path(make_session(), "deploy.spec.replicas", "") == (DEPLOYMENTS, ["spec", "replicas"])
