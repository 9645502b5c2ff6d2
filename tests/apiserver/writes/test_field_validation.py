"""Unknown and duplicate fields are reported in upstream's words and order."""

import msgspec
import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.http.encoding.bodies import body_to_msgpack, patch_to_msgpack
from orchestrator.client.protocol import Options, PatchType, Request, Response, Verb
from tests.apiserver.harness import ApiServerHarness, body_of, install_crd, request, start_api_server

SPEC = '"selector": {"matchLabels": {"a": "b"}}, "template": {"metadata": {"labels": {"a": "b"}}}'
VERSION: Object = {
    "name": "v1",
    "served": True,
    "storage": True,
    "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}},
}
WIDGETS: Object = {
    "metadata": {"name": "widgets.example.com"},
    "spec": {
        "group": "example.com",
        "scope": "Namespaced",
        "names": {"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"},
        "versions": [VERSION],
    },
}


async def create_from_json(api: ApiServerHarness, resource: str, text: str, validation: str = "Strict") -> Response:
    options = Options(field_validation=validation)
    encoded, problems, order = body_to_msgpack(text.encode(), "application/json", "Deployment")
    base_request = request(Verb.CREATE, resource, options=options)
    return await api.ask(msgspec.structs.replace(base_request, body=encoded, problems=problems, order=order))


@pytest.mark.parametrize(
    ("spec", "errors"),
    [
        (
            '"bad": 1, "replicas": 2, "replicas": 3',
            'unknown field "spec.bad", duplicate field "spec.replicas"',
        ),
        (
            '"replicas": 2, "replicas": 3, "bad": 1',
            'duplicate field "spec.replicas", unknown field "spec.bad"',
        ),
        ('"bad": {"a": 1, "a": 2}, "bad": 2', 'unknown field "spec.bad"'),
    ],
)
async def test_the_errors_of_a_typed_object_are_in_the_order_of_the_text(spec: str, errors: str) -> None:
    async with start_api_server() as api:
        text = f'{{"metadata": {{"name": "a"}}, "spec": {{{spec}, {SPEC}}}}}'
        response = await create_from_json(api, "deployments", text)
        assert (response.code, body_of(response)["message"].partition("strict decoding error: ")[2]) == (400, errors)
        warned = await create_from_json(api, "deployments", text, "Warn")
        assert ", ".join(warned.warnings) == errors


async def test_duplicates_in_an_applied_custom_object_are_found() -> None:
    async with start_api_server() as api:
        await install_crd(api, WIDGETS)
        text = b"apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: a}\nspec:\n  foo: 1\n  foo: 2\n"
        encoded, problems, order = patch_to_msgpack(text, PatchType.APPLY)

        async def apply(validation: str) -> Response:
            options = Options(field_validation=validation, field_manager="me")
            base_request: Request = request(Verb.PATCH, "widgets", "a", options=options, patch_type=PatchType.APPLY)
            return await api.ask(msgspec.structs.replace(base_request, body=encoded, problems=problems, order=order))

        message = 'error converting YAML to JSON: yaml: unmarshal errors:\n  line 6: key "foo" already set in map'
        refused = await apply("Strict")
        assert (refused.code, body_of(refused)["message"]) == (400, f"error strict decoding YAML: {message}")
        assert (await api.get("widgets", "a"))["code"] == 404
        created = await apply("Warn")
        assert (created.code, created.warnings) == (201, (message,))
