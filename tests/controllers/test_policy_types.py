"""The expressions of admission policies are checked against the types of the objects."""

from typing import Any

import pytest

from orchestrator.api.admission.type_checking import collect_expression_warnings
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import load_schema
from orchestrator.client.kinds import VALIDATINGADMISSIONPOLICIES
from tests.controllers.control_plane import start_control_plane

RULE = {"apiGroups": ["apps"], "apiVersions": ["v1"], "resources": ["deployments"], "operations": ["CREATE"]}


def policy(*validations: dict[str, str], **fields: Any) -> dict[str, Any]:
    return {"spec": {"matchConstraints": {"resourceRules": [RULE]}, "validations": list(validations), **fields}}


@pytest.mark.parametrize(
    ("expression", "warning"),
    [
        ("object.spec.replicas > 1", ""),
        ("object.spec.template.spec.containers.all(c, c.image.startsWith('a'))", ""),
        ("has(object.spec.paused) && object.metadata.name.startsWith('a')", ""),
        ("object.metadata.labels['a'] == 'b' && object.?spec.?replicas.orValue(1) > 1", ""),
        ("variables.count > 1 && oldObject == null", ""),
        ("object.spec.replicas > '1'", ":1:22: found no matching overload for '_>_' applied to '(int, string)'"),
        ("'a' + object.spec.replicas", ":1:5: found no matching overload for '_+_' applied to '(string, int)'"),
        ("variables.count > 'a'", ":1:17: found no matching overload for '_>_' applied to '(int, string)'"),
        ("object.spec.retries < 10", ":1:12: undefined field 'retries'"),
        ("!has(object.spec.retries)", ":1:5: undefined field 'retries'"),
        ("params.data.x > '1' && object.spec.template.metadata.labels.a__dash__b == 'c'", ""),
    ],
)
def test_an_expression_with_a_type_error_gets_a_warning(expression: str, warning: str) -> None:
    variables = [{"name": "count", "expression": "object.spec.replicas"}]
    kind = {"apiVersion": "v1", "kind": "ConfigMap"}
    warnings = collect_expression_warnings(
        policy({"expression": expression}, variables=variables, paramKind=kind), ResourceCatalog(load_schema())
    )
    assert [entry["fieldRef"] for entry in warnings] == (["spec.validations[0].expression"] if warning else [])
    for entry in warnings:
        first, text, caret, end = entry["warning"].split("\n")
        assert (first, text, end) == (f"apps/v1, Kind=Deployment: ERROR: <input>{warning}", f" | {expression}", "")
        assert caret == f" | {'.' * (int(warning.split(':')[2]) - 1)}^"


async def test_the_status_has_the_result() -> None:
    async with start_control_plane("validatingadmissionpolicy-status") as harness:
        for name, text in (("right", "object.spec.replicas > 1"), ("wrong", "object.spec.replicas > '1'")):
            manifest = policy({"expression": text, "messageExpression": "'got ' + object.spec.replicas"})
            if name == "right":
                del manifest["spec"]["validations"][0]["messageExpression"]
            await harness.client.create(VALIDATINGADMISSIONPOLICIES, {"metadata": {"name": name}, **manifest})
        await harness.settle()
        right = await harness.client.get(VALIDATINGADMISSIONPOLICIES, "right")
        assert right["status"] == {"observedGeneration": 1, "typeChecking": {}}
        wrong = await harness.client.get(VALIDATINGADMISSIONPOLICIES, "wrong")
        warnings = wrong["status"]["typeChecking"]["expressionWarnings"]
        assert [warning["fieldRef"].rpartition(".")[2] for warning in warnings] == ["expression", "messageExpression"]
