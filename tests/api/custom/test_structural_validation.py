import copy
import json

import pytest

from orchestrator.api.custom.scaling import validate_scale_fields
from orchestrator.api.custom.schema_validation import validate_schema
from orchestrator.api.rules import find_rules
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path
from tests.oracle.generated.episodes import DEFINITION

LIST, KEYS = "x-kubernetes-list-type", "x-kubernetes-list-map-keys"
NAMED = {"type": "object", "properties": {"name": {"type": "string"}}}


@pytest.mark.parametrize(
    ("schema", "fields"),
    [
        ({"type": "object", "x-kubernetes-map-type": "x"}, ["x-kubernetes-map-type"]),
        ({"type": "object", LIST: "x"}, ["type", LIST]),
        ({"type": "object", KEYS: ["name"]}, [LIST]),
        ({"type": "array", LIST: "set", "items": NAMED}, ["items.x-kubernetes-map-type"]),
        ({"type": "array", LIST: "map", KEYS: ["name"], "items": NAMED}, ["items.properties[name].default"]),
        ({"type": "array", LIST: "map", KEYS: ["name"], "items": {**NAMED, "required": ["name"]}}, []),
        ({"type": "object", "x-kubernetes-embedded-resource": True}, ["properties"]),
        ({"type": "string", "anyOf": [{"type": "string"}]}, ["anyOf[0].type"]),
        ({"x-kubernetes-int-or-string": True, "anyOf": [{"type": "integer"}, {"type": "string"}]}, []),
    ],
)
def test_the_errors_in_the_schema_of_a_field(schema: Object, fields: list[str]) -> None:
    errors = validate_schema({"type": "object", "properties": {"a": schema}}, Path("s"))
    assert [error.field.removeprefix("s.properties[a].") for error in errors] == fields


def test_a_stored_definition_may_keep_the_errors_in_its_schema() -> None:
    rules, valid = find_rules("apiextensions.k8s.io", "CustomResourceDefinition"), json.loads(json.dumps(DEFINITION))
    rules.default(valid)
    valid["metadata"]["resourceVersion"] = "1"
    old = copy.deepcopy(valid)
    old["spec"]["versions"][0]["schema"]["openAPIV3Schema"][KEYS] = ["name"]
    new = copy.deepcopy(old)
    new["spec"]["names"]["shortNames"] = ["g"]
    assert rules.validate_update(new, old) == []
    assert rules.validate_update(new, valid)


@pytest.mark.parametrize(("replicas", "refused"), [(-1, True), (0, False), (1 << 31, True)])
def test_replicas_must_fit_a_scale(replicas: int, refused: bool) -> None:
    scale = {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"}
    assert bool(list(validate_scale_fields(scale, {"spec": {"replicas": replicas}}, None))) is refused
