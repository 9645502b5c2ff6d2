"""What a CustomResourceDefinition declares besides its schemas is validated as Kubernetes does."""

import base64
from typing import Any

import pytest

from orchestrator.api.rules import find_rules
from orchestrator.apimachinery.copying import deep_copy
from tests.api.custom.definitions import definition

RULES = find_rules("apiextensions.k8s.io", "CustomResourceDefinition")
CLIENT = {"url": "https://example.com/convert"}
PEM = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"


def errors_after_setting(path: str = "", value: Any = None, *, old: Any = None) -> list[str]:
    """The errors after ``value`` was put at ``path`` of a valid definition."""
    obj = definition()
    if path:
        *parents, last = path.split(".")
        node: Any = obj
        for step in parents:
            node = node[int(step) if step.isdigit() else step]
        node[last] = value
    RULES.default(obj)
    return [str(error) for error in (RULES.validate(obj) if old is None else RULES.validate_update(obj, old))]


def conversion(**webhook: Any) -> dict[str, Any]:
    return {"strategy": "Webhook", "webhook": {"clientConfig": CLIENT, "conversionReviewVersions": ["v1"], **webhook}}


def test_the_definition_of_the_tests_is_valid() -> None:
    assert errors_after_setting() == []
    assert errors_after_setting("spec.conversion", conversion()) == []


@pytest.mark.parametrize(
    ("value", "message"),
    [
        (
            {"strategy": "Webhook"},
            "spec.conversion.webhookClientConfig: Required value: required when strategy is set to Webhook",
        ),
        (
            {"strategy": "None", "webhook": {"conversionReviewVersions": ["v1"]}},
            "spec.conversion.conversionReviewVersions: Forbidden: "
            "should not be set when strategy is not set to Webhook",
        ),
        (
            {"strategy": "Magic"},
            'spec.conversion.strategy: Unsupported value: "Magic": supported values: "None", "Webhook"',
        ),
        (
            conversion(clientConfig={}),
            "spec.conversion.webhookClientConfig: Required value: exactly one of url or service is required",
        ),
        (
            conversion(conversionReviewVersions=["v2"]),
            'spec.conversion.conversionReviewVersions: Invalid value: ["v2"]: must include at least one of v1, v1beta1',
        ),
        (conversion(conversionReviewVersions=[]), "spec.conversion.conversionReviewVersions: Required value"),
    ],
)
def test_a_conversion_is_complete(value: Any, message: str) -> None:
    assert message in errors_after_setting("spec.conversion", value)


def test_an_established_definition_keeps_a_valid_bundle() -> None:
    good = {**CLIENT, "caBundle": base64.b64encode(PEM.encode()).decode()}
    bad = {**CLIENT, "caBundle": base64.b64encode(b"not a certificate").decode()}
    assert errors_after_setting("spec.conversion", conversion(clientConfig=bad)) == [], (
        "a new one may get its bundle later"
    )
    old = deep_copy(definition()) | {"metadata": {**definition()["metadata"], "resourceVersion": "1"}}
    errors = errors_after_setting("spec.conversion", conversion(clientConfig=bad), old=old)
    assert any("unable to load root certificates" in text for text in errors)
    assert not any(
        "certificates" in text
        for text in errors_after_setting("spec.conversion", conversion(clientConfig=good), old=old)
    )


@pytest.mark.parametrize(
    ("path", "value", "message"),
    [
        (
            "spec.versions.0.additionalPrinterColumns",
            [{"name": "A", "type": "text", "jsonPath": ".spec"}],
            "spec.versions[0].additionalPrinterColumns[0].type: Invalid value: "
            '"text": must be one of boolean,date,integer,number,string',
        ),
        (
            "spec.versions.0.subresources",
            {"scale": {"specReplicasPath": ".replicas", "statusReplicasPath": ".status.replicas"}},
            "spec.versions[0].subresources.scale.specReplicasPath: Invalid value: "
            '".replicas": should be a json path under .spec',
        ),
        (
            "spec.versions.0.selectableFields",
            [{"jsonPath": ".spec.tags"}],
            'spec.versions[0].selectableFields[0].jsonPath: Invalid value: ".spec.tags": must point to a field of '
            "type string, boolean or integer. Enum string fields and strings with formats are allowed.",
        ),
        (
            "spec.versions.0.deprecationWarning",
            "old",
            'spec.versions[0].deprecationWarning: Invalid value: "old": can only be set for deprecated versions',
        ),
        (
            "spec.names.shortNames",
            ["Ct"],
            "spec.names.shortNames[0]: Invalid value",
        ),
    ],
)
def test_the_versions_are_checked(path: str, value: Any, message: str) -> None:
    assert any(text.startswith(message) for text in errors_after_setting(path, value)), errors_after_setting(
        path, value
    )


def test_the_groups_of_kubernetes_need_an_approval() -> None:
    obj = definition()
    obj["spec"]["group"], obj["metadata"]["name"] = "policy.k8s.io", "crontabs.policy.k8s.io"
    RULES.default(obj)
    assert [str(error) for error in RULES.validate(obj)] == [
        "metadata.annotations[api-approved.kubernetes.io]: Required value: protected groups must have approval "
        'annotation "api-approved.kubernetes.io", see https://github.com/kubernetes/enhancements/pull/1111'
    ]
    for approval in ("https://github.com/kubernetes/kubernetes/pull/1", "unapproved, a test"):
        obj["metadata"]["annotations"] = {"api-approved.kubernetes.io": approval}
        assert RULES.validate(obj) == []


def test_a_version_stays_while_objects_may_be_stored_in_it() -> None:
    old = definition()
    old["metadata"]["resourceVersion"] = "1"
    new = deep_copy(old)
    new["status"]["storedVersions"] = ["v1", "v0"]
    (error,) = RULES.validate_update(new, old)
    assert str(error).startswith('status.storedVersions[1]: Invalid value: "v0": missing from spec.versions; v0 was')
