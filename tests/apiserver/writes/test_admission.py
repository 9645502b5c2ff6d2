"""Every write passes the same admission: a plugin that refuses, one that changes, one that asks an external service."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from orchestrator.apimachinery import errors
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.flowcontrol.fairness import MAX_RUNNING_PER_USER
from orchestrator.apiserver.frontend_messages import LocatePod
from orchestrator.apiserver.writes.write import Operation, Write
from orchestrator.client.protocol import Options, PatchType, Request, Response, Verb
from tests.apiserver.harness import ADMIN, ApiServerHarness, body_of, config_map, pod, request

SLOW_SECONDS = 10.0
TEMPLATE = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
DEPLOYMENT = {
    "metadata": {"name": "d"},
    "spec": {"replicas": 1, "selector": {"matchLabels": {"a": "b"}}, "template": TEMPLATE},
}


@asynccontextmanager
async def start_with_plugins(*plugins: Plugin, config: ServerConfig | None = None) -> AsyncIterator[ApiServerHarness]:
    """An API server with these additional admission plugins."""
    async with ApiServerHarness.start(config, plugins=plugins, nodes=lambda name: api.store) as api:
        yield api


async def create_sample_objects(api: ApiServerHarness) -> None:
    await api.create("serviceaccounts", {"metadata": {"name": "default"}})
    await api.create("configmaps", config_map("a", x="1"))
    await api.create("deployments", DEPLOYMENT)
    for name in ("free", "evicted"):
        await api.create("pods", pod(name))
    await api.create("pods", pod("bound", nodeName="n1"))


def make_request(verb: Verb, resource: str, name: str = "", **fields: Any) -> Request:
    return request(verb, resource, name, **fields)


REQUESTS: dict[str, tuple[Operation, Request]] = {
    "create": (Operation.CREATE, make_request(Verb.CREATE, "configmaps", body=config_map("b"))),
    "update": (Operation.UPDATE, make_request(Verb.UPDATE, "configmaps", "a", body=config_map("a", x="2"))),
    "merge patch": (
        Operation.UPDATE,
        make_request(Verb.PATCH, "configmaps", "a", body={"data": {"x": "3"}}, patch_type=PatchType.MERGE),
    ),
    "apply": (
        Operation.UPDATE,
        make_request(
            Verb.PATCH,
            "configmaps",
            "a",
            body={"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"y": "4"}},
            patch_type=PatchType.APPLY,
            options=Options(field_manager="me"),
        ),
    ),
    "status": (
        Operation.UPDATE,
        make_request(
            Verb.PATCH,
            "pods",
            "bound",
            subresource="status",
            body={"status": {"phase": "Running"}},
            patch_type=PatchType.MERGE,
        ),
    ),
    "binding": (
        Operation.CREATE,
        make_request(
            Verb.CREATE,
            "pods",
            "free",
            subresource="binding",
            body={"metadata": {"name": "free"}, "target": {"name": "n1"}},
        ),
    ),
    "scale": (
        Operation.UPDATE,
        make_request(
            Verb.PATCH,
            "deployments",
            "d",
            subresource="scale",
            body={"spec": {"replicas": 4}},
            patch_type=PatchType.MERGE,
        ),
    ),
    "eviction": (
        Operation.CREATE,
        make_request(Verb.CREATE, "pods", "evicted", subresource="eviction", body={"metadata": {"name": "evicted"}}),
    ),
    "delete": (Operation.DELETE, make_request(Verb.DELETE, "configmaps", "a")),
    "delete of a collection": (Operation.DELETE, make_request(Verb.DELETECOLLECTION, "configmaps")),
}


def refuse(write: Write) -> None:
    raise write.forbidden("not today")


async def refuse_outside(write: Write) -> None:
    await asyncio.sleep(1.0)
    refuse(write)


@pytest.mark.parametrize("asked", REQUESTS)
@pytest.mark.parametrize("mutates", [True, False], ids=["mutating", "validating"])
@pytest.mark.parametrize("outside", [True, False], ids=["outside", "inside"])
async def test_a_plugin_can_refuse_every_verb(asked: str, mutates: bool, outside: bool) -> None:
    operation, message = REQUESTS[asked]
    enabled = False
    seen: list[Operation] = []

    def handles(actual_operation: Operation, resource: Any, subresource: str) -> bool:
        return actual_operation is operation

    def run(write: Write) -> Any:
        if not enabled:
            return _allow_write() if outside else None
        seen.append(write.action.operation)
        return refuse_outside(write) if outside else refuse(write)

    async with start_with_plugins(Plugin("Test", run, handles, mutates=mutates, is_external=outside)) as api:
        await create_sample_objects(api)
        before = await list_all_objects(api)
        enabled = True
        response = await api.ask(message)
        assert (response.code, body_of(response)["reason"]) == (403, "Forbidden")
        assert "not today" in body_of(response)["message"]
        assert seen[0] is operation
        enabled = False
        assert await list_all_objects(api) == before


async def _allow_write() -> None:
    return None


async def list_all_objects(api: ApiServerHarness) -> list[Any]:
    return [item for plural in ("configmaps", "pods", "deployments") for item in (await api.list(plural)).items or ()]


def add_seen_label(write: Write) -> None:
    if write.new is not None and "metadata" in write.new:
        write.new["metadata"]["labels"] = (write.new["metadata"].get("labels") or {}) | {"seen": "yes"}


async def add_seen_label_outside(write: Write) -> None:
    await asyncio.sleep(1.0)
    add_seen_label(write)


@pytest.mark.parametrize("asked", ["create", "update", "merge patch", "apply", "status", "binding"])
@pytest.mark.parametrize("run", [add_seen_label, add_seen_label_outside])
async def test_a_plugin_can_change_what_is_written(asked: str, run: Any) -> None:
    message = REQUESTS[asked][1]
    plugin = Plugin("Test", run, mutates=True, is_external=run is add_seen_label_outside)
    async with start_with_plugins(plugin) as api:
        await create_sample_objects(api)
        response = await api.ask(message)
        assert response.code < 300
        name = message.target.name or "b"
        stored = await api.get(message.target.resource, name)
        assert stored["metadata"]["labels"]["seen"] == "yes"


async def test_built_in_plugins_see_what_was_changed_outside() -> None:
    async def add_sidecar(write: Write) -> None:
        assert write.new is not None
        write.new["spec"]["containers"].append({"name": "sidecar", "image": "i"})

    def handles(operation: Operation, resource: Any, subresource: str) -> bool:
        return resource.kind == "Pod"

    async with start_with_plugins(Plugin("Test", add_sidecar, handles, mutates=True, is_external=True)) as api:
        await api.create("serviceaccounts", {"metadata": {"name": "default"}})
        created = body_of(await api.create("pods", pod("p")))
        mounts = [[mount["name"] for mount in container["volumeMounts"]] for container in created["spec"]["containers"]]
        assert len(mounts) == 2
        assert mounts[0] == mounts[1]


async def test_reviews_tokens_and_connections_pass_admission() -> None:
    seen: list[tuple[Operation, str]] = []

    def note(write: Write) -> None:
        seen.append((write.action.operation, write.call.subresource or write.resource.kind))

    async with start_with_plugins(Plugin("Test", note)) as api:
        await create_sample_objects(api)
        seen.clear()
        review = request(Verb.CREATE, "selfsubjectreviews", body={}, namespace="")
        target = type(review.target)("authentication.k8s.io", "v1", "selfsubjectreviews")
        assert (await api.ask(Request(Verb.CREATE, target, review.body))).code == 201
        await api.ask(request(Verb.CREATE, "serviceaccounts", "default", body={}, subresource="token"))
        located = await api.api.ask(LocatePod(ADMIN, "create", "default", "bound", "exec"))
        assert located.status is None
        assert seen == [(Operation.CREATE, "SelfSubjectReview"), (Operation.CONNECT, "exec")]


async def test_a_dry_run_asks_only_those_without_side_effects() -> None:
    calls: list[str] = []

    async def record_pure_call(write: Write) -> None:
        calls.append("pure")

    async def record_side_effect_call(write: Write) -> None:
        calls.append("with side effects")

    plugins = (
        Plugin("Pure", record_pure_call, is_external=True),
        Plugin("Other", record_side_effect_call, is_external=True, side_effects=True),
    )
    async with start_with_plugins(*plugins) as api:
        await api.create("configmaps", config_map("a"), options=Options(dry_run=True))
        assert calls == ["pure"]
        await api.create("configmaps", config_map("a"))
        assert calls == ["pure", "pure", "with side effects"]


def is_config_map_or_service(operation: Operation, resource: Any, subresource: str) -> bool:
    return resource.kind in ("ConfigMap", "Service")


async def wait_if_labelled_slow(write: Write) -> None:
    labels = ((write.new or {}).get("metadata") or {}).get("labels") or {}
    if "slow" in labels:
        await asyncio.sleep(SLOW_SECONDS)


SLOW = Plugin("Slow", wait_if_labelled_slow, is_config_map_or_service, is_external=True)


async def test_a_write_that_waits_outside_holds_up_no_other_of_the_same_object() -> None:
    async with start_with_plugins(SLOW) as api:
        await api.create("configmaps", config_map("a", x="0"))
        started_at = api.system.clock.monotonic()
        body = {"metadata": {"labels": {"slow": "yes"}}, "data": {"slow": "1"}}
        slow = asyncio.create_task(api.patch("configmaps", "a", body))
        await asyncio.sleep(0.1)
        for number in range(20):
            assert (await api.patch("configmaps", "a", {"data": {"x": str(number)}})).code == 200
        assert api.system.clock.monotonic() - started_at < 1.0
        assert (await slow).code == 200
        stored = await api.get("configmaps", "a")
        assert stored["data"] == {"x": "19", "slow": "1"}
        assert api.system.clock.monotonic() - started_at >= 2 * SLOW_SECONDS, (
            "the object had changed, so it began again"
        )


async def test_nobody_outside_sees_an_object_that_is_not_committed() -> None:
    seen: list[int] = []

    async def look(write: Write) -> None:
        assert write.current is not None
        seen.append(write.current.mod_revision)

    def concerns(write: Write) -> bool:
        return "look" in write.new["data"]  # type: ignore[index]

    def updates(operation: Operation, resource: Any, subresource: str) -> bool:
        return resource.kind == "ConfigMap" and operation is Operation.UPDATE

    async with start_with_plugins(Plugin("Look", look, updates, is_external=True, concerns=concerns)) as api:
        await api.create("configmaps", config_map("a"))
        patches = [{"data": {"look" if number == 20 else f"k{number}": "x"}} for number in range(40)]
        responses = await asyncio.gather(*[api.patch("configmaps", "a", patch) for patch in patches])
        assert {response.code for response in responses} == {200}
        assert len((await api.get("configmaps", "a"))["data"]) == 40
        assert seen
        assert max(seen) < max(response.revision for response in responses)


async def test_a_write_at_a_revision_is_a_conflict_when_the_object_changed_while_it_waited() -> None:
    async with start_with_plugins(SLOW) as api:
        created = body_of(await api.create("configmaps", config_map("a", x="0")))
        created["metadata"]["labels"] = {"slow": "yes"}
        slow = asyncio.create_task(api.update("configmaps", created))
        await asyncio.sleep(0.1)
        await api.patch("configmaps", "a", {"data": {"x": "1"}})
        assert (await slow).code == 409


@pytest.mark.parametrize("end", ["refused", "failed", "taken", "dry run", "created"])
async def test_reserved_addresses_are_given_back_on_every_way_out(end: str) -> None:
    """The range has room for one Service besides the API's own."""
    first = True

    async def plugin(write: Write) -> None:
        nonlocal first
        await asyncio.sleep(1.0)
        if first and end == "refused":
            first = False
            raise errors.bad_request("refused")
        if first and end == "failed":
            first = False
            raise RuntimeError("a bug")

    def handles(operation: Operation, resource: Any, subresource: str) -> bool:
        return resource.kind == "Service"

    config = ServerConfig(service_cidr="10.96.0.0/29", node_port_first=30000, node_port_last=30000)
    async with start_with_plugins(Plugin("Test", plugin, handles, is_external=True), config=config) as api:
        spec = {"type": "NodePort", "ports": [{"port": 80}]}
        if end == "taken":
            headless = {"ports": [{"port": 80}], "clusterIP": "None"}
            await api.create("services", {"metadata": {"name": "a"}, "spec": headless})
        options = Options(dry_run=end == "dry run")
        ended = await api.create("services", {"metadata": {"name": "a"}, "spec": spec}, options=options)
        expected = {"refused": 400, "failed": 500, "taken": 409, "dry run": 201, "created": 201}
        assert ended.code == expected[end]
        if end == "created":
            await api.delete("services", "a")
        assert (await api.create("services", {"metadata": {"name": "b"}, "spec": spec})).code == 201


async def test_patches_without_a_revision_are_never_conflicts_and_none_is_lost() -> None:
    async with start_with_plugins() as api:
        await api.create("configmaps", config_map("a"))

        async def client(number: int) -> list[Response]:
            return [await api.patch("configmaps", "a", {"data": {f"{number}-{n}": "x"}}) for n in range(5)]

        responses = await asyncio.gather(*map(client, range(64)))
        assert {response.code for client_responses in responses for response in client_responses} == {200}
        assert len((await api.get("configmaps", "a"))["data"]) == 64 * 5


async def test_a_generated_name_survives_an_answer_from_outside_that_comes_at_once() -> None:
    async def at_once(write: Write) -> None:
        return None

    plugins = Plugin("First", at_once, mutates=True, is_external=True), Plugin("Second", at_once, is_external=True)
    async with start_with_plugins(*plugins) as api:
        await api.create("serviceaccounts", {"metadata": {"name": "default"}})
        responses = await api.batch(*(request(Verb.CREATE, "pods", body=pod()) for _ in range(20)))
        assert [response.code for response in responses] == [201] * 20
        names = {body_of(response)["metadata"]["name"] for response in responses}
        assert len(names) == 20
        for name in names:
            assert (await api.delete("pods", name)).code == 200


async def test_requests_that_wait_outside_hold_no_concurrency_slot() -> None:
    async with start_with_plugins(SLOW, config=ServerConfig(authorize=False)) as api:
        jane = api.as_("jane", "system:authenticated")
        slow = {"metadata": {"labels": {"slow": "yes"}}}
        crowd = [{"metadata": slow["metadata"] | {"name": f"m{n}"}} for n in range(MAX_RUNNING_PER_USER + 20)]
        waiting = [asyncio.create_task(jane.create("configmaps", body)) for body in crowd]
        await asyncio.sleep(0.1)
        started_at = api.system.clock.monotonic()
        assert (await jane.create("configmaps", config_map("quick"))).code == 201
        assert api.system.clock.monotonic() - started_at < 1.0
        assert {response.code for response in await asyncio.gather(*waiting)} == {201}


async def test_no_object_enters_a_namespace_that_was_deleted_while_a_webhook_decided() -> None:
    async def delete_namespace(write: Write) -> None:
        await api.delete("namespaces", "team")

    def handles(operation: Operation, resource: Any, subresource: str) -> bool:
        return resource.kind == "ConfigMap"

    async with start_with_plugins(Plugin("Test", delete_namespace, handles, is_external=True)) as api:
        await api.create("namespaces", {"metadata": {"name": "team"}})
        refusal = body_of(await api.create("configmaps", {"metadata": {"name": "late"}}, namespace="team"))
        assert refusal["details"]["causes"][0]["reason"] == "NamespaceTerminating"


async def test_a_write_is_refused_if_a_plugin_returns_a_coroutine_that_nothing_awaits(capsys) -> None:
    async def refuse(write: Write) -> None:
        raise write.forbidden("never")

    plugin = Plugin("Mine", refuse, lambda operation, resource, subresource: resource.plural == "secrets")
    async with start_with_plugins(plugin) as api:
        assert (await api.create("secrets", {"metadata": {"name": "a"}})).code == 500
    assert "the admission plugin Mine" in capsys.readouterr().out
