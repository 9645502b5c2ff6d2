"""Adds aggregated APIs to the discovery documents of this server. Pure."""

from collections.abc import Callable, Collection, Iterable
from typing import Any

import msgspec

from orchestrator.api.discovery import version_sort_key
from orchestrator.api.groups.apiregistration import CUSTOM_PRIORITY, GROUP_PRIORITIES
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.aggregation.definition import AggregatedApi


class ApiResource(msgspec.Struct, rename="camel"):
    """One entry of an ``APIResourceList``."""

    name: str = ""
    kind: str = ""
    singular_name: str = ""
    namespaced: bool = False
    group: str = ""
    version: str = ""
    verbs: list[str] | None = None
    short_names: list[str] | None = None
    categories: list[str] | None = None


class ResourceList(msgspec.Struct, rename="camel"):
    """The ``APIResourceList`` that a server returns."""

    group_version: str = ""
    resources: list[ApiResource] | None = None


def build_discovery_entries(resource_list: ResourceList) -> list[Object]:
    """Converts an ``APIResourceList`` to entries for aggregated discovery. If only a subresource is listed, its parent
    resource gets an entry without verbs."""
    group, _, version = resource_list.group_version.rpartition("/")
    entries: dict[str, Object] = {}
    for resource in resource_list.resources or ():
        kind = {"group": resource.group or group, "version": resource.version or version, "kind": resource.kind}
        scope = "Namespaced" if resource.namespaced else "Cluster"
        name, _, subresource = resource.name.partition("/")
        verbs = resource.verbs or []
        entry = entries.setdefault(
            name, {"resource": name, "responseKind": {}, "scope": scope, "singularResource": "", "verbs": []}
        )
        if subresource:
            entry.setdefault("subresources", []).append(
                {"subresource": subresource, "responseKind": kind, "verbs": verbs}
            )
            continue
        entry.update(responseKind=kind, scope=scope, singularResource=resource.singular_name, verbs=verbs)
        names = {"shortNames": resource.short_names, "categories": resource.categories}
        entry.update({key: value for key, value in names.items() if value})
    return list(entries.values())


def merge_api_groups(groups: Iterable[Object], apis: Collection[AggregatedApi]) -> list[Object]:
    """Adds the available aggregated APIs to the groups of an ``APIGroupList``."""
    groups_by_name = {group["name"]: group for group in groups}
    for api in apis:
        if api.available:
            entry = {"groupVersion": f"{api.group}/{api.version}", "version": api.version}
            versions = _replace_version(groups_by_name.get(api.group, {}).get("versions") or (), entry)
            groups_by_name[api.group] = {"name": api.group, "versions": versions, "preferredVersion": versions[0]}
    return _sort_by_priority(groups_by_name.values(), apis, lambda group: str(group["name"]))


def merge_discovery_items(items: Iterable[Object], apis: Collection[AggregatedApi]) -> list[Object]:
    """The items of an ``APIGroupDiscoveryList`` with the aggregated groups. Groups whose server does not answer are
    marked as stale."""
    items_by_name = {item["metadata"]["name"]: item for item in items}
    for api in apis:
        freshness = "Current" if api.available else "Stale"
        entry = {"version": api.version, "resources": api.resources, "freshness": freshness}
        existing = items_by_name.get(api.group) or {
            "metadata": {"name": api.group, "creationTimestamp": None},
            "versions": (),
        }
        items_by_name[api.group] = {**existing, "versions": _replace_version(existing["versions"], entry)}
    return _sort_by_priority(items_by_name.values(), apis, lambda item: str(item["metadata"]["name"]))


def _replace_version(versions: Iterable[Object], entry: Object) -> list[Object]:
    others = [version for version in versions if version["version"] != entry["version"]]
    return sorted([*others, entry], key=lambda version: version_sort_key(version["version"]))


def _sort_by_priority(groups: Iterable[Any], apis: Iterable[AggregatedApi], name_of: Callable[[Any], str]) -> list[Any]:
    """Sort the groups by descending priority; groups of equal priority keep their order."""
    priorities = dict(GROUP_PRIORITIES)
    for api in apis:
        priorities[api.group] = max(api.priority, priorities.get(api.group, 0))
    return sorted(groups, key=lambda group: -priorities.get(name_of(group), CUSTOM_PRIORITY))
