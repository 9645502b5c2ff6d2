"""Policies for tests, with their bindings."""

from __future__ import annotations

from typing import Any

from orchestrator.client.protocol import Response
from tests.apiserver.harness import ApiServerHarness, body_of

RULE = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"], "operations": ["CREATE", "UPDATE"]}
CONSTRAINTS = {"resourceRules": [RULE]}


async def register(api: ApiServerHarness, kind: str, name: str, spec: Any, **binding: Any) -> None:
    """Create a policy of the kind ``Validating`` or ``Mutating``, and bind it. ``binding``: fields of the binding."""
    policy = {"metadata": {"name": name}, "spec": {"matchConstraints": CONSTRAINTS, **spec}}
    bound = {"metadata": {"name": f"{name}-binding"}, "spec": {"policyName": name, **binding}}
    if kind == "Validating":
        bound["spec"].setdefault("validationActions", ["Deny"])
    for resource, obj in (("policies", policy), ("policybindings", bound)):
        made = await api.create(f"{kind.lower()}admission{resource}", obj)
        assert made.code == 201, body_of(made)


async def validate(api: ApiServerHarness, *expressions: str, **more: Any) -> None:
    """Create and bind a policy ``p`` that validates ConfigMaps. ``more``: other fields of its spec."""
    binding = more.pop("binding", {})
    spec = {"validations": [{"expression": each} for each in expressions], **more}
    await register(api, "Validating", "p", spec, **binding)


async def mutate(api: ApiServerHarness, expression: str, name: str = "m", **more: Any) -> None:
    """Create and bind a policy that mutates ConfigMaps: by a JSON patch if the expression is a list."""
    field = "jsonPatch" if expression.startswith("[") else "applyConfiguration"
    binding = more.pop("binding", {})
    mutation = {"patchType": field[0].upper() + field[1:], field: {"expression": expression}}
    if field == "jsonPatch":
        mutation["patchType"] = "JSONPatch"
    await register(api, "Mutating", name, {"mutations": [mutation], "reinvocationPolicy": "Never", **more}, **binding)


def message(response: Response) -> str:
    return str(body_of(response).get("message"))
