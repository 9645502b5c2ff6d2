"""Objects of a kind with a conversion webhook are seen and written in every served version."""

import asyncio
import socket
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from orchestrator.apiserver.conversion.converter import CACHE_SECONDS
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.client.protocol import Options, PatchType, Response, Verb
from orchestrator.store.protocol import Get, WatchEnded
from tests.apiserver.admission.webhooks.webhook_server import (
    create_webhook_configuration,
    patch_response,
    rule,
    webhook,
)
from tests.apiserver.admission.webhooks.webhook_server import run_webhook_server as admission_program
from tests.apiserver.conversion.conversion_webhook import (
    ConversionWebhook,
    WidgetClient,
    convert,
    run_conversion_webhook,
    widget,
    widget_definition,
)
from tests.apiserver.harness import ApiServerHarness, body_of, install_crd, start_api_server
from tests.http.limits.clients import ManualTime

pytestmark = pytest.mark.real_loop


@pytest.fixture
async def api() -> AsyncIterator[ApiServerHarness]:
    async with start_api_server() as harness:
        yield harness


@pytest.fixture
async def program(tmp_path: Path, api: ApiServerHarness) -> AsyncIterator[ConversionWebhook]:
    async with run_conversion_webhook(tmp_path) as conversion_webhook:
        await install_crd(api, widget_definition(conversion_webhook.config))
        yield conversion_webhook


@pytest.fixture
def v1(api: ApiServerHarness, program: ConversionWebhook) -> WidgetClient:
    return WidgetClient(api, "v1")


@pytest.fixture
def v2(api: ApiServerHarness, program: ConversionWebhook) -> WidgetClient:
    return WidgetClient(api, "v2")


def spec_of(response: Response) -> Any:
    assert response.code < 300, body_of(response)
    return body_of(response)["spec"]


async def read_stored_widget(api: ApiServerHarness, name: str) -> Any:
    assert api.store is not None
    value = (await api.store.ask(Get([f"example.com/widgets/default/{name}"]))).values[0]
    return to_encoded_object(value).decode()


async def test_an_object_is_read_in_both_versions(
    v1: WidgetClient, v2: WidgetClient, program: ConversionWebhook
) -> None:
    assert spec_of(await v1.create("a", hostPort="h:1")) == {"hostPort": "h:1"}
    assert spec_of(await v1.get("a")) == {"hostPort": "h:1"}
    assert program.asked == [], "the stored version needs no webhook"
    obj = body_of(await v2.get("a"))
    assert (obj["apiVersion"], obj["spec"]) == ("example.com/v2", {"host": "h", "port": "1"})
    assert obj["metadata"]["resourceVersion"] == body_of(await v1.get("a"))["metadata"]["resourceVersion"]
    review = program.asked[0]
    assert (review["apiVersion"], review["desiredAPIVersion"]) == ("apiextensions.k8s.io/v1", "example.com/v2")
    assert review["objects"][0]["spec"] == {"hostPort": "h:1"}


async def test_an_object_is_written_in_the_stored_version(
    api: ApiServerHarness, v1: WidgetClient, v2: WidgetClient
) -> None:
    created = await v2.create("a", host="h", port="2")
    assert (created.code, spec_of(created)) == (201, {"host": "h", "port": "2"})
    assert (await read_stored_widget(api, "a"))["spec"] == {"hostPort": "h:2"}
    assert spec_of(await v1.get("a")) == {"hostPort": "h:2"}
    assert spec_of(await v2.patch("a", {"spec": {"port": "3"}})) == {"host": "h", "port": "3"}
    assert spec_of(await v1.get("a")) == {"hostPort": "h:3"}
    current = body_of(await v2.get("a"))
    current["spec"]["host"] = "other"
    assert spec_of(await v2.ask(Verb.UPDATE, "a", body=current)) == {"host": "other", "port": "3"}
    assert spec_of(await v1.get("a")) == {"hostPort": "other:3"}


async def test_server_side_apply_and_status_work_in_both_versions(
    api: ApiServerHarness, v1: WidgetClient, v2: WidgetClient
) -> None:
    options = Options(field_manager="me")
    applied = await v2.patch("a", widget("a", "v2", host="h", port="1"), PatchType.APPLY, options=options)
    assert (applied.code, spec_of(applied)) == (201, {"host": "h", "port": "1"})
    applied = await v2.patch("a", widget("a", "v2", host="h", port="2"), PatchType.APPLY, options=options)
    assert (applied.code, spec_of(applied)) == (200, {"host": "h", "port": "2"})
    patched = await v2.patch("a", {"status": {"phase": "Ready"}}, subresource="status")
    assert body_of(patched)["status"] == {"phase": "Ready"}
    assert spec_of(patched) == {"host": "h", "port": "2"}
    obj = body_of(await v1.get("a"))
    assert (obj["spec"], obj["status"]) == ({"hostPort": "h:2"}, {"phase": "Ready"})


async def test_a_scale_reads_and_writes_the_requested_version(v1: WidgetClient, v2: WidgetClient) -> None:
    await v1.create("a", hostPort="h:1", count=2)
    scale = body_of(await v2.ask(Verb.GET, "a", subresource="scale"))
    assert scale["spec"] == {"replicas": 2}
    scale["spec"]["replicas"] = 3
    assert body_of(await v2.ask(Verb.UPDATE, "a", subresource="scale", body=scale))["spec"] == {"replicas": 3}
    assert spec_of(await v1.get("a")) == {"hostPort": "h:1", "count": 3}


async def test_a_collection_is_deleted_in_any_version(v1: WidgetClient, v2: WidgetClient) -> None:
    for name in "ab":
        await v1.create(name, hostPort=f"{name}:1")
    removed = await v2.ask(Verb.DELETECOLLECTION, options=Options(field_selector="spec.host=a"))
    assert [item.decode()["spec"]["host"] for item in removed.items or ()] == ["a"]
    assert [item.decode_metadata()["name"] for item in (await v1.list()).items or ()] == ["b"]


async def test_a_write_without_a_change_asks_nobody(
    api: ApiServerHarness, v2: WidgetClient, program: ConversionWebhook
) -> None:
    created = body_of(await v2.create("a", host="h", port="1"))
    await v2.get("a")
    count = len(program.asked)
    again = body_of(await v2.patch("a", {"spec": {"port": "1"}}))
    assert (again["spec"], again["metadata"]) == (created["spec"], created["metadata"])
    assert len(program.asked) == count


async def test_a_list_needs_one_review(v1: WidgetClient, v2: WidgetClient, program: ConversionWebhook) -> None:
    for number in range(5):
        await v1.create(f"w{number}", hostPort=f"h:{number % 2}")
    listed = await v2.list()
    assert [item.decode()["spec"]["port"] for item in listed.items or ()] == ["0", "1", "0", "1", "0"]
    assert [len(review["objects"]) for review in program.asked] == [5]
    chosen = await v2.list(field_selector="spec.port=1")
    assert [item.decode_metadata()["name"] for item in chosen.items or ()] == ["w1", "w3"]
    assert len(program.asked) == 1, "what was converted is kept"


async def test_a_watch_sees_its_version(api: ApiServerHarness, v1: WidgetClient, v2: WidgetClient) -> None:
    await v1.create("old", hostPort="a:1")
    frames: asyncio.Queue[Any] = asyncio.Queue()
    watch_request = v2.request(Verb.WATCH, options=Options(field_selector="spec.port=1"))
    response = await api.watch_with(watch_request, frames)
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
    api: ApiServerHarness, v1: WidgetClient, v2: WidgetClient, program: Any
) -> None:
    frames: asyncio.Queue[Any] = asyncio.Queue()
    await api.watch_with(v2.request(Verb.WATCH), frames)
    program.answer = lambda review: {"result": {"status": "Failure", "message": "out of order"}}
    await v1.create("a", hostPort="a:1")
    while not isinstance(frame := await frames.get(), WatchEnded):
        assert not frame.events
    assert "out of order" in frame.message


async def test_a_delete_with_finalizers_shows_the_object_in_the_requested_version(
    v1: WidgetClient, v2: WidgetClient, api: ApiServerHarness
) -> None:
    body = widget("a", hostPort="h:1")
    body["metadata"]["finalizers"] = ["example.com/hold"]
    await v1.ask(Verb.CREATE, body=body)
    marked = body_of(await v2.ask(Verb.DELETE, "a"))
    assert marked["metadata"]["deletionTimestamp"]
    assert marked["spec"] == {"host": "h", "port": "1"}
    assert (await read_stored_widget(api, "a"))["spec"] == {"hostPort": "h:1"}
    released = await v2.patch("a", {"metadata": {"finalizers": None}})
    assert spec_of(released) == {"host": "h", "port": "1"}
    assert (await v1.get("a")).code == 404


async def test_objects_of_an_old_storage_version_are_converted(
    api: ApiServerHarness, v1: WidgetClient, v2: WidgetClient, program: ConversionWebhook
) -> None:
    await v1.create("old", hostPort="h:1")
    versions = (await api.get("customresourcedefinitions", "widgets.example.com"))["spec"]["versions"]
    for version in versions:
        version["storage"] = version["name"] == "v2"
    changed = await api.patch("customresourcedefinitions", "widgets.example.com", {"spec": {"versions": versions}})
    assert body_of(changed)["status"]["storedVersions"] == ["v1", "v2"]
    await v1.create("new", hostPort="h:2")
    assert (await read_stored_widget(api, "new"))["spec"] == {"host": "h", "port": "2"}
    listed = await v1.list()
    assert [item.decode()["spec"] for item in listed.items or ()] == [{"hostPort": "h:2"}, {"hostPort": "h:1"}]
    listed = await v2.list()
    assert [item.decode()["spec"]["port"] for item in listed.items or ()] == ["2", "1"]
    await v1.patch("old", {"spec": {}})
    assert (await read_stored_widget(api, "old"))["apiVersion"] == "example.com/v2", (
        "a write without a change migrates the object"
    )


def make_faulty_converter(**changes: Any) -> Any:
    """A webhook whose converted object has these wrong fields."""

    def respond(review: dict[str, Any]) -> dict[str, Any]:
        converted = convert(review["objects"][0], review["desiredAPIVersion"]) | changes
        return {"convertedObjects": [converted], "result": {"status": "Success"}}

    return respond


META = {"name": "a", "namespace": "default"}


@pytest.mark.parametrize(
    ("answer", "message"),
    [
        (lambda review: {"result": {"status": "Failure", "message": "no"}}, "failed: no"),
        (lambda review: {}, "failed: response.result.status was '', not 'Success'"),
        (lambda review: {"result": {"status": "Success"}}, "returned 0 objects, expected 1"),
        (lambda review: {"uid": "x"}, 'failed: expected response.uid="UID", got "x"'),
        (
            make_faulty_converter(apiVersion="example.com/v1"),
            "returned invalid object at index 0: "
            "invalid groupVersion (expected example.com/v2, received example.com/v1)",
        ),
        (
            make_faulty_converter(kind="Gadget"),
            "returned invalid object at index 0: invalid kind (expected Widget, received Gadget)",
        ),
        (make_faulty_converter(metadata={"name": "b"}), "returned invalid object: must have the same name: a != b"),
        (
            make_faulty_converter(metadata={"name": "a"}),
            "returned invalid object: must have the same namespace: default != ",
        ),
    ],
)
async def test_a_wrong_answer_is_refused(
    v1: WidgetClient, v2: WidgetClient, program: ConversionWebhook, answer: Any, message: str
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


async def test_only_labels_and_annotations_can_change(
    v1: WidgetClient, v2: WidgetClient, program: ConversionWebhook
) -> None:
    metadata = body_of(await v1.create("a", hostPort="h:1"))["metadata"]

    def respond(review: dict[str, Any]) -> dict[str, Any]:
        obj = convert(review["objects"][0], review["desiredAPIVersion"])
        changed = {"labels": {"x": "y"}, "finalizers": ["no/thanks"], "generation": 7, "creationTimestamp": None}
        obj["metadata"] = obj["metadata"] | changed
        return {"convertedObjects": [obj], "result": {"status": "Success"}}

    program.answer = respond
    assert body_of(await v2.get("a"))["metadata"] == {**metadata, "labels": {"x": "y"}}


async def test_a_webhook_that_nobody_serves_stops_only_what_needs_it(
    api: ApiServerHarness, program: ConversionWebhook
) -> None:
    v1, v2 = WidgetClient(api, "v1"), WidgetClient(api, "v2")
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
    async with run_conversion_webhook(tmp_path) as program:
        await install_crd(api, widget_definition(program.config, conversionReviewVersions=["v0", "v1beta1", "v1"]))
        await WidgetClient(api, "v1").create("a", hostPort="h:1")
        assert spec_of(await WidgetClient(api, "v2").get("a")) == {"host": "h", "port": "1"}
        assert program.asked[0]["apiVersion"] == "apiextensions.k8s.io/v1beta1"


async def test_admission_webhooks_see_the_version_of_their_rules(
    tmp_path: Path, api: ApiServerHarness, v1: WidgetClient, v2: WidgetClient
) -> None:
    """A webhook for ``v2`` is called for a request in ``v1``, and what it changes arrives in ``v1``."""
    rules = [rule("widgets", group="example.com", version="v2")]
    conditions = [{"name": "c", "expression": "object.spec.host != 'skipped'"}]
    folder = tmp_path / "admission"
    folder.mkdir()
    async with admission_program(folder) as admission:
        admission.answers["set"] = lambda review: patch_response({"op": "replace", "path": "/spec/port", "value": "9"})
        hook = webhook("set", admission.config("set"), rules=rules, matchConditions=conditions)
        await create_webhook_configuration(api, "Mutating", "set", hook)
        await create_webhook_configuration(
            api, "Validating", "see", webhook("see", admission.config("see"), rules=rules)
        )
        assert spec_of(await v1.create("a", hostPort="h:1")) == {"hostPort": "h:9"}
        assert spec_of(await v1.create("b", hostPort="skipped:1")) == {"hostPort": "skipped:1"}
        assert [review["object"]["spec"]["host"] for review in admission.asked["set"]] == ["h"]
        assert [review["object"]["spec"]["port"] for review in admission.asked["see"]] == ["9", "1"]
        assert spec_of(await v2.get("a")) == {"host": "h", "port": "9"}


async def test_admission_policies_see_the_version_of_their_rules(
    api: ApiServerHarness, v1: WidgetClient, v2: WidgetClient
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


@pytest.mark.parametrize("verb", [Verb.GET, Verb.LIST, Verb.WATCH, Verb.PATCH])
async def test_a_corrected_webhook_is_asked_again(api, v1, v2, program, verb):
    time = ManualTime()
    await v1.create("a", hostPort="h:1")
    program.answer = lambda review: program.converted(review | {"objects": [review["objects"][0] | {"spec": {}}]})
    assert spec_of(await v2.get("a"))["host"] == ""
    program.answer = program.converted
    await time.advance(0 if verb is Verb.GET else CACHE_SECONDS)
    if verb is Verb.PATCH:
        response = await v2.patch("a", {"spec": {"port": "2"}})
    else:
        response = await api.watch_with(v2.request(verb, "a" if verb is Verb.GET else ""), asyncio.Queue())
    assert (response.object or response.items[0]).decode()["spec"]["host"] == "h"


async def test_a_list_outlasts_a_failure_of_the_webhook_but_a_get_does_not(v1, v2, program):
    time = ManualTime()
    await v1.create("a", hostPort="h:1")
    listed = await v2.list()
    program.answer = lambda review: {"result": {"status": "Failure"}}
    await time.advance(CACHE_SECONDS)
    assert (await v2.list()).items == listed.items
    assert (await v2.get("a")).code == 500
