"""Webhooks are called for what their configuration selects, and their answers decide."""

import asyncio
import datetime
import socket
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from actors import System
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.frontend_messages import LocatePod
from orchestrator.apiserver.server import ApiServer
from orchestrator.apiserver.writes.template_cache import WriteTemplateCache
from orchestrator.client.protocol import Options, PatchType, Request, Response, Target, Verb
from orchestrator.pki.certificates import CertKeyPair, make_ca
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.store import Store
from tests.apiserver.admission.webhooks.webhook_server import (
    WebhookServer,
    create_webhook_configuration,
    make_self_issued,
    patch_response,
    rule,
    run_webhook_server,
    webhook,
)
from tests.apiserver.harness import ADMIN, ApiServerHarness, body_of, config_map, encode, pod, request, start_api_server

pytestmark = pytest.mark.real_loop
TEXT = {"type": "string"}


@pytest.fixture
async def api() -> AsyncIterator[ApiServerHarness]:
    async with start_api_server() as harness:
        yield harness


@pytest.fixture
async def served(tmp_path: Path) -> AsyncIterator[WebhookServer]:
    async with run_webhook_server(tmp_path) as server:
        yield server


def status_message(response: Response) -> str:
    return str(body_of(response)["message"])


def unused_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return int(probe.getsockname()[1])


async def test_a_webhook_that_nobody_serves_makes_the_request_fail(api: ApiServerHarness) -> None:
    port = unused_port()
    await create_webhook_configuration(
        api, "Validating", "guard", webhook("guard", {"url": f"https://127.0.0.1:{port}/check"})
    )
    refused = await api.create("configmaps", config_map("a"), options=Options(dry_run=True))
    assert refused.code == 500
    assert status_message(refused) == (
        'Internal error occurred: failed calling webhook "guard.example.com": failed to call webhook: '
        f'Post "https://127.0.0.1:{port}/check?timeout=10s": dial tcp 127.0.0.1:{port}: connect: connection refused'
    )
    assert (await api.delete("validatingwebhookconfigurations", "guard")).code == 200
    assert (await api.create("configmaps", config_map("a"))).code == 201


async def test_a_failure_can_be_ignored(api: ApiServerHarness) -> None:
    config = {"url": f"https://127.0.0.1:{unused_port()}"}
    for kind in ("Mutating", "Validating"):
        await create_webhook_configuration(api, kind, "guard", webhook("guard", config, failurePolicy="Ignore"))
    assert (await api.create("configmaps", config_map("a"))).code == 201


@pytest.mark.parametrize("kind", ["Mutating", "Validating"])
async def test_every_verb_can_be_denied(api: ApiServerHarness, served: WebhookServer, kind: str) -> None:
    await api.create("configmaps", config_map("a"))
    await api.create("pods", pod("p"))
    served.answers["no"] = lambda admission_request: {
        "allowed": False,
        "status": {"message": f"no {admission_request['operation']}"},
        "warnings": ["think again"],
    }
    hook = webhook("no", served.config("no"), rules=[rule("*/*", "*", group="*", version="*")])
    await create_webhook_configuration(api, kind, "no", hook)
    merge = {"data": {"x": "1"}}
    status = {"status": {"phase": "Running"}}
    responses = {
        "CREATE": await api.create("configmaps", config_map("b")),
        "UPDATE": await api.patch("configmaps", "a", merge),
        "DELETE": await api.delete("configmaps", "a"),
        "UPDATE of a status": await api.patch("pods", "p", status, subresource="status"),
        "CREATE of a binding": await api.ask(
            request(
                Verb.CREATE,
                "pods",
                "p",
                subresource="binding",
                body={"metadata": {"name": "p"}, "target": {"name": "n"}},
            )
        ),
        "CREATE by apply": await api.patch(
            "configmaps",
            "c",
            {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}},
            PatchType.APPLY,
            options=Options(field_manager="me"),
        ),
    }
    for operation, response in responses.items():
        verb = operation.partition(" ")[0]
        assert status_message(response) == f'admission webhook "no.example.com" denied the request: no {verb}', (
            operation
        )
        assert (response.code, response.warnings) == (400, ("think again",))
    assert (await api.delete(f"{kind.lower()}webhookconfigurations", "no")).code == 200, "these are exempt"


async def test_the_review_describes_the_request(api: ApiServerHarness, served: WebhookServer) -> None:
    await create_webhook_configuration(api, "Validating", "see", webhook("see", served.config("see")))
    await api.create("configmaps", config_map("a", x="1"), options=Options(field_manager="me"))
    await api.patch("configmaps", "a", {"data": {"x": "2"}})
    await api.delete("configmaps", "a", grace_period_seconds=0)
    create, update, delete = served.asked["see"]
    assert create["object"]["data"] == {"x": "1"}
    assert create["object"]["metadata"]["uid"]
    assert create["oldObject"] is None
    assert {key: value for key, value in create.items() if key not in ("uid", "object", "oldObject")} == {
        "kind": {"group": "", "version": "v1", "kind": "ConfigMap"},
        "resource": {"group": "", "version": "v1", "resource": "configmaps"},
        "requestKind": {"group": "", "version": "v1", "kind": "ConfigMap"},
        "requestResource": {"group": "", "version": "v1", "resource": "configmaps"},
        "name": "a",
        "namespace": "default",
        "operation": "CREATE",
        "userInfo": {"username": "admin", "groups": ["system:masters", "system:authenticated"]},
        "dryRun": False,
        "options": {"kind": "CreateOptions", "apiVersion": "meta.k8s.io/v1", "fieldManager": "me"},
    }
    assert (update["oldObject"]["data"], update["object"]["data"]) == ({"x": "1"}, {"x": "2"})
    assert (delete["oldObject"]["data"], delete["object"]) == ({"x": "2"}, None)
    assert delete["options"]["gracePeriodSeconds"] == 0


async def test_mutating_webhooks_run_one_after_the_other_by_name(api: ApiServerHarness, served: WebhookServer) -> None:
    def append(name: str) -> Any:
        def respond(admission_request: dict[str, Any]) -> dict[str, Any]:
            before = admission_request["object"]["data"]["x"]
            return patch_response({"op": "replace", "path": "/data/x", "value": before + name})

        return respond

    for name in "cab":
        served.answers[name] = append(name)
        await create_webhook_configuration(api, "Mutating", name, webhook(name, served.config(name)))
    created = body_of(await api.create("configmaps", config_map("m", x="-")))
    assert created["data"] == {"x": "-abc"}


async def test_defaults_are_applied_to_what_a_webhook_added(api: ApiServerHarness, served: WebhookServer) -> None:
    sidecar = {"name": "sidecar", "image": "i", "unknown": 1}
    served.answers["add"] = lambda _: patch_response(
        {"op": "add", "path": "/spec/initContainers", "value": [sidecar]},
        {"op": "add", "path": "/metadata/creationTimestamp", "value": None},
    )
    await create_webhook_configuration(
        api, "Mutating", "add", webhook("add", served.config("add"), rules=[rule("pods", "CREATE")])
    )
    created = body_of(await api.create("pods", pod("p")))
    added = created["spec"]["initContainers"][0]
    assert (added["terminationMessagePath"], added["imagePullPolicy"]) == ("/dev/termination-log", "Always")
    assert "unknown" not in added
    assert added["volumeMounts"] == created["spec"]["containers"][0]["volumeMounts"], "built-in plugins ran again"
    assert created["metadata"]["creationTimestamp"]


@pytest.mark.parametrize(("policy", "calls"), [("Never", 1), ("IfNeeded", 2)])
async def test_a_webhook_is_called_again_if_a_later_one_changed_the_object(
    api: ApiServerHarness, served: WebhookServer, policy: str, calls: int
) -> None:
    served.answers["later"] = lambda _: patch_response({"op": "add", "path": "/data/later", "value": "1"})
    first = webhook("first", served.config("first"), reinvocationPolicy=policy)
    await create_webhook_configuration(api, "Mutating", "both", first, webhook("later", served.config("later")))
    await api.create("configmaps", config_map("a", x="1"))
    assert (len(served.asked["first"]), len(served.asked["later"])) == (calls, 1)
    assert served.asked["first"][-1]["object"]["data"].get("later") == (None if calls == 1 else "1")


async def test_selectors_and_conditions_decide_who_is_called(api: ApiServerHarness, served: WebhookServer) -> None:
    await api.ask(request(Verb.CREATE, "namespaces", body={"metadata": {"name": "other", "labels": {"a": "b"}}}))
    hooks = {
        "namespace": {"namespaceSelector": {"matchLabels": {"a": "b"}}},
        "object": {"objectSelector": {"matchLabels": {"pick": "me"}}},
        "condition": {"matchConditions": [{"name": "x", "expression": "has(object.data) && object.data.x == '1'"}]},
        "caller": {
            "matchConditions": [
                {"name": "who", "expression": "request.userInfo.username == 'admin' && has(object.data)"},
                {"name": "may", "expression": "authorizer.group('').resource('pods').check('delete').allowed()"},
            ]
        },
    }
    for name, fields in hooks.items():
        await create_webhook_configuration(api, "Validating", name, webhook(name, served.config(name), **fields))
    await api.create("configmaps", config_map("a", x="1"))
    assert set(served.asked) == {"condition", "caller"}
    served.asked.clear()
    await api.create("configmaps", {"metadata": {"name": "b", "labels": {"pick": "me"}}}, namespace="other")
    assert set(served.asked) == {"namespace", "object"}


async def test_a_condition_that_fails_refuses_the_request_unless_failures_are_ignored(
    api: ApiServerHarness, served: WebhookServer
) -> None:
    conditions = [{"name": "x", "expression": "object.data.x == '1'"}]
    hook = webhook("if", served.config("if"), matchConditions=conditions)
    await create_webhook_configuration(api, "Validating", "if", hook)
    refused = await api.create("configmaps", config_map("a", y="1"))
    assert refused.code == 403
    why = "configmaps \"a\" is forbidden: expression 'object.data.x == '1'' resulted in error: "
    assert status_message(refused).startswith(why)
    await api.delete("validatingwebhookconfigurations", "if")
    await create_webhook_configuration(api, "Validating", "if", hook | {"failurePolicy": "Ignore"})
    assert (await api.create("configmaps", config_map("a", y="1"))).code == 201
    assert not served.asked


async def test_a_write_that_no_webhook_selects_keeps_its_place_in_the_queue(
    api: ApiServerHarness, served: WebhookServer
) -> None:
    """While the first write waits for its webhook, a second write of the same object is completed."""
    arrived, release = asyncio.Event(), asyncio.Event()

    async def wait(admission_request: dict[str, Any]) -> dict[str, Any]:
        arrived.set()
        await release.wait()
        return {"allowed": True}

    served.answers["slow"] = wait
    selector = {"matchLabels": {"slow": "yes"}}
    await create_webhook_configuration(
        api, "Validating", "slow", webhook("slow", served.config("slow"), objectSelector=selector)
    )
    await api.create("configmaps", config_map("a"))
    slow = asyncio.create_task(api.patch("configmaps", "a", {"metadata": {"labels": {"slow": "yes"}}}))
    await arrived.wait()
    assert (await api.patch("configmaps", "a", {"data": {"x": "1"}})).code == 200
    assert len(served.asked["slow"]) == 1
    release.set()
    assert (await slow).code == 200
    assert (await api.get("configmaps", "a"))["data"] == {"x": "1"}


async def test_all_validating_webhooks_are_called_at_the_same_time(
    api: ApiServerHarness, served: WebhookServer
) -> None:
    both = asyncio.Barrier(2)

    async def meet(admission_request: dict[str, Any]) -> dict[str, Any]:
        await both.wait()
        return {"allowed": True}

    for name in ("one", "two"):
        served.answers[name] = meet
        await create_webhook_configuration(
            api, "Validating", name, webhook(name, served.config(name), timeoutSeconds=5)
        )
    assert (await api.create("configmaps", config_map("a"))).code == 201


@pytest.mark.slow
async def test_a_webhook_that_takes_too_long_has_failed(api: ApiServerHarness, served: WebhookServer) -> None:
    release = asyncio.Event()

    async def wait(admission_request: dict[str, Any]) -> dict[str, Any]:
        await release.wait()
        return {"allowed": True}

    served.answers["slow"] = wait
    await create_webhook_configuration(
        api, "Validating", "slow", webhook("slow", served.config("slow"), timeoutSeconds=1)
    )
    refused = status_message(await api.create("configmaps", config_map("a")))
    assert refused.endswith('?timeout=1s": context deadline exceeded')
    release.set()
    await asyncio.sleep(0.01)


async def test_connections_are_kept_open(api: ApiServerHarness, served: WebhookServer) -> None:
    await create_webhook_configuration(api, "Mutating", "see", webhook("see", served.config("see")))
    await create_webhook_configuration(api, "Validating", "see", webhook("see", served.config("see")))
    for name in "abc":
        await api.create("configmaps", config_map(name))
    assert (len(served.asked["see"]), len(served.connections)) == (6, 1)


async def test_a_certificate_of_another_authority_is_refused(
    api: ApiServerHarness, served: WebhookServer, tmp_path: Path
) -> None:
    async with run_webhook_server(tmp_path / "other") as other:
        config = served.config("see") | {"caBundle": other.config("")["caBundle"]}
    await create_webhook_configuration(api, "Validating", "see", webhook("see", config))
    refused = status_message(await api.create("configmaps", config_map("a")))
    assert refused.endswith("tls: failed to verify certificate: x509: certificate signed by unknown authority")


async def test_a_certificate_may_bear_the_name_of_its_authority(api: ApiServerHarness, tmp_path: Path) -> None:
    async with run_webhook_server(tmp_path, change=make_self_issued) as served:
        await create_webhook_configuration(api, "Validating", "see", webhook("see", served.config("see")))
        assert (await api.create("configmaps", config_map("a"))).code == 201
        assert len(served.asked["see"]) == 1


@pytest.mark.parametrize("hosts", [("127.0.0.1",), ("localhost",)])
async def test_the_name_of_an_authority_is_no_proof(api: ApiServerHarness, tmp_path: Path, hosts: tuple[str]) -> None:
    """The first certificate was signed by another authority of the same name, the second is valid for another host."""
    stranger = make_ca(datetime.datetime.now(datetime.UTC))

    def change(authority: CertKeyPair, serving: CertKeyPair) -> CertKeyPair:
        return make_self_issued(authority if hosts == ("localhost",) else stranger, serving)

    async with run_webhook_server(tmp_path, *hosts, change=change) as served:
        await create_webhook_configuration(api, "Validating", "see", webhook("see", served.config("see")))
        refused = status_message(await api.create("configmaps", config_map("a")))
        assert "tls: failed to verify certificate: x509: " in refused
        assert not served.asked


async def test_a_service_is_reached_through_a_ready_endpoint(api: ApiServerHarness, tmp_path: Path) -> None:
    async with run_webhook_server(tmp_path, "hook.default.svc") as served:
        config = served.config("") | {"service": {"name": "hook", "namespace": "default", "path": "/see"}}
        del config["url"]
        await create_webhook_configuration(api, "Validating", "see", webhook("see", config))
        assert 'service "hook" not found' in status_message(await api.create("configmaps", config_map("a")))
        ports = [{"name": "https", "port": 443, "targetPort": served.port}]
        await api.create("services", {"metadata": {"name": "hook"}, "spec": {"ports": ports}})
        assert 'no endpoints available for service "hook"' in status_message(
            await api.create("configmaps", config_map("a"))
        )
        endpoints = [
            {"addresses": ["127.0.0.9"], "conditions": {"ready": False}},
            {"addresses": ["127.0.0.1"], "conditions": {"ready": True}},
        ]
        slice = {
            "metadata": {"name": "hook-1", "labels": {"kubernetes.io/service-name": "hook"}},
            "addressType": "IPv4",
            "ports": [{"name": "https", "port": served.port}],
            "endpoints": endpoints,
        }
        assert (await api.create("endpointslices", slice)).code == 201
        assert (await api.create("configmaps", config_map("a"))).code == 201
        assert len(served.asked["see"]) == 1


async def test_a_scale_is_what_webhooks_of_scale_see(api: ApiServerHarness, served: WebhookServer) -> None:
    template = {"metadata": {"labels": {"a": "b"}}, "spec": pod()["spec"]}
    spec = {"replicas": 1, "selector": {"matchLabels": {"a": "b"}}, "template": template}
    await api.create("deployments", {"metadata": {"name": "d"}, "spec": spec})
    rules = [rule("deployments/scale", group="apps")]
    served.answers["more"] = lambda _: patch_response({"op": "replace", "path": "/spec/replicas", "value": 5})
    await create_webhook_configuration(api, "Mutating", "more", webhook("more", served.config("more"), rules=rules))
    await create_webhook_configuration(api, "Validating", "see", webhook("see", served.config("see"), rules=rules))
    body = {"spec": {"replicas": 3}}
    assert (await api.patch("deployments", "d", body, subresource="scale")).code == 200
    assert (await api.get("deployments", "d"))["spec"]["replicas"] == 5
    for path, replicas in (("more", 3), ("see", 5)):
        admission_request = served.asked[path][0]
        assert admission_request["kind"] == {"group": "autoscaling", "version": "v1", "kind": "Scale"}
        assert (admission_request["oldObject"]["spec"], admission_request["object"]["spec"]) == (
            {"replicas": 1},
            {"replicas": replicas},
        )


async def test_webhooks_see_the_version_that_their_rules_name(api: ApiServerHarness, served: WebhookServer) -> None:
    """An event of ``events.k8s.io`` is the same object as one of the core group."""
    for policy in ("Equivalent", "Exact"):
        hook = webhook(policy.lower(), served.config(policy), matchPolicy=policy, rules=[rule("events")])
        await create_webhook_configuration(api, "Validating", policy.lower(), hook)
    target = Target("events.k8s.io", "v1", "events", "default")
    event = {
        "metadata": {"name": "e"},
        "eventTime": "2026-01-01T00:00:00.000000Z",
        "reportingController": "c.example.com/c",
        "reportingInstance": "i",
        "action": "Act",
        "reason": "Because",
        "type": "Normal",
        "note": "hello",
        "regarding": {"kind": "Pod", "name": "p", "namespace": "default"},
    }
    response = await api.ask(Request(Verb.CREATE, target, request(Verb.CREATE, "", body=event).body))
    assert response.code == 201, body_of(response)
    assert set(served.asked) == {"Equivalent"}
    admission_request = served.asked["Equivalent"][0]
    assert (admission_request["resource"]["group"], admission_request["requestResource"]["group"]) == (
        "",
        "events.k8s.io",
    )
    assert (admission_request["object"]["apiVersion"], admission_request["object"]["message"]) == ("v1", "hello")


async def test_attaching_to_a_pod_can_be_denied(served: WebhookServer) -> None:
    async with System(seed=1) as system:
        store = await system.spawn(Store, MemoryLog(), name="store")
        api = ApiServerHarness(
            system, await system.spawn(partial(ApiServer, store, ServerConfig(), nodes=lambda name: store))
        )
        await api.create("serviceaccounts", {"metadata": {"name": "default"}})
        await api.create("pods", pod("p", nodeName="n"))
        served.answers["no"] = lambda _: {"allowed": False}
        hook = webhook("no", served.config("no"), rules=[rule("pods/attach", "CONNECT")])
        await create_webhook_configuration(api, "Validating", "no", hook)
        located = await api.api.ask(LocatePod(ADMIN, "create", "default", "p", "attach"))
        assert located.status["message"].endswith("denied the request without explanation")
        assert served.asked["no"][0]["object"]["kind"] == "PodAttachOptions"
        assert (await api.api.ask(LocatePod(ADMIN, "create", "default", "p", "exec"))).status is None
        await system.stop_actor(api.api)


async def test_what_a_webhook_adds_to_a_custom_object_is_pruned_and_gets_defaults(
    api: ApiServerHarness, served: WebhookServer
) -> None:
    properties = {"data": {"type": "object", "properties": {"a": {"type": "string"}, "b": {"default": "2"} | TEXT}}}
    names = {"plural": "things", "singular": "thing", "kind": "Thing", "listKind": "ThingList"}
    versions = [
        {
            "name": name,
            "served": True,
            "storage": name == "v1",
            "schema": {"openAPIV3Schema": {"type": "object", "properties": properties}},
        }
        for name in ("v1", "v2")
    ]
    definition = {
        "metadata": {"name": "things.example.com"},
        "spec": {"group": "example.com", "scope": "Namespaced", "names": names, "versions": versions},
        "status": {"conditions": [{"type": "Established", "status": "True"}]},
    }
    target = Target("apiextensions.k8s.io", "v1", "customresourcedefinitions")
    assert (await api.ask(Request(Verb.CREATE, target, encode(definition)))).code == 201
    established = Target("apiextensions.k8s.io", "v1", "customresourcedefinitions", "", "things.example.com", "status")
    merge = encode({"status": definition["status"]})
    assert (await api.ask(Request(Verb.PATCH, established, merge, PatchType.MERGE))).code == 200
    served.answers["add"] = lambda _: patch_response(
        {"op": "add", "path": "/data", "value": {"a": "1", "unknown": "x"}}
    )
    rules = [rule("things", group="example.com")]
    await create_webhook_configuration(api, "Mutating", "add", webhook("add", served.config("add"), rules=rules))
    thing = encode({"apiVersion": "example.com/v2", "kind": "Thing", "metadata": {"name": "t"}})
    created = body_of(await api.ask(Request(Verb.CREATE, Target("example.com", "v2", "things", "default"), thing)))
    assert (created["apiVersion"], created["data"]) == ("example.com/v2", {"a": "1", "b": "2"})
    assert served.asked["add"][0]["object"]["apiVersion"] == "example.com/v1"
    assert served.asked["add"][0]["requestKind"]["version"] == "v2"


async def test_a_large_object_is_sent_whole(api: ApiServerHarness, served: WebhookServer) -> None:
    await create_webhook_configuration(api, "Validating", "see", webhook("see", served.config("see")))
    text = "x" * 900_000
    assert (await api.create("configmaps", config_map("a", x=text))).code == 201
    assert served.asked["see"][0]["object"]["data"]["x"] == text


async def test_equal_pods_are_worked_out_once_unless_a_webhook_sees_them(
    api: ApiServerHarness, served: WebhookServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    cache_hits: list[bool] = []
    apply_template = WriteTemplateCache.apply_template
    monkeypatch.setattr(
        WriteTemplateCache,
        "apply_template",
        lambda self, write: cache_hits.append(apply_template(self, write)) or cache_hits[-1],
    )
    selector = {"matchLabels": {"pick": "me"}}
    served.answers["add"] = lambda admission_request: patch_response(
        {"op": "add", "path": "/metadata/labels/uid", "value": admission_request["uid"]}
    )
    hook = webhook("add", served.config("add"), rules=[rule("pods", "CREATE")], objectSelector=selector)
    await create_webhook_configuration(api, "Mutating", "add", hook)
    cache_hits.clear()
    picked = pod() | {"metadata": {"generateName": "web-", "labels": {"pick": "me"}}}
    for _ in range(2):  # a template holds for one second, and the second may just have begun
        await asyncio.gather(*(api.create("pods", pod()) for _ in range(2)))
        await api.create("pods", pod())
    assert any(cache_hits)
    cache_hits.clear()
    created_pods = [body_of(await api.create("pods", picked)) for _ in range(4)]
    assert not any(cache_hits)
    assert len({created_pod["metadata"]["labels"]["uid"] for created_pod in created_pods}) == 4


EVERYTHING = [rule("*/*", "*", group="*", version="*")]


@pytest.mark.parametrize("kind", ["Mutating", "Validating"])
async def test_no_webhook_sees_reviews(api: ApiServerHarness, served: WebhookServer, kind: str) -> None:
    await create_webhook_configuration(api, kind, "all", webhook("all", served.config("all"), rules=EVERYTHING))
    access = {"resourceAttributes": {"verb": "get", "resource": "pods", "namespace": "default"}}
    for group, resource, namespace, spec in (
        ("authentication", "tokenreviews", "", {"token": "secret"}),
        ("authentication", "selfsubjectreviews", "", None),
        ("authorization", "subjectaccessreviews", "", {"user": "ann", **access}),
        ("authorization", "localsubjectaccessreviews", "default", {"user": "ann", **access}),
        ("authorization", "selfsubjectaccessreviews", "", access),
        ("authorization", "selfsubjectrulesreviews", "", {"namespace": "default"}),
    ):
        target = Target(f"{group}.k8s.io", "v1", resource, namespace, "", "")
        review_request = replace(request(Verb.CREATE, resource, body={"spec": spec} if spec else {}), target=target)
        assert (await api.ask(review_request)).code == 201, resource
    assert served.asked == {}


async def test_objects_reach_a_webhook_with_their_kind_if_the_client_has_left_it_out(
    api: ApiServerHarness, served: WebhookServer
) -> None:
    await create_webhook_configuration(api, "Mutating", "all", webhook("all", served.config("all"), rules=EVERYTHING))
    name = {"metadata": {"name": "p"}}
    await api.create("pods", name | {"spec": pod("p")["spec"]})
    await api.update("pods", name | {"spec": pod("p")["spec"], "status": {"phase": "Pending"}}, "status")
    for subresource, body in (("binding", name | {"target": {"name": "n"}}), ("eviction", name)):
        assert (await api.ask(request(Verb.CREATE, "pods", "p", subresource=subresource, body=body))).code == 201
    seen = [
        (admission_request["object"]["apiVersion"], admission_request["object"]["kind"])
        for admission_request in served.asked["all"]
        if admission_request["object"]
    ]
    assert seen == [("v1", "Pod"), ("v1", "Pod"), ("v1", "Binding"), ("policy/v1", "Eviction")]


async def test_a_label_that_a_webhook_adds_selects_only_later_webhooks(api, served) -> None:
    served.answers["b"] = lambda review: patch_response({"op": "add", "path": "/metadata/labels", "value": {"x": "1"}})
    for name in "cba":
        selector = {} if name == "b" else {"matchLabels": {"x": "1"}}
        hook = webhook(name, served.config(name), objectSelector=selector)
        await create_webhook_configuration(api, "Mutating", name, hook)
    assert (await api.create("configmaps", config_map("a"))).code == 201
    assert list(served.asked) == ["b", "c"]
