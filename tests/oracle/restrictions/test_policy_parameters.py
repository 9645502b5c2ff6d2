"""The author of an admission policy or binding must be allowed to read its parameters."""

import pytest

from tests.apiserver.authorization.rules import rule
from tests.oracle.restrictions.caller import (
    LABEL,
    build_object,
    name_of,
)

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

GROUP = "admissionregistration.k8s.io"
WRITE_ALL = rule("create patch", GROUP, "*")
MATCH = {
    "resourceRules": [
        {"apiGroups": ["example.com"], "apiVersions": ["v1"], "resources": ["unused"], "operations": ["CREATE"]}
    ]
}
POLICY_SPECS = {
    "validating": {"validations": [{"expression": "true"}]},
    "mutating": {
        "reinvocationPolicy": "Never",
        "mutations": [{"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": "Object{}"}}],
    },
}


def build_policy(phase, kind):
    return build_object(
        spec={"matchConstraints": MATCH, "paramKind": {"apiVersion": "v1", "kind": kind}, **POLICY_SPECS[phase]}
    )


@pytest.mark.parametrize("phase", POLICY_SPECS)
def test_a_new_param_kind_needs_get_on_all_its_objects(admin, phase):
    policies = f"/apis/{GROUP}/v1/{phase}admissionpolicies"
    user = admin.grant(WRITE_ALL, rule("get", "", "configmaps"), rule("get", "", "secrets", "own"))
    assert [user.post(policies, build_policy(phase, kind)).code for kind in ("Secret", "Unknown")] == [422, 422]
    path = user.create(policies, build_policy(phase, "ConfigMap"))
    assert user.patch(path, {"spec": {"paramKind": {"kind": "Secret"}}}).code == 422
    assert user.patch(admin.create(policies, build_policy(phase, "Secret")), LABEL).code == 200


@pytest.mark.parametrize("phase", POLICY_SPECS)
def test_a_param_ref_needs_get_for_a_name_and_list_for_a_selector(admin, phase):
    bindings, policy = f"/apis/{GROUP}/v1/{phase}admissionpolicybindings", build_policy(phase, "Secret")
    admin.create(f"/apis/{GROUP}/v1/{phase}admissionpolicies", policy)

    def build_policy_binding(policy_name="", **reference):
        spec = {
            "policyName": policy_name or name_of(policy),
            "paramRef": {"parameterNotFoundAction": "Deny", **reference},
        }
        return build_object(spec=spec | ({"validationActions": ["Deny"]} if phase == "validating" else {}))

    user = admin.grant(WRITE_ALL, rule("get", "", "secrets", "own"))
    assert user.post(bindings, build_policy_binding(name="own")).code == 201
    assert user.post(bindings, build_policy_binding(name="other")).code == 422
    assert user.post(bindings, build_policy_binding("missing", name="own")).code == 422
    assert user.post(bindings, build_policy_binding(selector={})).code == 422
    assert user.patch(admin.create(bindings, build_policy_binding(name="other")), LABEL).code == 422
    assert (
        admin.grant(WRITE_ALL, rule("list", "", "secrets")).post(bindings, build_policy_binding(selector={})).code
        == 201
    )
