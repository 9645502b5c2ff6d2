"""Invalid devices and device claims are rejected with the messages of Kubernetes."""

from typing import Any

import pytest

from orchestrator.api.rules import find_rules

GROUP = "resource.k8s.io"
GPU_REQUEST = {"deviceClassName": "gpu.example.com"}
SLICE = {"driver": "gpu.example.com", "nodeName": "n", "pool": {"name": "p", "generation": 1, "resourceSliceCount": 1}}


def validation_errors(kind: str, spec: dict[str, Any]) -> list[str]:
    rules = find_rules(GROUP, kind)
    meta = {"name": "a", **({"namespace": "b"} if rules.namespaced else {})}
    obj = {"apiVersion": f"{GROUP}/v1", "kind": kind, "metadata": meta, "spec": spec}
    rules.default(obj)
    return [str(error) for error in rules.validate(obj)]


def claim(**request: Any) -> dict[str, Any]:
    return {"devices": {"requests": [{"name": "gpu", **request}]}}


def device(**fields: Any) -> dict[str, Any]:
    return {**SLICE, "devices": [{"name": "gpu-0", **fields}]}


@pytest.mark.parametrize(
    ("kind", "spec"),
    [
        ("ResourceClaim", claim(exactly=GPU_REQUEST)),
        ("ResourceClaim", claim(firstAvailable=[{"name": "one", **GPU_REQUEST}, {"name": "other", **GPU_REQUEST}])),
        (
            "ResourceClaim",
            claim(exactly={**GPU_REQUEST, "selectors": [{"cel": {"expression": "device.driver == 'a'"}}]}),
        ),
        ("ResourceClaimTemplate", {"metadata": {"labels": {"a": "b"}}, "spec": claim(exactly=GPU_REQUEST)}),
        ("DeviceClass", {"extendedResourceName": "example.com/gpu"}),
        ("DeviceTaintRule", {"deviceSelector": {"pool": "a/b"}, "taint": {"key": "broken", "effect": "None"}}),
        ("ResourceSlice", device(attributes={"example.com/model": {"version": "1.0.0-a+b"}})),
        ("ResourceSlice", device(consumesCounters=[{"counterSet": "s", "counters": {"memory": {"value": "1Gi"}}}])),
    ],
)
def test_valid_objects_are_accepted(kind: str, spec: dict[str, Any]) -> None:
    assert validation_errors(kind, spec) == []


@pytest.mark.parametrize(
    ("kind", "spec", "wanted"),
    [
        (
            "ResourceClaim",
            claim(),
            "spec.devices.requests[0]: Required value: exactly one of `exactly` or `firstAvailable` is required",
        ),
        (
            "ResourceClaim",
            claim(exactly={**GPU_REQUEST, "allocationMode": "All", "count": 2}),
            "spec.devices.requests[0].exactly.count: Invalid value: 2: "
            "must not be specified when allocationMode is 'All'",
        ),
        (
            "ResourceClaim",
            claim(exactly={**GPU_REQUEST, "selectors": [{}]}),
            "spec.devices.requests[0].exactly.selectors[0].cel: Required value",
        ),
        (
            "ResourceClaim",
            {
                **claim(exactly=GPU_REQUEST),
                "devices": {"constraints": [{"requests": ["x"], "matchAttribute": "a.com/b"}]},
            },
            'spec.devices.constraints[0].requests[0]: Invalid value: "x": '
            "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'",
        ),
        (
            "ResourceClaimTemplate",
            {"metadata": {"generateName": "x"}, "spec": claim(exactly=GPU_REQUEST)},
            "spec.metadata.generateName: Forbidden: cannot be set",
        ),
        (
            "DeviceClass",
            {"selectors": [{"cel": {"expression": "device.driver"}}]},
            'spec.selectors[0].cel.expression: Invalid value: "device.driver": '
            "must evaluate to bool or the unknown type, not string",
        ),
        (
            "DeviceClass",
            {"extendedResourceName": "x-1"},
            'spec.extendedResourceName: Invalid value: "x-1": '
            "a name must be a domain-prefixed path, such as 'example.com/my-prop'",
        ),
        (
            "DeviceTaintRule",
            {"taint": {"key": "broken", "effect": "a..b"}},
            'spec.taint.effect: Unsupported value: "a..b": supported values: "NoExecute", "NoSchedule", "None"',
        ),
        (
            "ResourceSlice",
            device(capacity={"memory": {"value": "1Gi", "requestPolicy": {}}}),
            "spec.devices[0].capacity[memory].requestPolicy: Forbidden: allowMultipleAllocations must be true",
        ),
        (
            "ResourceSlice",
            device(
                allowMultipleAllocations=True,
                capacity={"m": {"value": "8Gi", "requestPolicy": {"default": "1Gi", "validValues": ["2Gi"]}}},
            ),
            'spec.devices[0].capacity[m].requestPolicy.validValues: Invalid value: "1Gi": '
            "default value is not valid according to the requestPolicy",
        ),
        (
            "ResourceSlice",
            device(
                allowMultipleAllocations=True,
                capacity={
                    "m": {
                        "value": "8",
                        "requestPolicy": {"default": "4", "validRange": {"min": "1", "max": "5", "step": "2"}},
                    }
                },
            ),
            'spec.devices[0].capacity[m].requestPolicy.validRange.step: Invalid value: "4": '
            "value is not a multiple of a given step (2) from (1)",
        ),
        (
            "ResourceSlice",
            device(attributes={"a": {"int": 1, "bool": True}}),
            'spec.devices[0].attributes[a]: Invalid value: {"int":1,"bool":true}: exactly one value must be specified',
        ),
    ],
)
def test_mistakes_are_named(kind: str, spec: dict[str, Any], wanted: str) -> None:
    assert validation_errors(kind, spec) == [wanted]
