"""Compares the policies that the index selects with a scan of all policies and bindings."""

import random
import re

from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.client.protocol import Options
from tests.apiserver.admission.policies.builders import RULE, create_bound_policy
from tests.apiserver.harness import install_crd, start_api_server

POLICIES, BINDINGS = "validatingadmissionpolicies", "validatingadmissionpolicybindings"
SELECTORS = [
    *[{}] * 4,
    *({"matchLabels": {"team": team}} for team in "ab"),
    {"matchExpressions": [{"key": "team", "operator": "NotIn", "values": ["a"]}]},
]


def draw_constraints(source):
    return {
        "resourceRules": [RULE | {"resources": source.choice([["*"], ["configmaps"], ["configmaps", "nodes"]])}],
        "namespaceSelector": source.choice(SELECTORS),
        "objectSelector": source.choice(SELECTORS),
    }


def draw_spec(source, plural):
    if plural == POLICIES:
        return {"matchConstraints": draw_constraints(source), "validations": [{"expression": "false"}]}
    return {
        "matchResources": draw_constraints(source),
        "policyName": source.choice("wxyz"),
        "validationActions": ["Warn"],
    }


def selects(constraints, plural, new_team):
    """The namespace and the old object belong to the team ``a``."""
    return (
        {"*", plural} & set(constraints["resourceRules"][0]["resources"])
        and (plural == "nodes" or from_label_selector(constraints["namespaceSelector"]).matches({"team": "a"}))
        and any(from_label_selector(constraints["objectSelector"]).matches({"team": team}) for team in ("a", new_team))
    )


async def test_the_evaluated_policies_follow_every_change_of_policies_and_bindings():
    source, specs, evaluations = random.Random(1), {POLICIES: {}, BINDINGS: {}}, 0
    async with start_api_server() as api:
        await api.patch("namespaces", "default", {"metadata": {"labels": {"team": "a"}}})
        for plural in ("configmaps", "nodes"):
            await api.create(plural, {"metadata": {"name": "target", "labels": {"team": "a"}}})
        for _ in range(120):
            changed, name = source.choice(list(specs)), source.choice("wxyz")
            exists = specs[changed].pop(name, None)
            if exists and source.random() < 0.2:
                await api.delete(changed, name)
            else:
                obj = await api.get(changed, name) if exists else {"metadata": {"name": name}}
                obj["spec"] = specs[changed][name] = draw_spec(source, changed)
                assert (await (api.update if exists else api.create)(changed, obj)).code < 300
            plural, team = source.choice(["configmaps", "nodes"]), source.choice("abc")
            patch = {"metadata": {"labels": {"team": team}}}
            response = await api.patch(plural, "target", patch, options=Options(dry_run=True))
            expected = sorted(
                [binding["policyName"], name]
                for name, binding in specs[BINDINGS].items()
                if (policy := specs[POLICIES].get(binding["policyName"]))
                and selects(policy["matchConstraints"], plural, team)
                and selects(binding["matchResources"], plural, team)
            )
            assert [re.findall(r"'(\w)'", warning) for warning in response.warnings] == expected
            evaluations += len(expected)
    assert evaluations > 50


async def test_a_custom_object_with_a_list_as_a_label_is_refused_among_several_policies():
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    names = {"plural": "widgets", "kind": "Widget"}
    spec = {"group": "example.com", "scope": "Namespaced", "names": names, "versions": [version]}
    policy = {
        "matchConstraints": {"resourceRules": [RULE | {"apiGroups": ["*"], "resources": ["widgets"]}]},
        "mutations": [{"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": "Object{}"}}],
        "reinvocationPolicy": "Never",
    }
    async with start_api_server() as api:
        await install_crd(api, {"metadata": {"name": "widgets.example.com"}, "spec": spec})
        for name in "ab":
            await create_bound_policy(api, "Mutating", name, policy)
        widget = {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "w"}}
        metadata = {"metadata": {"name": "w", "labels": {"team": []}}}
        assert (await api.create("widgets", widget | metadata)).code == 400
        assert (await api.create("widgets", widget)).code == 201
        assert (await api.patch("widgets", "w", metadata)).code == 422
