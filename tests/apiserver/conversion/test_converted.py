"""Objects of a kind with a conversion webhook are seen and written in every served version."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from orchestrator.apiserver.storage import encoded_of
from orchestrator.client.protocol import Options, PatchType, Response, Verb
from orchestrator.store.protocol import Get, WatchEnded
from tests.apiserver.admission.webhooks.programs import configure, patch, rule, webhook
from tests.apiserver.admission.webhooks.programs import program as admission_program
from tests.apiserver.conversion.converting import (
    ConversionProgram,
    Versioned,
    conversion_program,
    convert,
    widget,
    widgets,
)
from tests.apiserver.harness import ApiServerHarness, body_of, define, start_api_server

pytestmark = pytest.mark.real_loop


@pytest.fixture
async def api() -> AsyncIterator[ApiServerHarness]:
    async with start_api_server() as made:
        yield made


@pytest.fixture
async def program(tmp_path: Path, api: ApiServerHarness) -> AsyncIterator[ConversionProgram]:
    async with conversion_program(tmp_path) as made:
        await define(api, widgets(made.config))
        yield made


@pytest.fixture
def v1(api: ApiServerHarness, program: ConversionProgram) -> Versioned:
    return Versioned(api, "v1")


@pytest.fixture
def v2(api: ApiServerHarness, program: ConversionProgram) -> Versioned:
    return Versioned(api, "v2")


def spec(response: Response) -> Any:
    assert response.code < 300, body_of(response)
    return body_of(response)["spec"]


async def stored(api: ApiServerHarness, name: str) -> Any:
    assert api.store is not None
    value = (await api.store.ask(Get([f"example.com/widgets/default/{name}"]))).values[0]
    return encoded_of(value).decode()


async def test_an_object_is_read_in_both_versions(v1: Versioned, v2: Versioned, program: ConversionProgram) -> None:
    assert spec(await v1.create("a", hostPort="h:1")) == {"hostPort": "h:1"}
    assert spec(await v1.get("a")) == {"hostPort": "h:1"}
    assert program.asked == [], "the stored version needs no webhook"
    seen = body_of(await v2.get("a"))
    assert (seen["apiVersion"], seen["spec"]) == ("example.com/v2", {"host": "h", "port": "1"})
    assert seen["metadata"]["resourceVersion"] == body_of(await v1.get("a"))["metadata"]["resourceVersion"]
    asked = program.asked[0]
    assert (asked["apiVersion"], asked["desiredAPIVersion"]) == ("apiextensions.k8s.io/v1", "example.com/v2")
    assert asked["objects"][0]["spec"] == {"hostPort": "h:1"}


async def test_an_object_is_written_in_the_stored_version(api: ApiServerHarness, v1: Versioned, v2: Versioned) -> None:
    made = await v2.create("a", host="h", port="2")
    assert (made.code, spec(made)) == (201, {"host": "h", "port": "2"})
    assert (await stored(api, "a"))["spec"] == {"hostPort": "h:2"}
    assert spec(await v1.get("a")) == {"hostPort": "h:2"}
    assert spec(await v2.patch("a", {"spec": {"port": "3"}})) == {"host": "h", "port": "3"}
    assert spec(await v1.get("a")) == {"hostPort": "h:3"}
    current = body_of(await v2.get("a"))
    current["spec"]["host"] = "other"
    assert spec(await v2.ask(Verb.UPDATE, "a", body=current)) == {"host": "other", "port": "3"}
    assert spec(await v1.get("a")) == {"hostPort": "other:3"}


async def test_server_side_apply_and_status_work_in_both_versions(
    api: ApiServerHarness, v1: Versioned, v2: Versioned
) -> None:
    options = Options(field_manager="me")
    applied = await v2.patch("a", widget("a", "v2", host="h", port="1"), PatchType.APPLY, options=options)
    assert (applied.code, spec(applied)) == (201, {"host": "h", "port": "1"})
    applied = await v2.patch("a", widget("a", "v2", host="h", port="2"), PatchType.APPLY, options=options)
    assert (applied.code, spec(applied)) == (200, {"host": "h", "port": "2"})
    patched = await v2.patch("a", {"status": {"phase": "Ready"}}, subresource="status")
    assert body_of(patched)["status"] == {"phase": "Ready"}
    assert spec(patched) == {"host": "h", "port": "2"}
    seen = body_of(await v1.get("a"))
    assert (seen["spec"], seen["status"]) == ({"hostPort": "h:2"}, {"phase": "Ready"})


async def test_a_scale_reads_and_writes_the_requested_version(v1: Versioned, v2: Versioned) -> None:
    await v1.create("a", hostPort="h:1", count=2)
    scale = body_of(await v2.ask(Verb.GET, "a", subresource="scale"))
    assert scale["spec"] == {"replicas": 2}
    scale["spec"]["replicas"] = 3
    assert body_of(await v2.ask(Verb.UPDATE, "a", subresource="scale", body=scale))["spec"] == {"replicas": 3}
    assert spec(await v1.get("a")) == {"hostPort": "h:1", "count": 3}


async def test_a_collection_is_deleted_in_any_version(v1: Versioned, v2: Versioned) -> None:
    for name in "ab":
        await v1.create(name, hostPort=f"{name}:1")
    removed = body_of(await v2.ask(Verb.DELETECOLLECTION, options=Options(field_selector="spec.host=a")))
    assert [item["spec"]["host"] for item in removed["items"]] == ["a"]
    assert [item.decode_metadata()["name"] for item in (await v1.list()).items or ()] == ["b"]


async def test_a_write_without_a_change_asks_nobody(
    api: ApiServerHarness, v2: Versioned, program: ConversionProgram
) -> None:
    made = body_of(await v2.create("a", host="h", port="1"))
    await v2.get("a")
    count = len(program.asked)
    again = body_of(await v2.patch("a", {"spec": {"port": "1"}}))
    assert (again["spec"], again["metadata"]) == (made["spec"], made["metadata"])
    assert len(program.asked) == count


async def test_a_list_needs_one_review(v1: Versioned, v2: Versioned, program: ConversionProgram) -> None:
    for number in range(5):
        await v1.create(f"w{number}", hostPort=f"h:{number % 2}")
    listed = await v2.list()
    assert [item.decode()["spec"]["port"] for item in listed.items or ()] == ["0", "1", "0", "1", "0"]
    assert [len(asked["objects"]) for asked in program.asked] == [5]
    chosen = await v2.list(field_selector="spec.port=1")
    assert [item.decode_metadata()["name"] for item in chosen.items or ()] == ["w1", "w3"]
    assert len(program.asked) == 1, "what was converted is kept"


async def test_a_watch_sees_its_version(api: ApiServerHarness, v1: Versioned, v2: Versioned) -> None:
    await v1.create("old", hostPort="a:1")
    frames: asyncio.Queue[Any] = asyncio.Queue()
    asked = v2.request(Verb.WATCH, options=Options(field_selector="spec.port=1"))
    response = await api.watch_with(asked, frames)
    assert [item.decode()["spec"] for item in response.items or ()] == [{"host": "a", "port": "1"}]
    await v1.create("new", hostPort="b:1")
    await v1.patch("new", {"spec": {"hostPort": "b:2"}})
    await v1.ask(Verb.DELETE, "old")
    events: list[Any] = []
    while len(events) < 3:
        for event in (await frames.get()).events:
            rest = event.value.parts[2]
            events.append((event.created, event.deleted, event.value.key.rpartition("/")[2], b"hostPort" in rest))
    assert events == [(True, False, "new", False), (False, True, "new", False), (False, True, "old", False)]


async def test_a_watch_ends_when_the_webhook_fails(
    api: ApiServerHarness, v1: Versioned, v2: Versioned, program: Any
) -> None:
    frames: asyncio.Queue[Any] = asyncio.Queue()
    await api.watch_with(v2.request(Verb.WATCH), frames)
    program.answer = lambda asked: {"result": {"status": "Failure", "message": "out of order"}}
    await v1.create("a", hostPort="a:1")
    while not isinstance(frame := await frames.get(), WatchEnded):
        assert not frame.events
    assert "out of order" in frame.message


async def test_a_delete_with_finalizers_shows_the_object_in_the_requested_version(
    v1: Versioned, v2: Versioned, api: ApiServerHarness
) -> None:
    body = widget("a", hostPort="h:1")
    body["metadata"]["finalizers"] = ["example.com/hold"]
    await v1.ask(Verb.CREATE, body=body)
    marked = body_of(await v2.ask(Verb.DELETE, "a"))
    assert marked["metadata"]["deletionTimestamp"]
    assert marked["spec"] == {"host": "h", "port": "1"}
    assert (await stored(api, "a"))["spec"] == {"hostPort": "h:1"}
    released = await v2.patch("a", {"metadata": {"finalizers": None}})
    assert spec(released) == {"host": "h", "port": "1"}
    assert (await v1.get("a")).code == 404


async def test_objects_of_an_old_storage_version_are_converted(
    api: ApiServerHarness, v1: Versioned, v2: Versioned, program: ConversionProgram
) -> None:
    await v1.create("old", hostPort="h:1")
    versions = (await api.get("customresourcedefinitions", "widgets.example.com"))["spec"]["versions"]
    for version in versions:
        version["storage"] = version["name"] == "v2"
    changed = await api.patch("customresourcedefinitions", "widgets.example.com", {"spec": {"versions": versions}})
    assert body_of(changed)["status"]["storedVersions"] == ["v1", "v2"]
    await v1.create("new", hostPort="h:2")
    assert (await stored(api, "new"))["spec"] == {"host": "h", "port": "2"}
    listed = await v1.list()
    assert [item.decode()["spec"] for item in listed.items or ()] == [{"hostPort": "h:2"}, {"hostPort": "h:1"}]
    listed = await v2.list()
    assert [item.decode()["spec"]["port"] for item in listed.items or ()] == ["2", "1"]
    await v1.patch("old", {"spec": {}})
    assert (await stored(api, "old"))["apiVersion"] == "example.com/v2", "a write without a change migrates the object"


def failing(**changes: Any) -> Any:
    """A webhook whose converted object has these wrong fields."""

    def answer(asked: dict[str, Any]) -> dict[str, Any]:
        made = convert(asked["objects"][0], asked["desiredAPIVersion"]) | changes
        return {"convertedObjects": [made], "result": {"status": "Success"}}

    return answer


META = {"name": "a", "namespace": "default"}


@pytest.mark.parametrize(
    ("answer", "message"),
    [
        (lambda asked: {"result": {"status": "Failure", "message": "no"}}, "failed: no"),
        (lambda asked: {}, "failed: response.result.status was '', not 'Success'"),
        (lambda asked: {"result": {"status": "Success"}}, "returned 0 objects, expected 1"),
        (lambda asked: {"uid": "x"}, 'failed: expected response.uid="UID", got "x"'),
        (
            failing(apiVersion="example.com/v1"),
            "returned invalid object at index 0: "
            "invalid groupVersion (expected example.com/v2, received example.com/v1)",
        ),
        (
            failing(kind="Gadget"),
            "returned invalid object at index 0: invalid kind (expected Widget, received Gadget)",
        ),
        (failing(metadata={"name": "b"}), "returned invalid object: must have the same name: a != b"),
        (failing(metadata={"name": "a"}), "returned invalid object: must have the same namespace: default != "),
    ],
)
async def test_a_wrong_answer_is_refused(
    v1: Versioned, v2: Versioned, program: ConversionProgram, answer: Any, message: str
) -> None:
    await v1.create("a", hostPort="h:1")
    program.answer = answer
    refused = await v2.get("a")
    text = message.replace("UID", program.asked[0]["uid"])
    assert body_of(refused) == {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "message": f"conversion webhook for example.com/v1, Kind=Widget {text}",
        "code": 500,
    }


async def test_only_labels_and_annotations_can_change(v1: Versioned, v2: Versioned, program: ConversionProgram) -> None:
    made = body_of(await v1.create("a", hostPort="h:1"))["metadata"]

    def answer(asked: dict[str, Any]) -> dict[str, Any]:
        obj = convert(asked["objects"][0], asked["desiredAPIVersion"])
        changed = {"labels": {"x": "y"}, "finalizers": ["no/thanks"], "generation": 7, "creationTimestamp": None}
        obj["metadata"] = obj["metadata"] | changed
        return {"convertedObjects": [obj], "result": {"status": "Success"}}

    program.answer = answer
    assert body_of(await v2.get("a"))["metadata"] == {**made, "labels": {"x": "y"}}


async def test_a_webhook_that_nobody_serves_stops_only_what_needs_it(
    api: ApiServerHarness, program: ConversionProgram
) -> None:
    v1, v2 = Versioned(api, "v1"), Versioned(api, "v2")
    await v1.create("a", hostPort="h:1")
    with socket.create_server(("127.0.0.1", 0)) as probe:
        address = f"127.0.0.1:{probe.getsockname()[1]}"
    change = {"spec": {"conversion": {"webhook": {"clientConfig": {"url": f"https://{address}/convert"}}}}}
    assert (await api.patch("customresourcedefinitions", "widgets.example.com", change)).code == 200
    assert (await v1.patch("a", {"spec": {"hostPort": "h:2"}})).code == 200
    refused = await v2.get("a")
    assert refused.code == 500
    assert body_of(refused)["message"] == (
        f'conversion webhook for example.com/v1, Kind=Widget failed: Post "https://{address}/convert?timeout=30s": '
        f"dial tcp {address}: connect: connection refused"
    )
    assert (await v2.create("b", host="h")).code == 500


async def test_the_first_version_of_the_protocol_is_spoken_too(tmp_path: Path, api: ApiServerHarness) -> None:
    async with conversion_program(tmp_path) as program:
        await define(api, widgets(program.config, conversionReviewVersions=["v0", "v1beta1", "v1"]))
        await Versioned(api, "v1").create("a", hostPort="h:1")
        assert spec(await Versioned(api, "v2").get("a")) == {"host": "h", "port": "1"}
        assert program.asked[0]["apiVersion"] == "apiextensions.k8s.io/v1beta1"


async def test_admission_webhooks_see_the_version_of_their_rules(
    tmp_path: Path, api: ApiServerHarness, v1: Versioned, v2: Versioned
) -> None:
    """A webhook for ``v2`` is called for a request in ``v1``, and what it changes arrives in ``v1``."""
    rules = [rule("widgets", group="example.com", version="v2")]
    conditions = [{"name": "c", "expression": "object.spec.host != 'skipped'"}]
    folder = tmp_path / "admission"
    folder.mkdir()
    async with admission_program(folder) as admission:
        admission.answers["set"] = lambda asked: patch({"op": "replace", "path": "/spec/port", "value": "9"})
        hook = webhook("set", admission.config("set"), rules=rules, matchConditions=conditions)
        await configure(api, "Mutating", "set", hook)
        await configure(api, "Validating", "see", webhook("see", admission.config("see"), rules=rules))
        assert spec(await v1.create("a", hostPort="h:1")) == {"hostPort": "h:9"}
        assert spec(await v1.create("b", hostPort="skipped:1")) == {"hostPort": "skipped:1"}
        assert [asked["object"]["spec"]["host"] for asked in admission.asked["set"]] == ["h"]
        assert [asked["object"]["spec"]["port"] for asked in admission.asked["see"]] == ["9", "1"]
        assert spec(await v2.get("a")) == {"host": "h", "port": "9"}


async def test_admission_policies_see_the_version_of_their_rules(
    api: ApiServerHarness, v1: Versioned, v2: Versioned
) -> None:
    rule_of = {"apiGroups": ["example.com"], "apiVersions": ["v2"], "resources": ["widgets"], "operations": ["*"]}
    policy = {
        "metadata": {"name": "p"},
        "spec": {
            "matchConstraints": {"resourceRules": [rule_of]},
            "validations": [{"expression": "request.operation == 'DELETE' || object.spec.host != 'bad'"}],
        },
    }
    assert (await api.create("validatingadmissionpolicies", policy)).code == 201
    binding = {"metadata": {"name": "b"}, "spec": {"policyName": "p", "validationActions": ["Deny"]}}
    assert (await api.create("validatingadmissionpolicybindings", binding)).code == 201
    assert (await v1.create("a", hostPort="good:1")).code == 201
    assert (await v1.create("b", hostPort="bad:1")).code == 422
    assert (await v1.patch("a", {"spec": {"hostPort": "bad:2"}})).code == 422
    assert (await v2.create("c", host="bad")).code == 422
    assert (await v1.patch("a", {"spec": {"hostPort": "good:2"}})).code == 200
