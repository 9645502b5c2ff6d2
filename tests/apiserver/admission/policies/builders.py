"""Policies for tests, with their bindings."""

from typing import Any

from orchestrator.client.protocol import Response
from tests.apiserver.harness import ApiServerHarness, body_of

RULE = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"], "operations": ["CREATE", "UPDATE"]}
CONSTRAINTS = {"resourceRules": [RULE]}


async def create_bound_policy(api: ApiServerHarness, kind: str, name: str, spec: Any, **binding: Any) -> None:
    """Create a policy of the kind ``Validating`` or ``Mutating``, and bind it. ``binding``: fields of the binding."""
    policy = {"metadata": {"name": name}, "spec": {"matchConstraints": CONSTRAINTS, **spec}}
    bound = {"metadata": {"name": f"{name}-binding"}, "spec": {"policyName": name, **binding}}
    if kind == "Validating":
        bound["spec"].setdefault("validationActions", ["Deny"])
    for resource, obj in (("policies", policy), ("policybindings", bound)):
        response = await api.create(f"{kind.lower()}admission{resource}", obj)
        assert response.code == 201, body_of(response)


async def create_validating_policy(api: ApiServerHarness, *expressions: str, **spec_fields: Any) -> None:
    """Create and bind a policy ``p`` that validates ConfigMaps. ``spec_fields`` are other fields of its spec."""
    binding = spec_fields.pop("binding", {})
    spec = {"validations": [{"expression": expression} for expression in expressions], **spec_fields}
    await create_bound_policy(api, "Validating", "p", spec, **binding)


async def create_mutating_policy(api: ApiServerHarness, expression: str, name: str = "m", **spec_fields: Any) -> None:
    """Create and bind a policy that mutates ConfigMaps: by a JSON patch if the expression is a list."""
    field = "jsonPatch" if expression.startswith("[") else "applyConfiguration"
    binding = spec_fields.pop("binding", {})
    mutation = {"patchType": field[0].upper() + field[1:], field: {"expression": expression}}
    if field == "jsonPatch":
        mutation["patchType"] = "JSONPatch"
    await create_bound_policy(
        api, "Mutating", name, {"mutations": [mutation], "reinvocationPolicy": "Never", **spec_fields}, **binding
    )


def status_message(response: Response) -> str:
    return str(body_of(response).get("message"))
