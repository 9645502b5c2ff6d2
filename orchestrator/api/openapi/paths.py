"""The URL paths of a resource with their operations in OpenAPI 3. `convert_path_to_v2` converts them to version 2."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final

from orchestrator.api.openapi.components import PATCH, build_ref, format_custom_schema_name
from orchestrator.api.schema import Resource, Subresource, load_schema
from orchestrator.apimachinery.encoded import Object

PATCH_TYPES: Final = ("application/apply-patch+yaml", "application/json-patch+json", "application/merge-patch+json")
STRATEGIC_PATCH: Final = "application/strategic-merge-patch+json"
MEDIA_TYPES: Final = ("application/json", "application/yaml", "application/vnd.kubernetes.protobuf")
STREAM_TYPES: Final = ("application/json;stream=watch",)
STATUS: Final = "io.k8s.apimachinery.pkg.apis.meta.v1.Status"
DELETE_OPTIONS: Final = "io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions"
RESOURCE_LIST: Final = "io.k8s.apimachinery.pkg.apis.meta.v1.APIResourceList"

CONNECTIONS: Final = frozenset({"attach", "exec", "portforward", "proxy"})
"""Subresources that open a connection instead of serving a document."""

_TEXT: Final[Object] = {"type": "string"}
_NUMBER: Final[Object] = {"type": "integer"}
_FLAG: Final[Object] = {"type": "boolean"}
_READ: Final[dict[str, Object]] = {
    "allowWatchBookmarks": _FLAG,
    "continue": _TEXT,
    "fieldSelector": _TEXT,
    "labelSelector": _TEXT,
    "limit": _NUMBER,
    "resourceVersion": _TEXT,
    "resourceVersionMatch": _TEXT,
    "sendInitialEvents": _FLAG,
    "timeoutSeconds": _NUMBER,
    "watch": _FLAG,
}
_WRITE: Final[dict[str, Object]] = {"dryRun": _TEXT, "fieldManager": _TEXT, "fieldValidation": _TEXT}
_DELETE: Final[dict[str, Object]] = {
    "dryRun": _TEXT,
    "gracePeriodSeconds": _NUMBER,
    "ignoreStoreReadErrorWithClusterBreakingPotential": _FLAG,
    "orphanDependents": _FLAG,
    "propagationPolicy": _TEXT,
}


@dataclass(frozen=True, slots=True)
class _Verb:
    """A Kubernetes verb in OpenAPI. ``action``: its x-kubernetes-action; ``id_prefix``: the start of the
    operationId."""

    method: str
    action: str
    id_prefix: str
    query: dict[str, Object]
    codes: tuple[str, ...] = ("200",)


_COLLECTION: Final = {
    "list": _Verb("get", "list", "list", _READ),
    "create": _Verb("post", "post", "create", _WRITE, ("200", "201", "202")),
    "deletecollection": _Verb("delete", "deletecollection", "deleteCollection", {**_READ, **_DELETE}),
}
_ITEM: Final = {
    "get": _Verb("get", "get", "read", {}),
    "update": _Verb("put", "put", "replace", _WRITE, ("200", "201")),
    "patch": _Verb("patch", "patch", "patch", {**_WRITE, "force": _FLAG}, ("200", "201")),
    "delete": _Verb("delete", "delete", "delete", _DELETE, ("200", "202")),
}
_CONNECT: Final = {"create": "post", "delete": "delete", "get": "get", "patch": "patch", "update": "put"}
_METHOD_TITLES: Final = {"post": "Post", "delete": "Delete", "get": "Get", "patch": "Patch", "put": "Put"}


def build_group_version_path(root: str, group: str, version: str) -> Object:
    """The path item of `GET /apis/<group>/<version>/`, which lists the resources."""
    operation = {
        "tags": [_format_tag(group, version)],
        "operationId": f"get{_format_camel_group_version(group, version)}APIResources",
        "responses": _build_responses(("200",), RESOURCE_LIST, MEDIA_TYPES),
    }
    return {f"{root}/": {"get": operation}}


def build_resource_paths(resource: Resource, *, custom: bool) -> Object:
    """All paths of a resource. ``custom``: it is a custom resource, whose types are not in the built-in schema."""
    return dict(_PathBuilder(resource, custom).build_all())


class _PathBuilder:
    """Builds the paths of one resource."""

    def __init__(self, resource: Resource, custom: bool) -> None:
        self.resource = resource
        self.custom = custom
        namespace_segment = "namespaces/{namespace}/" if resource.namespaced else ""
        self.collection = f"{resource.root}/{namespace_segment}{resource.plural}"

    def build_all(self) -> Iterator[tuple[str, Object]]:
        resource = self.resource
        verbs = [verb for verb in _COLLECTION if verb in resource.verbs]
        if verbs:
            yield (
                self.collection,
                self._build_path_item([self._build_collection_operation(verb) for verb in verbs], named=False),
            )
        if resource.namespaced and "list" in resource.verbs:
            operation = self._build_collection_operation("list", all_namespaces=True)
            yield (
                f"{resource.root}/{resource.plural}",
                {**operation, "parameters": [_build_query_parameter("pretty", _TEXT)]},
            )
        verbs = [verb for verb in _ITEM if verb in resource.verbs]
        if verbs:
            item = self._build_path_item([self._build_item_operation(verb, resource) for verb in verbs], named=True)
            yield f"{self.collection}/{{name}}", item
        for subresource in resource.subresources.values():
            yield from self._build_subresource_paths(subresource)

    def _build_subresource_paths(self, subresource: Subresource) -> Iterator[tuple[str, Object]]:
        path = f"{self.collection}/{{name}}/{subresource.name}"
        if subresource.name in CONNECTIONS:
            operations = [self._build_connect_operation(verb, subresource) for verb in subresource.verbs]
            yield path, self._build_path_item(operations, named=True)
            if subresource.name == "proxy":
                path_operations = [
                    self._build_connect_operation(verb, subresource, "WithPath") for verb in subresource.verbs
                ]
                tail = {"name": "path", "in": "path", "required": True, "schema": _TEXT}
                path_item = self._build_path_item(path_operations, named=True)
                yield f"{path}/{{path}}", {**path_item, "parameters": [tail, *path_item["parameters"]]}
            return
        operations = []
        for verb in subresource.verbs:
            if verb == "create":
                operations.append(self._build_operation(_COLLECTION["create"], subresource, subresource.name))
            elif verb in _ITEM:
                operations.append(self._build_item_operation(verb, subresource, subresource.name))
        yield path, self._build_path_item(operations, named=True)

    def _build_path_item(self, operations: list[Object], *, named: bool) -> Object:
        parameters = []
        if named:
            parameters.append({"name": "name", "in": "path", "required": True, "schema": _TEXT})
        if self.resource.namespaced:
            parameters.append({"name": "namespace", "in": "path", "required": True, "schema": _TEXT})
        parameters.append(_build_query_parameter("pretty", _TEXT))
        return {
            **{method: body for operation in operations for method, body in operation.items()},
            "parameters": parameters,
        }

    def _build_collection_operation(self, verb: str, *, all_namespaces: bool = False) -> Object:
        return self._build_operation(_COLLECTION[verb], self.resource, all_namespaces=all_namespaces)

    def _build_item_operation(self, verb: str, target: Resource | Subresource, suffix: str = "") -> Object:
        return self._build_operation(_ITEM[verb], target, suffix)

    def _build_operation(
        self, verb: _Verb, target: Resource | Subresource, suffix: str = "", *, all_namespaces: bool = False
    ) -> Object:
        resource = self.resource
        scope = "Namespaced" if resource.namespaced and not all_namespaces else ""
        tail = "ForAllNamespaces" if all_namespaces else "".join(part.title() for part in suffix.split("/"))
        camel = _format_camel_group_version(resource.group, resource.version)
        response_name = STATUS if verb.action in ("delete", "deletecollection") else self._get_schema_name(target)
        types: tuple[str, ...] = MEDIA_TYPES
        if verb.action == "list":
            response_name, types = self._get_list_schema_name(), (*MEDIA_TYPES, *STREAM_TYPES)
        operation: Object = {
            "tags": [_format_tag(resource.group, resource.version)],
            "operationId": f"{verb.id_prefix}{camel}{scope}{resource.kind}{tail}",
            "parameters": [_build_query_parameter(name, type) for name, type in verb.query.items()],
            "responses": _build_responses(verb.codes, response_name, ("text/plain",) if suffix == "log" else types),
            **_build_operation_extensions(verb.action, target),
        }
        if suffix == "log":
            operation["parameters"] = _build_option_parameters("PodLogOptions")
        if body := self._build_request_body(verb.action, target):
            operation["requestBody"] = body
        return {verb.method: operation}

    def _build_request_body(self, action: str, target: Resource | Subresource) -> Object | None:
        if action in ("post", "put"):
            return {"content": {"*/*": {"schema": build_ref(self._get_schema_name(target), 3)}}, "required": True}
        if action == "patch":
            types = PATCH_TYPES if self.custom else (*PATCH_TYPES, STRATEGIC_PATCH)
            return {"content": {media_type: {"schema": build_ref(PATCH, 3)} for media_type in types}, "required": True}
        if action in ("delete", "deletecollection"):
            return {"content": {"*/*": {"schema": build_ref(DELETE_OPTIONS, 3)}}}
        return None

    def _build_connect_operation(self, verb: str, subresource: Subresource, suffix: str = "") -> Object:
        resource, method = self.resource, _CONNECT[verb]
        scope = "Namespaced" if resource.namespaced else ""
        kind = f"{resource.kind}{subresource.name.title()}{suffix}"
        camel = _format_camel_group_version(resource.group, resource.version)
        operation = {
            "tags": [_format_tag(resource.group, resource.version)],
            "operationId": f"connect{camel}{_METHOD_TITLES[method]}{scope}{kind}",
            "parameters": _build_option_parameters(subresource.kind),
            "responses": {"200": {"description": "OK", "content": {"*/*": {"schema": _TEXT}}}},
            **_build_operation_extensions("connect", subresource),
        }
        return {method: operation}

    def _get_schema_name(self, target: Resource | Subresource) -> str:
        if self.custom and target.group == self.resource.group:
            return format_custom_schema_name(target.group, target.version, target.kind)
        return load_schema(self.resource.minor).type(target.group, target.version, target.kind).name

    def _get_list_schema_name(self) -> str:
        resource = self.resource
        if self.custom:
            return format_custom_schema_name(resource.group, resource.version, resource.list_kind)
        return load_schema(resource.minor).type(resource.group, resource.version, resource.list_kind).name


def convert_path_to_v2(item: Object) -> Object:
    """Converts a path from version 3 to version 2."""
    result: Object = {}
    for key, value in item.items():
        result[key] = (
            [_convert_parameter_to_v2(parameter) for parameter in value]
            if key == "parameters"
            else _convert_operation_to_v2(value)
        )
    return result


def _convert_operation_to_v2(operation: Object) -> Object:
    result = {key: value for key, value in operation.items() if key not in ("requestBody", "responses", "parameters")}
    parameters = [_convert_parameter_to_v2(parameter) for parameter in operation.get("parameters", ())]
    result["consumes"] = ["*/*"]
    if body := operation.get("requestBody"):
        types = list(body["content"])
        result["consumes"] = types
        entry = {"name": "body", "in": "body", "schema": _convert_ref_to_v2(body["content"][types[0]]["schema"])}
        parameters.insert(0, {**entry, "required": True} if body.get("required") else entry)
    result["parameters"] = parameters
    produces: dict[str, None] = {}
    result["responses"] = {}
    for code, response in operation["responses"].items():
        content = response.get("content", {})
        produces.update(dict.fromkeys(content))
        entry = {"description": response["description"]}
        for first in list(content.values())[:1]:
            entry["schema"] = _convert_ref_to_v2(first["schema"])
        result["responses"][code] = entry
    result["produces"] = list(produces)
    return result


def _convert_parameter_to_v2(parameter: Object) -> Object:
    rest = {key: value for key, value in parameter.items() if key != "schema"}
    return {**rest, **parameter["schema"], "uniqueItems": True}


def _convert_ref_to_v2(definition: Object) -> Object:
    if "$ref" in definition:
        return build_ref(definition["$ref"].rpartition("/")[2], 2)
    return definition


def _build_responses(codes: tuple[str, ...], name: str, types: tuple[str, ...]) -> Object:
    body_schema: Any = _TEXT if types == ("text/plain",) else build_ref(name, 3)
    descriptions = {"200": "OK", "201": "Created", "202": "Accepted"}
    content = {media_type: {"schema": body_schema} for media_type in types}
    responses: Object = {code: {"description": descriptions[code], "content": content} for code in codes}
    return {**responses, "401": {"description": "Unauthorized"}}


def _build_operation_extensions(action: str, target: Resource | Subresource) -> Object:
    kind = {"group": target.group, "version": target.version, "kind": target.kind}
    return {"x-kubernetes-action": action, "x-kubernetes-group-version-kind": kind}


def _build_option_parameters(kind: str) -> list[Object]:
    """The fields of an options kind, such as PodLogOptions, as query parameters."""
    types = {"boolean": _FLAG, "int64": _NUMBER, "int32": _NUMBER}
    fields = load_schema().type("", "v1", kind).fields.values()
    return [
        _build_query_parameter(field.name, types.get(field.type.kind, _TEXT))
        for field in fields
        if field.name not in ("kind", "apiVersion")
    ]


def _build_query_parameter(name: str, type: Object) -> Object:
    return {"name": name, "in": "query", "schema": type}


def _format_tag(group: str, version: str) -> str:
    return f"{_shorten_group(group)}_{version}"


def _format_camel_group_version(group: str, version: str) -> str:
    return "".join(part.title() for part in _shorten_group(group).split(".")) + version.title()


def _shorten_group(group: str) -> str:
    """The group's name in tags: ``core``, ``rbacAuthorization``."""
    first, *rest = (group or "core").removesuffix(".k8s.io").split(".")
    return first + "".join(part.title() for part in rest)
