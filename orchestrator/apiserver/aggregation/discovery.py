"""Adds aggregated APIs to the discovery documents of this server. Pure."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from typing import Any

import msgspec

from orchestrator.api.apiregistration import CUSTOM_PRIORITY, GROUP_PRIORITIES
from orchestrator.api.discovery import version_order
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.aggregation.definition import AggregatedApi


class Listed(msgspec.Struct, rename="camel"):
    """An ``APIResource``."""

    name: str
    kind: str
    singular_name: str = ""
    namespaced: bool = False
    group: str = ""
    version: str = ""
    verbs: list[str] | None = None
    short_names: list[str] | None = None
    categories: list[str] | None = None


class ResourceList(msgspec.Struct, rename="camel"):
    """The ``APIResourceList`` that a server returns."""

    group_version: str
    resources: list[Listed] | None = None


def resources_of(listed: ResourceList) -> list[Object]:
    """Converts an ``APIResourceList`` to entries for aggregated discovery. If only a subresource is listed, its parent
    resource gets an entry without verbs."""
    group, _, version = listed.group_version.rpartition("/")
    found: dict[str, Object] = {}
    for each in listed.resources or ():
        kind = {"group": each.group or group, "version": each.version or version, "kind": each.kind}
        scope = "Namespaced" if each.namespaced else "Cluster"
        name, _, below = each.name.partition("/")
        verbs = each.verbs or []
        entry = found.setdefault(
            name, {"resource": name, "responseKind": {}, "scope": scope, "singularResource": "", "verbs": []}
        )
        if below:
            entry.setdefault("subresources", []).append({"subresource": below, "responseKind": kind, "verbs": verbs})
            continue
        entry.update(responseKind=kind, scope=scope, singularResource=each.singular_name, verbs=verbs)
        names = {"shortNames": each.short_names, "categories": each.categories}
        entry.update({key: value for key, value in names.items() if value})
    return list(found.values())


def with_groups(groups: Iterable[Object], apis: Collection[AggregatedApi]) -> list[Object]:
    """Adds the available aggregated APIs to the groups of an ``APIGroupList``."""
    named = {group["name"]: group for group in groups}
    for api in apis:
        if api.available:
            entry = {"groupVersion": f"{api.group}/{api.version}", "version": api.version}
            versions = _with_version(named.get(api.group, {}).get("versions") or (), entry)
            named[api.group] = {"name": api.group, "versions": versions, "preferredVersion": versions[0]}
    return _in_order(named.values(), apis, lambda group: str(group["name"]))


def with_items(items: Iterable[Object], apis: Collection[AggregatedApi]) -> list[Object]:
    """The items of an ``APIGroupDiscoveryList`` with the aggregated groups. Groups whose server does not answer are
    marked as stale."""
    named = {item["metadata"]["name"]: item for item in items}
    for api in apis:
        freshness = "Current" if api.available else "Stale"
        entry = {"version": api.version, "resources": api.resources, "freshness": freshness}
        held = named.get(api.group) or {"metadata": {"name": api.group, "creationTimestamp": None}, "versions": ()}
        named[api.group] = {**held, "versions": _with_version(held["versions"], entry)}
    return _in_order(named.values(), apis, lambda item: str(item["metadata"]["name"]))


def _with_version(versions: Iterable[Object], entry: Object) -> list[Object]:
    kept = [each for each in versions if each["version"] != entry["version"]]
    return sorted([*kept, entry], key=lambda each: version_order(each["version"]))


def _in_order(found: Iterable[Any], apis: Iterable[AggregatedApi], name_of: Callable[[Any], str]) -> list[Any]:
    """Sort the groups by descending priority; groups of equal priority keep their order."""
    priorities = dict(GROUP_PRIORITIES)
    for api in apis:
        priorities[api.group] = max(api.priority, priorities.get(api.group, 0))
    return sorted(found, key=lambda each: -priorities.get(name_of(each), CUSTOM_PRIORITY))
