"""The resources of a release, from its published discovery documents, and the versions in which each API exists."""

import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from orchestrator.version import OLDEST_MINOR
from tools.kubernetes.go_types import GoType, openapi_name, strip_containers
from tools.kubernetes.source import Source

STORAGE_VERSIONS = ("internal.apiserver.k8s.io", "v1alpha1")
"""The only prerelease version with types of its own that Podium serves."""
UNSERVED_VERSIONS = (("resource.k8s.io", "v1beta1"), ("storage.k8s.io", "v1alpha1"))
"""Versions of which Podium serves nothing: most kinds of the first differ from ``v1``, and the second has no routes."""
UNSERVED_SUBRESOURCES = ("pods/dynamic",)
"""The published documents list these, because they were made with all feature gates on."""

_LIFECYCLE = re.compile(r"^func \(in \*(\w+)\) APILifecycle(Introduced|Removed)\(\).*\n\treturn 1, (\d+)", re.MULTILINE)
_GROUP_NAME = re.compile(r'GroupName\s*=\s*"([\w.]*)"')


class Lifecycle(NamedTuple):
    group: str
    version: str
    kind: str
    type_name: str
    first_minor: int
    last_minor: int | None


def list_resources(source: Source) -> list[list[Any]]:
    """The resources that Podium has types for, in the form that ``api.schema`` reads."""
    return sorted(
        (
            _describe_resource(group, version, entry, entries)
            for group, version, entries in _iter_resource_lists(source)
            if _is_stable(version) or (group, version) == STORAGE_VERSIONS
            for entry in entries
            if "/" not in entry["name"]
        ),
        key=lambda row: (row[0], row[1], row[3]),
    )


def describe_apis(source: Source) -> dict[str, Any]:
    """The content of ``apis.json``, which ``api.lifecycle`` reads."""
    plurals = {(group, version, kind): plural for group, version, kind, plural, *_ in list_resources(source)}
    lifecycles = list(_iter_lifecycles(source))
    stable = {(api.group, api.kind): api for api in lifecycles if api.version == "v1" and api[:3] in plurals}
    prerelease = [
        api
        for api in lifecycles
        if api.last_minor is not None and api.last_minor >= OLDEST_MINOR and (api.group, api.kind) in stable
        if api[:2] not in UNSERVED_VERSIONS
        and _fits_type(source.go_types, api.type_name, stable[api.group, api.kind].type_name)
    ]
    served = {*plurals, *(api[:3] for api in prerelease)}
    groups = [group["name"] for group in source.read_json("api/discovery/apis.json")["groups"]]
    versions = {
        f"{group}/{version}" for group, version, _ in _iter_packages(source) if group in (*groups, "extensions")
    }
    return {
        "groups": groups,
        "group_versions": sorted({"v1", *versions}),
        "introduced": {
            f"{api.group}/{api.version}/{plurals[api[:3]]}": api.first_minor
            for api in stable.values()
            if api.first_minor > OLDEST_MINOR
        },
        "prerelease": sorted([*api[:3], api.first_minor, api.last_minor] for api in prerelease),
        "missing": sorted(
            f"{group}/{version}/{entry['name']}"
            for group, version, entries in _iter_resource_lists(source)
            for entry in entries
            if "/" not in entry["name"] and (group, version, entry["kind"]) not in served
        ),
    }


def _is_stable(version: str) -> bool:
    return version[1:].isdigit()


def _iter_resource_lists(source: Source) -> Iterator[tuple[str, str, list[dict[str, Any]]]]:
    yield "", "v1", source.read_json("api/discovery/api__v1.json")["resources"]
    for group in source.read_json("api/discovery/apis.json")["groups"]:
        for version in (entry["version"] for entry in group["versions"]):
            document = source.read_json(f"api/discovery/apis__{group['name']}__{version}.json")
            yield group["name"], version, document["resources"]


def _describe_resource(group: str, version: str, entry: dict[str, Any], entries: list[dict[str, Any]]) -> list[Any]:
    subresources = {
        other["name"].partition("/")[2]: [
            sorted(other["verbs"]),
            other.get("group", group),
            other.get("version", version),
            other["kind"],
        ]
        for other in entries
        if other["name"].startswith(f"{entry['name']}/") and other["name"] not in UNSERVED_SUBRESOURCES
    }
    names = [entry["kind"], entry["name"], entry["singularName"]]
    aliases = [entry.get("shortNames", []), entry.get("categories", [])]
    return [group, version, *names, entry["namespaced"], *aliases, sorted(entry["verbs"]), subresources]


def _iter_packages(source: Source) -> Iterator[tuple[str, str, str]]:
    """The group, the version and the import path of each package that registers a version of an API group."""
    for package, folder in source.type_packages.items():
        if (folder / "register.go").exists() and (match := _GROUP_NAME.search((folder / "register.go").read_text())):
            yield match[1], folder.name, package


def _iter_lifecycles(source: Source) -> Iterator[Lifecycle]:
    for group, version, package in _iter_packages(source):
        path = source.type_packages[package] / "zz_generated.prerelease-lifecycle.go"
        rows = _LIFECYCLE.findall(path.read_text()) if path.exists() else []
        removed = {kind: int(minor) for kind, event, minor in rows if event == "Removed"}
        for kind, event, minor in rows:
            if event == "Introduced":
                last_minor = removed[kind] - 1 if kind in removed else None
                yield Lifecycle(group, version, kind, f"{openapi_name(package)}.{kind}", int(minor), last_minor)


def _fits_type(types: dict[str, GoType], first: str, second: str) -> bool:
    """Whether the second type has all fields of the first, with the same form in JSON and in protobuf."""
    first, second = _resolve_type(types, first), _resolve_type(types, second)
    if first == second or first not in types or second not in types:
        return first == second
    ours, theirs = (
        {(entry.json, entry.number): entry.type for entry in types[name].fields} for name in (first, second)
    )
    return ours.keys() <= theirs.keys() and all(_fits_type(types, ours[key], theirs[key]) for key in ours)


def _resolve_type(types: dict[str, GoType], text: str) -> str:
    """The struct or scalar behind the pointers, lists, maps and aliases of a type."""
    name = strip_containers(text)
    return (
        _resolve_type(types, types[name].underlying) if name in types and types[name].underlying != "struct" else name
    )
