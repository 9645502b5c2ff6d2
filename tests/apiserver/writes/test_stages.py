"""Stages that only some kinds, plugins or callers need."""

import pytest
from msgspec.structs import replace

from orchestrator.api.reason import EXPLAINING_MANAGER, Reason, read_status_reasons
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.writes.allocation_guard import SERVICE_RANGES_KEY
from orchestrator.client.protocol import Options, PatchType, ResponseDetail, Verb
from orchestrator.store.protocol import Get
from tests.apiserver.authorization.callers import as_kubelet, grant
from tests.apiserver.authorization.rules import rule
from tests.apiserver.conversion.conversion_webhook import WidgetClient, run_conversion_webhook, widget_definition
from tests.apiserver.harness import body_of, config_map, install_crd, pod, request, start_api_server


def handles_secrets(operation, resource, subresource):
    return resource.kind == "Secret"


async def write_in_version(api, api_version, verb, resource, body, subresource=""):
    group, _, version = api_version.rpartition("/")
    name, patch_type = ("a", PatchType.MERGE) if verb is Verb.PATCH else ("", None)
    asked = request(verb, resource, name, body=body, subresource=subresource, patch_type=patch_type)
    return body_of(await api.ask(replace(asked, target=replace(asked.target, group=group, version=version))))


async def test_an_older_version_writes_the_status_only_through_the_subresource(api):
    async def write(verb, body, subresource=""):
        return await write_in_version(api, "autoscaling/v1", verb, "horizontalpodautoscalers", body, subresource)

    spec = {"maxReplicas": 5, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"}}
    key = "autoscaling.alpha.kubernetes.io/conditions"  # This version keeps the status conditions in an annotation.
    metadata = {"name": "a", "annotations": {key: '[{"type": "AbleToScale", "status": "True"}]'}}
    created = await write(Verb.CREATE, {"metadata": metadata, "spec": spec})
    reported = await write(Verb.PATCH, {"status": {"desiredReplicas": 2}}, "status")
    assert await write(Verb.PATCH, {}) == reported
    patched = await write(Verb.PATCH, {"metadata": metadata})
    assert [obj["status"]["desiredReplicas"] for obj in (created, reported, patched)] == [0, 2, 2]
    assert [key in obj["metadata"].get("annotations", {}) for obj in (created, patched)] == [False, False]


async def test_only_the_core_group_may_change_the_reason_of_an_event(api):
    await api.create("events", {"metadata": {"name": "a"}, "involvedObject": {"namespace": "default"}})
    refused = await write_in_version(api, "events.k8s.io/v1", Verb.PATCH, "events", {"reason": "New"})
    assert "field is immutable" in refused["message"]
    assert (await api.patch("events", "a", {"reason": "New"})).code == 200
    assert len((await api.list("events", field_selector="reason=New")).items) == 1


@pytest.mark.parametrize(("labels", "expected"), [({}, "abc"), ({"labels": {"a": "b"}}, "abca")])
async def test_a_webhook_runs_again_only_on_request_and_after_a_change(labels, expected):
    def build_webhook(name, needs_reinvocation):
        async def run(write):
            calls.append(name)
            write.new["metadata"] |= labels

        return Plugin(name, run, handles_secrets, mutates=True, is_external=True, needs_reinvocation=needs_reinvocation)

    calls = []
    plugins = [
        build_webhook("a", lambda write: True),
        build_webhook("b", lambda write: False),
        build_webhook("c", None),
    ]
    async with start_api_server(plugins=plugins) as api:
        assert (await api.create("secrets", config_map("a"))).code == 201
    assert "".join(calls) == expected


async def test_only_a_dry_run_of_why_gets_reasons_and_only_about_readable_objects():
    def refuse(write):
        write.record_reason(Reason("unrelated"), keyword="memory")
        raise write.forbidden("too much cpu", Reason("own field"), Reason("limit", owner="limitrange/a"))

    async with start_api_server(plugins=[Plugin("refuse", refuse, handles_secrets)]) as api:
        await grant(api, "writers", rule("create", "", "secrets"))
        why = Options(dry_run=True, field_manager=EXPLAINING_MANAGER)
        for caller, options, texts in (
            (api, why, ["own field", "limit"]),
            (api.as_("jane", "writers"), why, ["own field"]),
            (api, replace(why, dry_run=False), []),
            (api, replace(why, field_manager="other"), []),
        ):
            status = body_of(await caller.create("secrets", config_map("a"), options=options))
            assert [reason.text for reason in read_status_reasons(status)] == texts


async def test_a_quota_is_charged_for_a_service_that_takes_an_address(api):
    hard = {"services.nodeports": "1"}
    await api.create("resourcequotas", {"metadata": {"name": "a"}, "spec": {"hard": hard}})
    await api.patch(
        "resourcequotas", "a", {"status": {"hard": hard, "used": {"services.nodeports": "0"}}}, subresource="status"
    )
    service = {"metadata": {"generateName": "a"}, "spec": {"type": "NodePort", "ports": [{"port": 80}]}}
    created, refused = [await api.create("services", service) for _ in range(2)]
    assert (created.code, refused.code) == (201, 403)
    assert (await api.store.ask(Get([SERVICE_RANGES_KEY]))).values[0].mod_revision == created.revision


async def test_a_caller_that_wants_only_the_revision_removes_a_pod_in_one_step(api):
    created = await api.create("pods", pod("a"))
    response = await api.ask(replace(request(Verb.DELETE, "pods", "a"), want=ResponseDetail.REVISION))
    assert (response.object, response.revision) == (None, created.revision + 1)


async def test_a_plugin_that_is_not_repeatable_sees_every_write_and_the_whole_deleted_pod():
    seen = []
    plugin = Plugin("see", lambda write: seen.append(write.old), lambda _, resource, __: resource.kind == "Pod")
    async with start_api_server(plugins=[plugin]) as api:
        for _ in range(3):
            created = body_of(await api.create("pods", pod(nodeName="n1")))
        for _ in range(3):
            await api.patch("pods", created["metadata"]["name"], {})
        await api.delete("pods", created["metadata"]["name"])
    assert seen == [None] * 3 + [created] * 4


async def test_a_subresource_of_a_pod_changes_only_its_own_fields(api):
    await api.create("pods", pod("a"))
    spec = {"activeDeadlineSeconds": 1, "ephemeralContainers": [{"name": "debug", "image": "i"}]}
    stored = body_of(await api.patch("pods", "a", {"spec": spec}, subresource="ephemeralcontainers"))["spec"]
    assert stored.keys() & spec.keys() == {"ephemeralContainers"}
    change, options = {"status": {"message": "m"}}, Options(field_manager="me")
    metadata = body_of(await api.patch("pods", "a", change, subresource="status", options=options))["metadata"]
    owned = [entry["fieldsV1"] for entry in metadata["managedFields"] if entry["manager"] == "me"]
    assert owned == [{"f:status": {"f:message": {}}}]


@pytest.mark.slow
@pytest.mark.real_loop
async def test_writes_through_a_conversion_webhook_answer_in_the_requested_version(api, tmp_path):
    async with run_conversion_webhook(tmp_path) as webhook:
        await install_crd(api, widget_definition(webhook.config))
        v1, v2 = WidgetClient(api, "v1"), WidgetClient(api, "v2")
        await v1.create("a", hostPort="a:1")
        await v1.patch("a", {"metadata": {"finalizers": ["example.com/hold"]}})
        assert not webhook.asked
        assert [(await v2.create("a")).code, (await v2.patch("absent", {})).code] == [409, 404]
        assert (await v2.create("b")).code == 201
        changed = body_of(await v2.patch("a", {"spec": {"port": "2"}}))
        assert body_of(await v1.get("a"))["spec"] == {"hostPort": "a:2"}
        webhook.asked.clear()
        assert [body_of(await v2.patch("a", {})) for _ in range(2)] == [changed, changed]
        deleted = body_of(await v2.ask(Verb.DELETE, "a"))
        assert deleted["spec"] == changed["spec"] == {"host": "a", "port": "2"}
        assert deleted["metadata"].keys() - changed["metadata"].keys() == {
            "deletionTimestamp",
            "deletionGracePeriodSeconds",
        }
        assert (await v2.patch("a", {"metadata": {"finalizers": None}})).code == 200
        assert "example.com/v1" not in [review["desiredAPIVersion"] for review in webhook.asked]


async def test_a_pod_status_gets_warnings_and_only_that_of_a_kubelet_may_break_a_later_rule(api):
    await api.create("pods", pod("a", nodeName="n1"))
    patch = {"status": {"observedGeneration": -1, "podIP": "2001:DB8::1", "podIPs": [{"ip": "2001:DB8::1"}]}}
    refused, accepted = [
        await caller.patch("pods", "a", patch, subresource="status")
        for caller in (api, api.as_("system:node:n1", "system:nodes"))
    ]
    assert (refused.code, accepted.code) == (422, 200)
    assert "2001:db8::1" in accepted.warnings[0]
    assert not (await api.patch("pods", "a", {}, subresource="resize")).warnings


async def test_a_mutating_plugin_admits_a_delete_and_keeps_its_first_annotation():
    async def mutate(write):
        write.reinvokes = True
        for value in ("first", "second"):
            write.annotate("key", value)
        seen.append(write.annotations)

    seen = []
    async with start_api_server(plugins=[Plugin("a", mutate, handles_secrets, mutates=True, is_external=True)]) as api:
        await api.create("secrets", config_map("a"))
        assert (await api.delete("secrets", "a")).code == 200
    assert seen == [{"key": "first"}] * 2


async def test_taints_in_a_status_update_are_ignored_unless_a_remote_kubelet_sends_them(api):
    await api.create("nodes", {"metadata": {"name": "n1"}})
    tainted = {"metadata": {"name": "n1"}, "spec": {"taints": [{"key": "a", "effect": "NoSchedule"}]}}
    assert [(await caller.update("nodes", tainted, "status")).code for caller in (api, as_kubelet(api, "n1"))] == [
        200,
        403,
    ]


async def test_only_a_controller_may_store_a_trust_bundle_without_the_check_of_its_certificates(api):
    pem = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
    bundle = {"metadata": {"name": "a"}, "spec": {"trustBundle": pem}}
    controller = api.as_("system:serviceaccount:kube-system:publisher", "system:masters")
    assert [(await caller.create("clustertrustbundles", bundle)).code for caller in (api, controller)] == [422, 201]


@pytest.mark.slow
@pytest.mark.real_loop
async def test_an_empty_patch_moves_an_object_to_the_new_storage_version(api, tmp_path):
    async with run_conversion_webhook(tmp_path) as webhook:
        await install_crd(api, widget_definition(webhook.config))
        await WidgetClient(api, "v1").create("a", hostPort="a:1")
        await api.patch("customresourcedefinitions", "widgets.example.com", widget_definition(webhook.config, "v2"))
        await api.patch("widgets", "a", {})
        [stored] = (await api.store.ask(Get(["example.com/widgets/default/a"]))).values
        assert b"example.com/v2" in stored.parts[2]
