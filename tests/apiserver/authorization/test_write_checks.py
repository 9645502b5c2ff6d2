"""The configured authorizers also decide the checks that depend on the content of a write."""

import pytest

from orchestrator.apiserver.authorization import webhook
from tests.apiserver.authorization.callers import as_remote_user, config_with_webhook
from tests.apiserver.authorization.rules import rule
from tests.apiserver.external_service import run_external_service
from tests.apiserver.harness import body_of, config_map, start_api_server
from tests.apiserver.registry.certificate_requests import CONDITION, CSR, signing_request
from tests.oracle.restrictions.caller import build_binding, build_object, name_of

pytestmark = pytest.mark.real_loop

ALWAYS_ALLOW = {"type": "AlwaysAllow", "name": "all"}
RULES = [{"apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"], "operations": ["CREATE"]}]
MAY_USE = "authorizer.group('').resource('widgets').name(object.metadata.name).check('use').allowed()"
SIZES = pytest.mark.parametrize("size", [1, 100_000], ids=["on the loop", "in a thread"])


def decide_further_verbs_by_user(body):
    """Everybody may create and patch, but only jane has other verbs."""
    spec = body["spec"]
    is_allowed = spec["resourceAttributes"]["verb"] in ("create", "patch") or spec["user"].endswith("jane")
    return {"status": {"allowed": is_allowed, "denied": not is_allowed}}


@pytest.fixture
async def api(tmp_path):
    async with run_external_service(tmp_path) as service:
        service.answers["/authorize"] = decide_further_verbs_by_user
        config = config_with_webhook(service, tmp_path, ALWAYS_ALLOW, cacheAuthorizedRequests=False)
        async with start_api_server(config) as api:
            yield api


async def install_policy(api, phase, spec, **binding_spec):
    policy = build_object(spec={"matchConstraints": {"resourceRules": RULES}, **spec})
    assert (await api.create(f"{phase}admissionpolicies", policy)).code == 201
    binding = build_object(spec={"policyName": name_of(policy), **binding_spec})
    assert (await api.create(f"{phase}admissionpolicybindings", binding)).code == 201


@pytest.mark.parametrize(("user", "codes"), [("jane", [201, 201, 200, 200]), ("joe", [403] * 4)])
async def test_a_webhook_decides_escalate_bind_sign_and_approve(api, user, codes):
    caller, status = as_remote_user(api, user), {"status": {"conditions": [CONDITION]}}
    await api.create(CSR, signing_request())
    responses = [
        await caller.create("roles", {"metadata": {"generateName": "r-"}, "rules": [rule("get", "", "secrets")]}),
        await caller.create("rolebindings", build_binding("cluster-admin", "ann")),
        await caller.patch(CSR, "r", status, subresource="status"),
        await caller.patch(CSR, "r", status, subresource="approval"),
    ]
    assert [response.code for response in responses] == codes


@SIZES
async def test_a_validating_policy_asks_the_webhook_and_warns_once(api, size):
    await install_policy(api, "validating", {"validations": [{"expression": "false"}]}, validationActions=["Warn"])
    await install_policy(api, "validating", {"validations": [{"expression": MAY_USE}]}, validationActions=["Deny"])
    body = {"metadata": {"generateName": "c-"}, "data": {"text": "x" * size}}
    response = await as_remote_user(api, "jane").create("configmaps", body)
    assert (response.code, len(response.warnings)) == (201, 1)
    assert (await as_remote_user(api, "joe").create("configmaps", body)).code == 422


async def test_a_policy_asks_the_webhook_about_a_service_account(api):
    expression = MAY_USE.replace("authorizer", "authorizer.serviceAccount('default', object.metadata.name)")
    await install_policy(api, "validating", {"validations": [{"expression": expression}]}, validationActions=["Deny"])
    assert [(await api.create("configmaps", config_map(name))).code for name in ("jane", "joe")] == [201, 422]


@SIZES
async def test_a_mutating_policy_asks_the_webhook_and_mutates_once(api, size):
    patches = [
        f"[JSONPatch{{op: 'add', path: '/data/log', value: object.data.log + {text}}}]"
        for text in ("' is '", f"string({MAY_USE})")
    ]
    mutations = [{"patchType": "JSONPatch", "jsonPatch": {"expression": patch}} for patch in patches]
    await install_policy(api, "mutating", {"reinvocationPolicy": "Never", "mutations": mutations})
    for user, log in ("jane", "use is true"), ("joe", "use is false"):
        response = await as_remote_user(api, user).create("configmaps", config_map(user, log="use", text="x" * size))
        assert body_of(response)["data"]["log"] == log


@SIZES
async def test_the_match_condition_of_an_admission_webhook_asks_the_webhook(api, size):
    unreachable = {
        "name": "guard.example.com",
        "clientConfig": {"service": {"namespace": "default", "name": "missing"}},
        "rules": RULES,
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
        "matchConditions": [{"name": "not-exempt", "expression": f"!{MAY_USE}"}],
    }
    assert (await api.create("validatingwebhookconfigurations", build_object(webhooks=[unreachable]))).code == 201
    for user, code in ("jane", 201), ("joe", 500):
        assert (await as_remote_user(api, user).create("configmaps", config_map(user, text="x" * size))).code == code


async def test_an_evicted_denial_does_not_pass_the_request_to_the_next_authorizer(api, monkeypatch):
    monkeypatch.setattr(webhook, "MAX_CACHED_DECISIONS", 0)
    assert (await as_remote_user(api, "joe").list("secrets")).code == 403


async def test_a_webhook_decides_the_creation_by_an_update(tmp_path):
    def allow_create_to_jane(body):
        spec = body["spec"]
        return {"status": {"allowed": spec["resourceAttributes"]["verb"] == "update" or spec["user"] == "jane"}}

    async with run_external_service(tmp_path) as service:
        service.answers["/authorize"] = allow_create_to_jane
        async with start_api_server(config_with_webhook(service, tmp_path)) as api:
            for user, code in ("joe", 403), ("jane", 201):
                assert (await as_remote_user(api, user).update("leases", {"metadata": {"name": "a"}})).code == code
