"""Discovery documents: the legacy ones of `/api` and `/apis`, and the aggregated one.

Every document is made from a list of resources, so custom and aggregated ones need no special treatment. The caller
should cache the documents: they change only with a definition.
"""

import base64
import hashlib
import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

from orchestrator.api.lifecycle import load_apis
from orchestrator.api.schema import PRERELEASE_APIS, Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.version import NEWEST_MINOR

GROUP_ORDER: Final = load_apis(NEWEST_MINOR).groups
"""If several groups have a resource of the same name, clients take the first. Groups not listed here follow by name."""

AGGREGATED_VERSION: Final = "apidiscovery.k8s.io/v2"

_ANY_ADDRESS: Final = "0.0.0.0/0"
_match_version = re.compile(r"v([1-9][0-9]*)(?:(alpha|beta)([1-9][0-9]*))?").fullmatch


def build_api_versions(address: str) -> Object:
    """The document at `/api`: the versions of the core group. ``address`` is the server's host and port."""
    served = [{"clientCIDR": _ANY_ADDRESS, "serverAddress": address}]
    return {"kind": "APIVersions", "versions": ["v1"], "serverAddressByClientCIDRs": served}


def build_api_group_list(resources: Iterable[Resource]) -> Object:
    """The document at `/apis`: all groups except the core group, in the order of preference."""
    groups = [
        _build_group_entry(group, versions) for group, versions in _collect_group_versions(resources).items() if group
    ]
    return {"kind": "APIGroupList", "apiVersion": "v1", "groups": groups}


def build_api_group(group: str, resources: Iterable[Resource]) -> Object | None:
    """The document at `/apis/<group>`; None if the group has no resources."""
    versions = _collect_group_versions(resources).get(group)
    return None if versions is None else {"kind": "APIGroup", "apiVersion": "v1", **_build_group_entry(group, versions)}


def build_api_resource_list(group: str, version: str, resources: Iterable[Resource]) -> Object | None:
    """The document at `/api/v1` or `/apis/<group>/<version>`; None if there are no resources."""
    matching = sorted(
        (resource for resource in resources if (resource.group, resource.version) == (group, version)), key=_get_plural
    )
    if not matching:
        return None
    entries = [entry for resource in matching for entry in _build_legacy_entries(resource)]
    head: Object = {"kind": "APIResourceList", "apiVersion": "v1"} if group else {"kind": "APIResourceList"}
    return {**head, "groupVersion": matching[0].api_version, "resources": entries}


def build_aggregated_discovery(resources: Iterable[Resource], *, core: bool) -> Object:
    """The `APIGroupDiscoveryList` of `/api` (``core``) or `/apis`: all resources in one document."""
    ordered = sorted(resources, key=_get_plural)
    groups = {group: versions for group, versions in _collect_group_versions(ordered).items() if (group == "") is core}
    by_version: dict[tuple[str, str], list[Resource]] = {}
    for resource in ordered:
        by_version.setdefault((resource.group, resource.version), []).append(resource)
    return {
        "kind": "APIGroupDiscoveryList",
        "apiVersion": AGGREGATED_VERSION,
        "metadata": {},
        "items": [_build_aggregated_group(group, versions, by_version) for group, versions in groups.items()],
    }


def version_sort_key(version: str) -> tuple[int, int, int, str]:
    """A sort key for Kubernetes' order of versions: v2, v1, v1beta2, v1beta1, v1alpha1, then others by name."""
    match = _match_version(version)
    if match is None:
        return (3, 0, 0, version)
    stage = {None: 0, "beta": 1, "alpha": 2}[match[2]]
    return (stage, -int(match[1]), -int(match[3] or 0), version)


def _get_plural(resource: Resource) -> str:
    return resource.plural


def _collect_group_versions(resources: Iterable[Resource]) -> dict[str, list[str]]:
    """The versions of each group; groups and versions are in the order of preference."""
    versions_by_group: dict[str, set[str]] = {}
    for resource in resources:
        versions_by_group.setdefault(resource.group, set()).add(resource.version)
    ranks = {group: index for index, group in enumerate(GROUP_ORDER)}
    ordered = sorted(versions_by_group, key=lambda group: (ranks.get(group, len(ranks)), group))
    return {group: sorted(versions_by_group[group], key=version_sort_key) for group in ordered}


def _build_group_entry(group: str, versions: list[str]) -> Object:
    entries = [{"groupVersion": f"{group}/{version}" if group else version, "version": version} for version in versions]
    return {"name": group, "versions": entries, "preferredVersion": entries[0]}


def _build_legacy_entries(resource: Resource) -> list[Object]:
    """The entries of a resource and its subresources in the legacy list."""
    entry: Object = {
        "name": resource.plural,
        "singularName": resource.singular,
        "namespaced": resource.namespaced,
        "kind": resource.kind,
        "verbs": list(resource.verbs),
        **_build_alias_fields(resource),
    }
    if "delete" in resource.verbs:
        entry["storageVersionHash"] = storage_version_hash(resource)
    entries = [entry]
    for subresource in resource.subresources.values():
        subresource_entry: Object = {"name": f"{resource.plural}/{subresource.name}", "singularName": ""}
        subresource_entry["namespaced"] = resource.namespaced
        if (subresource.group, subresource.version) != (resource.group, resource.version):
            subresource_entry |= {"group": subresource.group, "version": subresource.version}
        entries.append({**subresource_entry, "kind": subresource.kind, "verbs": list(subresource.verbs)})
    return entries


STORED_AS: Final = {
    ("events.k8s.io", "events"): ("", "v1"),
    ("autoscaling", "horizontalpodautoscalers"): ("autoscaling", "v2"),
}
"""The storage group and version of each resource that is served under another group or version too."""


def storage_version_hash(resource: Resource) -> str:
    """A hash of the stored group, version and kind. Clients compare it to detect that a migration is due."""
    group, version = STORED_AS.get((resource.group, resource.plural), (resource.group, resource.version))
    if any((api.group, api.kind) == (group, resource.kind) for api in PRERELEASE_APIS):
        version = "v1"
    digest = hashlib.sha256(f"{group}/{version}/{resource.kind}".encode()).digest()
    return base64.b64encode(digest[:8]).decode()


def _build_alias_fields(resource: Resource) -> dict[str, Any]:
    names = {"shortNames": list(resource.short_names), "categories": list(resource.categories)}
    return {key: value for key, value in names.items() if value}


def _build_aggregated_group(
    group: str, versions: list[str], resources: Mapping[tuple[str, str], list[Resource]]
) -> Object:
    entries = [
        {
            "version": version,
            "resources": [_build_aggregated_resource(resource) for resource in resources[group, version]],
            "freshness": "Current",
        }
        for version in versions
    ]
    metadata = {"name": group} if group else {}
    return {"metadata": {**metadata, "creationTimestamp": None}, "versions": entries}


def _build_aggregated_resource(resource: Resource) -> Object:
    entry: Object = {
        "resource": resource.plural,
        "responseKind": _build_group_version_kind(resource.group, resource.version, resource.kind),
        "scope": "Namespaced" if resource.namespaced else "Cluster",
        "singularResource": resource.singular,
        "verbs": list(resource.verbs),
        **_build_alias_fields(resource),
    }
    subresources = [
        {
            "subresource": subresource.name,
            "responseKind": _build_group_version_kind(subresource.group, subresource.version, subresource.kind),
            "verbs": list(subresource.verbs),
        }
        for subresource in resource.subresources.values()
    ]
    return {**entry, "subresources": subresources} if subresources else entry


def _build_group_version_kind(group: str, version: str, kind: str) -> Object:
    return {"group": group, "version": version, "kind": kind}
