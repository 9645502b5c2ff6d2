"""Webhooks and policies from the ``staticManifestsDir`` of an AdmissionConfiguration."""

import asyncio

import pytest
import yaml

from orchestrator.apiserver.admission.configuration import SETTINGS_KINDS
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.flags import FlagError, build_server_settings
from orchestrator.apiserver.reloading import CHECK_SECONDS
from tests.apiserver.admission.policies.builders import RULE, create_validating_policy, status_message
from tests.apiserver.admission.webhooks.webhook_server import (
    create_webhook_configuration,
    patch_response,
    run_webhook_server,
    webhook,
)
from tests.apiserver.harness import ApiServerHarness, body_of, config_map

GROUP = "admissionregistration.k8s.io"
POLICY, WEBHOOK = "ValidatingAdmissionPolicy", "MutatingAdmissionWebhook"
NAME = "guard.static.k8s.io"


def build_object(kind, name=NAME, **fields):
    return {"apiVersion": f"{GROUP}/v1", "kind": kind, "metadata": {"name": name}, **fields}


def build_policy(expression="false", rule=RULE, **spec):
    validations = [{"expression": expression, "message": "refused by the file"}]
    return [
        build_object(POLICY, spec={"matchConstraints": {"resourceRules": [rule]}, "validations": validations, **spec}),
        build_object(f"{POLICY}Binding", spec={"policyName": NAME, "validationActions": ["Deny"]}),
    ]


def write_manifests(folder, objects):
    (folder / "manifests").mkdir(exist_ok=True)
    (folder / "manifests" / "guard.yaml").write_text(yaml.safe_dump_all(objects))


def load_config(folder, plugin, objects, flags=None):
    write_manifests(folder, objects)
    api_version, kind = SETTINGS_KINDS[plugin]
    settings = {"apiVersion": api_version, "kind": kind, "staticManifestsDir": str(folder / "manifests")}
    plugins = [{"name": plugin, "configuration": settings}]
    path = folder / "admission.yaml"
    path.write_text(yaml.safe_dump({"apiVersion": api_version, "kind": "AdmissionConfiguration", "plugins": plugins}))
    return ServerConfig(**build_server_settings({"admission-control-config-file": str(path), **(flags or {})}))


async def test_a_policy_applies_from_the_start_and_follows_valid_changes(tmp_path):
    async with ApiServerHarness.start(load_config(tmp_path, POLICY, build_policy())) as api:
        assert "refused by the file" in status_message(await api.create("configmaps", config_map("a")))
        assert (await api.list("validatingadmissionpolicies")).items == []
        for objects, code in (
            (build_policy("not CEL"), 422),
            (build_policy("true"), 201),
            (build_policy("false"), 422),
            ([], 201),
        ):
            write_manifests(tmp_path, objects)
            await asyncio.sleep(CHECK_SECONDS + 1)
            assert (await api.create("configmaps", {"metadata": {"generateName": "a-"}})).code == code


async def test_only_a_policy_from_a_file_can_guard_the_policies_of_the_api(tmp_path):
    resources = ["validatingadmissionpolicies", "validatingadmissionpolicybindings"]
    rule = {"apiGroups": [GROUP], "apiVersions": ["*"], "resources": resources, "operations": ["DELETE"]}
    config = load_config(tmp_path, POLICY, build_policy("oldObject.kind.endsWith('Binding')", rule))
    async with ApiServerHarness.start(config) as api:
        await create_validating_policy(api, "false", matchConstraints={"resourceRules": [rule]})
        assert "refused by the file" in status_message(await api.delete("validatingadmissionpolicies", "p"))
        assert (await api.delete("validatingadmissionpolicybindings", "p-binding")).code == 200


@pytest.mark.real_loop
async def test_a_webhook_from_a_file_runs_before_the_webhooks_of_the_api(tmp_path):
    async with run_webhook_server(tmp_path) as server:
        server.answers["file"] = lambda _: patch_response({"op": "add", "path": "/data/file", "value": "x"})
        static = build_object("MutatingWebhookConfiguration", webhooks=[webhook("file", server.config("file"))])
        async with ApiServerHarness.start(load_config(tmp_path, WEBHOOK, [static])) as api:
            await create_webhook_configuration(api, "Mutating", "a", webhook("api", server.config("api")))
            assert body_of(await api.create("configmaps", config_map("a", k="v")))["data"] == {"k": "v", "file": "x"}
            assert server.asked["api"][0]["object"]["data"]["file"] == "x"


SERVICE_WEBHOOK = webhook("w", {"service": {"namespace": "a", "name": "b"}})


@pytest.mark.parametrize(
    ("plugin", "objects", "message"),
    [
        (POLICY, [build_policy()[0] | {"metadata": {"name": "plain"}}], "the name must end with .static.k8s.io"),
        (POLICY, build_policy()[1:], f"names the policy {NAME}, which no file defines"),
        (POLICY, build_policy() * 2, "is defined twice"),
        (POLICY, build_policy(paramKind={"apiVersion": "v1", "kind": "ConfigMap"}), "spec.paramKind is not supported"),
        (POLICY, build_policy(typo=1), 'unknown field "spec.typo"'),
        (POLICY, build_policy("1 +"), r"spec.validations\[0\].expression"),
        (POLICY, [build_object(POLICY)], "spec.matchConstraints"),
        (WEBHOOK, build_policy(), "expected MutatingWebhookConfiguration of"),
        (WEBHOOK, [build_object("MutatingWebhookConfiguration", webhooks=[SERVICE_WEBHOOK])], "use clientConfig.url"),
    ],
)
def test_an_invalid_manifest_prevents_the_start(tmp_path, plugin, objects, message):
    with pytest.raises(FlagError, match=message):
        load_config(tmp_path, plugin, objects)


def test_the_directory_needs_its_gate(tmp_path):
    with pytest.raises(FlagError, match="needs the feature gate"):
        load_config(tmp_path, POLICY, [], {"emulated-version": "1.36"})


@pytest.mark.parametrize(("version", "code"), [("1.37", 422), ("1.36", 201)])
async def test_the_suffix_is_reserved_while_the_gate_is_on(version, code):
    async with ApiServerHarness.start(ServerConfig(**build_server_settings({"emulated-version": version}))) as api:
        for resource, obj in (
            ("validatingadmissionpolicies", build_policy()[0]),
            ("mutatingwebhookconfigurations", build_object("MutatingWebhookConfiguration")),
        ):
            assert (await api.create(resource, obj)).code == code
