"""Validation errors are equal to the recorded ones of a real API server."""

import json
from collections.abc import Iterator
from typing import Any
from urllib.parse import urlsplit

import pytest

from orchestrator.api.schema import Resource, load_schema
from orchestrator.apimachinery import errors
from tests.api.create_steps import simulate_create
from tests.oracle.cases import HERE, Case, invalid_objects

ALLOCATED = ("cluster ip out of range",)
"""Errors of the address allocator, not of validation."""


def find_case_resource(case: Case) -> Resource:
    parts = urlsplit(case.path).path.strip("/").split("/")
    group, version = ("", parts[1]) if parts[0] == "api" else (parts[1], parts[2])
    resource = load_schema().resource(group, version, parts[-1])
    assert resource is not None, case.path
    return resource


def iter_invalid_cases() -> Iterator[Any]:
    recorded = json.loads((HERE / "facts" / "invalid.json").read_text())
    for case in invalid_objects():
        if recorded[case.name]["code"] == 422 and case.name not in ALLOCATED:
            yield pytest.param(case, recorded[case.name]["body"], id=case.name)


@pytest.mark.parametrize(("case", "expected"), list(iter_invalid_cases()))
def test_a_flaw_is_named_as_kubernetes_names_it(case: Case, expected: dict[str, Any]) -> None:
    resource = find_case_resource(case)
    body = {key: value for key, value in case.body.items() if key not in ("apiVersion", "kind")}
    obj, field_errors = simulate_create(body, resource.api_version, resource.kind)
    status = errors.invalid(resource.group, resource.kind, obj["metadata"].get("name", ""), field_errors).status
    assert status == expected
