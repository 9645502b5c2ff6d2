"""Objects for the tests of reads."""

from typing import Any

from tests.apiserver.harness import ApiServerHarness, config_map

ROLE = """
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: reader}
rules: [{apiGroups: [""], resources: [secrets, secrets/history], verbs: [get, list]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: reader}
subjects: [{kind: User, name: jane, apiGroup: rbac.authorization.k8s.io}]
"""


async def create_config_maps(api: ApiServerHarness, count: int = 5) -> None:
    for number in range(count):
        body = config_map(f"c{number}")
        body["metadata"]["labels"] = {"even": str(number % 2 == 0)}
        await api.create("configmaps", body)


def item_names(response: object) -> list[str]:
    return [item.decode_metadata()["name"] for item in response.items or ()]  # type: ignore[attr-defined]


def secret(value: str, **labels: str) -> dict[str, Any]:
    metadata = {"name": "door", "labels": labels}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"code": value}}


def version(name: str, field: str, default: str, *, stored: bool) -> dict[str, Any]:
    """A version with ``field`` as a selectable field. Only this version has a default for it."""
    fields = {field_name: {"type": "string"} for field_name in ("old", "new")}
    fields[field] = {"type": "string", "default": default}
    spec = {"type": "object", "default": {}, "properties": fields}
    return {
        "name": name,
        "served": True,
        "storage": stored,
        "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}},
        "selectableFields": [{"jsonPath": f".spec.{field}"}],
    }


WIDGETS: dict[str, Any] = {
    "metadata": {"name": "widgets.example.com"},
    "spec": {
        "group": "example.com",
        "scope": "Namespaced",
        "names": {"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"},
        "versions": [version("v1", "old", "a", stored=True), version("v2", "new", "b", stored=False)],
    },
}
