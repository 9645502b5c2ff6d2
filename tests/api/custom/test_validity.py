"""The compiled test accepts only what the general validation accepts."""

from random import Random

from orchestrator.api.custom.validity import compile_validity_test
from orchestrator.api.custom.value_validation import validate_unique_lists, validate_value
from orchestrator.apimachinery.field import Path

SCALARS = [None, True, False, 0, 1, 2, -1, 1.0, 1.5, 2**63, -(2**63), "", "a", "ab", "abc", "1.2.3.4"]
KEYWORDS = {
    "string": {"minLength": [0, 2], "maxLength": [0, 2], "pattern": ["^a"], "format": ["ipv4"], "enum": [["a", None]]},
    "integer": {"minimum": [0, 1.5], "maximum": [0, 1e30], "exclusiveMinimum": [True], "multipleOf": [2]},
    "number": {"minimum": [1], "maximum": [1], "exclusiveMaximum": [True], "enum": [[1, 1.5]]},
    "boolean": {"enum": [[True]]},
    "array": {"minItems": [1], "maxItems": [0, 2], "x-kubernetes-list-type": ["set", "map", "atomic"]},
    "object": {
        "required": [["a"]],
        "minProperties": [1],
        "maxProperties": [0, 1],
        "anyOf": [[{"required": ["b"]}]],
        "x-kubernetes-embedded-resource": [True],
    },
    "": {"x-kubernetes-int-or-string": [True], "x-kubernetes-preserve-unknown-fields": [True]},
}


def draw_schema(random, depth):
    kind = random.choice([*KEYWORDS, *(["object", "array"] * 3 * depth)] if depth else ["string", "integer"])
    options = {"nullable": [True], **KEYWORDS[kind]}
    schema = {name: random.choice(values) for name, values in options.items() if random.random() < 0.2}
    if kind == "array":
        schema |= {"items": draw_schema(random, depth - 1), "x-kubernetes-list-map-keys": ["a"]}
    elif kind == "object" and random.random() < 0.7:
        schema["properties"] = {name: draw_schema(random, depth - 1) for name in "ab"}
    elif kind == "object":
        schema["additionalProperties"] = draw_schema(random, depth - 1)
    return schema | ({"type": kind} if kind else {})


def draw_value(random, schema):
    kind = schema.get("type") if random.random() < 0.93 else None
    if kind == "array":
        return [draw_value(random, schema["items"]) for _ in range(random.randrange(4))]
    if kind == "object":
        fields = schema.get("properties") or dict.fromkeys("ab", schema["additionalProperties"])
        return {name: draw_value(random, field) for name, field in fields.items() if random.random() < 0.7}
    classes = {"string": (str,), "integer": (int,), "number": (int, float), "boolean": (bool,)}.get(kind)
    return random.choice([value for value in SCALARS if not classes or type(value) in classes])


def test_generated_values_that_pass_have_no_errors_and_most_valid_values_pass():
    random, valid, passed = Random(1), 0, 0
    for _ in range(400):
        schema = draw_schema(random, 2)
        is_certainly_valid = compile_validity_test(schema)
        for value in (draw_value(random, schema) for _ in range(8)):
            errors = [*validate_value(value, schema, Path()), *validate_unique_lists(value, schema, Path())]
            assert not (errors and is_certainly_valid(value)), (schema, value)
            valid, passed = valid + (not errors), passed + is_certainly_valid(value)
    assert 1000 < valid * 0.9 < passed
