"""The requests of the benchmark. A case is a function of a size; its decorator states the largest size to send.

A case yields its requests. The last one is measured, and the earlier ones prepare it. ``name`` is a fresh name, and the
namespace of that name exists.
"""

import json
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple
from urllib.parse import quote

from orchestrator.api.codec import protobuf_writer

JSON, YAML, PROTOBUF = "application/json", "application/yaml", "application/vnd.kubernetes.protobuf"
TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"
METADATA = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
POLICIES = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic"


class HttpCall(NamedTuple):
    method: str
    path: str
    body: Any = None
    """Bytes, or a value that is sent as JSON."""
    media_type: str = JSON
    """The type of the body or, without a body, the accepted type."""
    code: int = 0
    """The expected status; 0 for any success."""


Calls = Iterator[HttpCall]
CASES: dict[str, tuple[Callable[[str, int], Calls], int]] = {}


def case(title: str, largest: int, *arguments: Any) -> Callable[[Any], Any]:
    def register(function: Any) -> Any:
        CASES[title] = (lambda name, size: function(name, size, *arguments)), largest
        return function

    return register


def build_path(name: str, resource: str) -> str:
    return f"/api/v1/namespaces/{name}/{resource}"


def create_namespace(name: str) -> HttpCall:
    return HttpCall("POST", "/api/v1/namespaces", {"metadata": {"name": name}})


def build_config_map(name: str, keys: int) -> dict[str, Any]:
    data = {f"k{number}": "v" for number in range(keys)}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data}


def build_template(name: str, variables: int, value: str = "a") -> dict[str, Any]:
    env = [{"name": f"E{number}", "value": value} for number in range(variables)]
    spec = {"containers": [{"name": "c", "image": "i", "env": env}]}
    return {"apiVersion": "v1", "kind": "PodTemplate", "metadata": {"name": name}, "template": {"spec": spec}}


def define_kind(name: str, spec_schema: dict[str, Any]) -> HttpCall:
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec_schema}}}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    names = {"plural": "widgets", "kind": "Widget"}
    spec = {"group": f"{name}.test", "scope": "Cluster", "names": names, "versions": versions}
    return HttpCall("POST", DEFINITIONS, {"metadata": {"name": f"widgets.{name}.test"}, "spec": spec})


def create_widget(name: str, spec: Any, code: int = 0) -> HttpCall:
    body = {"apiVersion": f"{name}.test/v1", "kind": "Widget", "metadata": {"name": "a"}, "spec": spec}
    return HttpCall("POST", f"/apis/{name}.test/v1/widgets", body, code=code)


def build_schema(fields: int) -> dict[str, Any]:
    field = {"type": "string", "description": "A field of the widget. " * 4, "maxLength": 10}
    return {"type": "object", "properties": {f"f{number}": field for number in range(fields)}}


@case("create from protobuf: keys", 120_000, PROTOBUF)
@case("create from YAML: keys", 120_000, YAML)
@case("create from JSON: keys", 120_000, JSON)
def create_config_map(name: str, size: int, media_type: str) -> Calls:
    obj = build_config_map("a", size)
    body = protobuf_writer.encode(obj) if media_type == PROTOBUF else obj  # JSON is also YAML.
    yield HttpCall("POST", build_path(name, "configmaps"), body, media_type)


@case("create from YAML: aliases", 100_000)
def create_with_aliases(name: str, size: int) -> Calls:
    text = "metadata: {name: a}\ndata:\n  a: &a v\n" + "".join(f"  k{number}: *a\n" for number in range(size))
    yield HttpCall("POST", build_path(name, "configmaps"), text.encode(), YAML)


@case("create: duplicate and unknown fields", 120_000)
def create_with_unknown_fields(name: str, size: int) -> Calls:
    fields = "".join(f',"u{number // 2}":[]' for number in range(size))
    body = f'{{"metadata":{{"name":"a"}}{fields}}}'.encode()
    yield HttpCall("POST", build_path(name, "configmaps?fieldValidation=Strict"), body, code=400)


@case("create: invalid containers", 249_000)
def create_invalid_pod(name: str, size: int) -> Calls:
    body = {"metadata": {"name": "a"}, "template": {"spec": {"containers": [{}] * size}}}
    yield HttpCall("POST", build_path(name, "podtemplates"), body, code=422)


@case("merge patch: variables", 35_000, "merge-patch+json")
@case("strategic patch: variables", 35_000, "strategic-merge-patch+json")
@case("server-side apply: variables", 20_000, "apply-patch+yaml")
def patch_template(name: str, size: int, patch_type: str) -> Calls:
    path = build_path(name, "podtemplates")
    yield HttpCall("POST", path, build_template("a", size))
    query = "?fieldManager=bench&force=true" if patch_type.startswith("apply") else ""
    yield HttpCall("PATCH", f"{path}/a{query}", build_template("a", size, "b"), f"application/{patch_type}")


@case("JSON patch: copies", 10_000)
def patch_with_copies(name: str, size: int) -> Calls:
    path = build_path(name, "configmaps")
    yield HttpCall("POST", path, {"metadata": {"name": "a"}, "data": {"a": "v" * 100}})
    copies = [{"op": "copy", "from": "/data/a", "path": f"/data/k{number}"} for number in range(size)]
    yield HttpCall("PATCH", f"{path}/a", copies, "application/json-patch+json")


@case("get as protobuf: variables", 35_000, PROTOBUF)
@case("get as YAML: variables", 35_000, YAML)
def get_template(name: str, size: int, media_type: str) -> Calls:
    yield HttpCall("POST", build_path(name, "podtemplates"), build_template("a", size))
    yield HttpCall("GET", build_path(name, "podtemplates/a"), None, media_type)


@case("definition: fields", 15_000)
def create_definition(name: str, size: int) -> Calls:
    yield define_kind(name, build_schema(size))


@case("OpenAPI v2: fields", 15_000)
def get_openapi(name: str, size: int) -> Calls:
    yield define_kind(name, build_schema(size))
    yield create_widget(name, {})
    yield HttpCall("GET", "/openapi/v2?pretty=true")


@case("custom object: items of a set", 120_000)
def create_custom_object(name: str, size: int) -> Calls:
    yield define_kind(name, {"type": "array", "items": {"type": "integer"}, "x-kubernetes-list-type": "set"})
    yield create_widget(name, list(range(size)))


@case("CEL rules of a definition: rules", 20)
def evaluate_rules(name: str, size: int) -> Calls:
    rules = [{"rule": "self.all(a, self.all(b, a < b + 1000))"}] * size
    yield define_kind(
        name, {"type": "array", "maxItems": 250, "items": {"type": "integer"}, "x-kubernetes-validations": rules}
    )
    yield create_widget(name, list(range(250)))


@case("CEL of an admission policy: expressions", 20)
def evaluate_policy(name: str, size: int) -> Calls:
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["secrets"]}
    constraints = {"resourceRules": [rule], "objectSelector": {"matchLabels": {"policy": name}}}
    validations = [{"expression": "object.data.all(a, object.data.all(b, a != '' && b != ''))"}] * size
    policy = {"matchConstraints": constraints, "validations": validations}
    yield HttpCall("POST", f"{POLICIES}ies", {"metadata": {"name": name}, "spec": policy})
    binding = {"policyName": name, "validationActions": ["Deny"]}
    yield HttpCall("POST", f"{POLICIES}ybindings", {"metadata": {"name": name}, "spec": binding})
    secret = {
        "metadata": {"name": "a", "labels": {"policy": name}},
        "data": {f"k{number}": "" for number in range(250)},
    }
    yield HttpCall("POST", build_path(name, "secrets"), secret)


@case("label selector over 500 objects: terms", 5000)
def list_with_selector(name: str, size: int) -> Calls:
    for number in range(500):
        yield HttpCall("POST", build_path(name, "podtemplates"), build_template(f"a{number}", 1))
    selector = ",".join(f"k{number}!=v" for number in range(size))
    yield HttpCall("GET", build_path(name, f"podtemplates?labelSelector={quote(selector)}"))


@case("deletecollection: objects of 10 kB", 2000, "DELETE", "", JSON)
@case("watch: initial objects of 10 kB", 2000, "GET", "?watch=true&timeoutSeconds=1", JSON)
@case("list as metadata: objects of 10 kB", 2000, "GET", "", METADATA)
@case("list as Table: objects of 10 kB", 2000, "GET", "?includeObject=Object", TABLE)
@case("list as protobuf: objects of 10 kB", 2000, "GET", "", PROTOBUF)
@case("list as YAML: objects of 10 kB", 2000, "GET", "", YAML)
@case("list as indented JSON: objects of 10 kB", 2000, "GET", "?pretty=true", JSON)
def read_list(name: str, size: int, method: str, query: str, media_type: str) -> Calls:
    yield create_namespace(f"lists-{size}")  # These cases share their objects.
    path = build_path(f"lists-{size}", "podtemplates")
    template = json.dumps(build_template("NAME", 20, "v" * 400))
    for number in range(size):
        yield HttpCall("POST", path, template.replace("NAME", f"a{number}").encode())
    yield HttpCall(method, path + query, None, media_type)


@case("watch of 100 MB: initial objects of 500 kB", 200, "?watch=true&timeoutSeconds=1")
@case("list of 100 MB: objects of 500 kB", 200, "")
def read_long_list(name: str, size: int, query: str) -> Calls:
    yield create_namespace(f"long-lists-{size}")  # These cases share their objects.
    path = build_path(f"long-lists-{size}", "configmaps")
    for number in range(size):
        yield HttpCall("POST", path, {"metadata": {"name": f"a{number}"}, "data": {"a": "v" * 500_000}})
    yield HttpCall("GET", path + query)
