"""The rows of the comparison. A row is one request, which each caller sends."""

from collections.abc import Iterator
from typing import NamedTuple

from tests.oracle.access.samples import LABEL, NAMESPACE, NEW, OTHER_NAMESPACE, SAMPLE, SECOND, format_name
from tests.oracle.cases import APPLY, JSON, MERGE


class Endpoint(NamedTuple):
    """A resource or subresource, as discovery lists it. ``kind`` and ``is_stored`` describe the resource."""

    api_version: str
    plural: str
    subresource: str
    kind: str
    namespaced: bool
    is_stored: bool

    @property
    def root(self) -> str:
        return f"/apis/{self.api_version}" if "/" in self.api_version else f"/api/{self.api_version}"

    def format_collection(self, namespace: str) -> str:
        return f"{self.root}/namespaces/{namespace}/{self.plural}" if namespace else f"{self.root}/{self.plural}"


class Operation(NamedTuple):
    name: str
    verb: str
    method: str
    sample: str = ""
    """The sample that the path names; empty for the collection."""
    query: str = ""
    content_type: str = ""
    """Empty if the request has no body."""


SELECTED = f"labelSelector={LABEL}"
BY_NAME = SELECTED + "&fieldSelector=metadata.name%3D{name}"
WATCH = "&watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"
FORCE = "fieldManager=caller&force=true"
OPERATIONS = (
    Operation("get", "get", "GET", SAMPLE),
    Operation("get another", "get", "GET", SECOND),
    Operation("get with watch=true", "watch", "GET", SAMPLE, "watch=true"),
    Operation("head", "get", "HEAD", SAMPLE),
    Operation("options", "get", "OPTIONS", SAMPLE),
    Operation("list", "list", "GET", "", SELECTED),
    Operation("list by name", "list", "GET", "", BY_NAME),
    Operation("watch", "watch", "GET", "", SELECTED + WATCH),
    Operation("watch by name", "watch", "GET", "", BY_NAME + WATCH),
    Operation("create", "create", "POST", "", "", JSON),
    Operation("post to the object", "create", "POST", SAMPLE, "", JSON),
    Operation("update", "update", "PUT", SAMPLE, "", JSON),
    Operation("create by update", "update", "PUT", NEW, "", JSON),
    Operation("patch", "patch", "PATCH", SAMPLE, "", MERGE),
    Operation("apply", "patch", "PATCH", SAMPLE, FORCE, APPLY),
    Operation("create by apply", "patch", "PATCH", NEW, FORCE, APPLY),
    Operation("delete", "delete", "DELETE", SAMPLE),
    Operation("delete the collection", "deletecollection", "DELETE", "", SELECTED),
    Operation("delete the collection by name", "deletecollection", "DELETE", "", BY_NAME),
)
USUAL, WRONG_SCOPE, OTHER = "usual", "wrong scope", "other namespace"
FORMS = {
    USUAL: "{root}{scope}/{rest}",
    WRONG_SCOPE: "{root}{wrong_scope}/{rest}",
    OTHER: "{root}{scope}/{rest}",
    "empty namespace": "{root}/namespaces//{rest}",
    "watch prefix": "{root}/watch{scope}/{rest}",
    "trailing slash": "{root}{scope}/{rest}/",
    "double slash": "{root}{scope}//{rest}",
    "extra segment": "{root}{scope}/{rest}/extra",
    "dot segments": f"{{root}}/namespaces/{NAMESPACE}/..%2F..{{scope}}/{{rest}}",
}


class Row(NamedTuple):
    endpoint: Endpoint
    operation: Operation
    form: str

    @property
    def name(self) -> str:
        resource = "/".join(filter(None, self.endpoint[:3]))
        return f"{resource}: {self.operation.name}: {self.form}"

    @property
    def namespace(self) -> str:
        """The namespace of the object that the request is meant for."""
        return (OTHER_NAMESPACE if self.form == OTHER else NAMESPACE) if self.endpoint.namespaced else ""

    @property
    def url(self) -> str:
        endpoint, operation = self.endpoint, self.operation
        name = operation.sample and format_name(endpoint.kind, operation.sample)
        path = FORMS[self.form].format(
            root=endpoint.root,
            scope=self.namespace and f"/namespaces/{self.namespace}",
            wrong_scope="" if endpoint.namespaced else f"/namespaces/{NAMESPACE}",
            rest="/".join(filter(None, (endpoint.plural, name, endpoint.subresource))),
        )
        query = operation.query.format(name=format_name(endpoint.kind, SAMPLE))
        return f"{path}?{query}" if query else path


def iter_rows(endpoint: Endpoint) -> Iterator[Row]:
    for operation in OPERATIONS:
        if operation.sample or not endpoint.subresource:
            yield from (Row(endpoint, operation, form) for form in FORMS if endpoint.namespaced or form != OTHER)
