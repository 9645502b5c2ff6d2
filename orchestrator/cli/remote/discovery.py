"""API discovery: resolves names, short names and kinds to resources. The result is cached on disk."""

import hashlib
import os
import time
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import ApiConnection, ApiError
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.private_files import create_private_directory, replace_file

Object = dict[str, Any]
CACHE_SECONDS = 600.0
"""Lifetime of the cache. A name missing from the cache refreshes it at once."""
ESTABLISH_SECONDS = 30.0
"""How long a command waits until the server serves the kind of a definition that the command has written."""
POLL_SECONDS = 0.1
DEFINITIONS_PATH = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
AGGREGATED_ACCEPT = (
    "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,"
    "application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList,application/json"
)


class Discovery:
    """The resources that a server serves, cached in ``folder`` with one file per server.

    ``now`` is the Unix time at the start of the command.
    """

    def __init__(self, connection: ApiConnection, folder: Path, now: float) -> None:
        self._connection = connection
        self._file = folder / (hashlib.sha256(connection.access.server.encode()).hexdigest()[:16] + ".json")
        self._now = now
        self._resources: Sequence[DiscoveredResource] | None = None
        self._fresh = False
        self._expected_kinds: dict[tuple[str, str], str] = {}
        """The names of the definitions that this command has written, by the apiVersion and kind that they declare."""

    def list_resources(self, *, fresh: bool = False) -> Sequence[DiscoveredResource]:
        """All served resources, the preferred version of each group first."""
        if self._resources is None and not fresh:
            self._resources = self._load_cache()
        if self._resources is None or (fresh and not self._fresh):
            self._resources = fetch_resources(self._connection)
            self._fresh = True
            self._save_cache(self._resources)
        return self._resources

    def find_resource(self, name: str) -> DiscoveredResource:
        """Find a resource by plural, singular, short name or kind, optionally with ``.group`` or ``.version.group``.

        Raises ``CommandError``.
        """
        resource = find_by_name(self.list_resources(), name) or find_by_name(self.list_resources(fresh=True), name)
        if resource is None:
            advice = "`podium api-resources` lists them"
            if name in ("cluster", "clusters"):  # As in `kind delete cluster`. An operator may define such a kind.
                advice = "`podium list` lists the clusters, and `podium reset [NAME]` deletes a stopped one"
            raise CommandError(f"the server has no resource type {name!r}; {advice}")
        return resource

    def record_write(self, obj: Object) -> None:
        """Record a stored object. If it is a CustomResourceDefinition, ``find_kind`` will wait for its kind."""
        if (obj.get("apiVersion"), obj.get("kind")) != ("apiextensions.k8s.io/v1", "CustomResourceDefinition"):
            return
        spec = obj["spec"]
        for version in spec["versions"]:
            if version.get("served"):
                api_version = f"{spec['group']}/{version['name']}"
                self._expected_kinds[api_version, spec["names"]["kind"]] = obj["metadata"]["name"]

    def _wait_for_kind(self, api_version: str, kind: str, definition_name: str) -> None:
        """Refresh the resources until they include the kind. Raises ``CommandError``."""
        deadline = time.monotonic() + ESTABLISH_SECONDS
        while True:
            self._fresh = False
            if find_by_kind(self.list_resources(fresh=True), api_version, kind):
                return
            status = self._connection.get(f"{DEFINITIONS_PATH}/{definition_name}").get("status") or {}
            for condition in status.get("conditions") or ():
                if (condition["type"], condition["status"]) == ("NamesAccepted", "False"):
                    raise CommandError(f"the definition {definition_name} is not accepted: {condition.get('message')}")
            if time.monotonic() >= deadline:
                raise CommandError(f"the definition {definition_name} is not served after {ESTABLISH_SECONDS:g} s")
            time.sleep(POLL_SECONDS)

    def find_kind(self, api_version: str, kind: str) -> DiscoveredResource:
        if definition_name := self._expected_kinds.pop((api_version, kind), ""):
            self._wait_for_kind(api_version, kind, definition_name)
        resource = find_by_kind(self.list_resources(), api_version, kind) or find_by_kind(
            self.list_resources(fresh=True), api_version, kind
        )
        if resource is None:
            raise CommandError(f"the server has no kind {kind!r} in {api_version!r}; {self._suggest_kind(kind)}")
        return resource

    def _suggest_kind(self, kind: str) -> str:
        """Advice for a kind that is misspelled, has another apiVersion, or is not installed."""
        from difflib import get_close_matches

        resources = {entry.kind.lower(): entry for entry in reversed(self.list_resources()) if entry.preferred}
        for name in get_close_matches(kind.strip().lower(), resources, n=1, cutoff=0.85):
            return f"did you mean {resources[name].kind} in {resources[name].api_version}?"
        return "is its definition installed?"

    def list_category(self, name: str) -> list[DiscoveredResource]:
        return [entry for entry in self.list_resources() if name in entry.categories and entry.preferred]

    def _load_cache(self) -> Sequence[DiscoveredResource] | None:
        try:
            if self._now - self._file.stat().st_mtime > CACHE_SECONDS:
                return None
            return msgspec.json.decode(self._file.read_bytes(), type=list[DiscoveredResource])
        except OSError, msgspec.MsgspecError:
            return None

    def _save_cache(self, resources: Sequence[DiscoveredResource]) -> None:
        """Write the cache. A failure is ignored; the next run requests discovery again."""
        draft = self._file.with_suffix(f".{os.getpid()}")
        try:
            create_private_directory(self._file.parent)
            with replace_file(self._file, draft=draft, sync=False) as file:
                file.write(msgspec.json.encode(resources))
        except OSError:
            return


def get_cache_directory() -> Path:
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "podium" / "discovery"


def find_by_name(resources: Iterable[DiscoveredResource], text: str) -> DiscoveredResource | None:
    """The first match; exact names take precedence over short names, short names over kinds."""
    name, _, qualifier = text.lower().partition(".")
    ranks: list[DiscoveredResource | None] = [None, None, None]
    for entry in resources:
        if not _matches_group(entry, qualifier):
            continue
        name_matches = (name in (entry.resource, entry.singular), name in entry.short_names, name == entry.kind.lower())
        for rank, matches in enumerate(name_matches):
            if matches and ranks[rank] is None:
                ranks[rank] = entry
    return next((entry for entry in ranks if entry is not None), None)


def _matches_group(entry: DiscoveredResource, qualifier: str) -> bool:
    """Whether the resource matches ``qualifier``, the text after the first dot: "", a group or its first labels, or a
    version and a group."""
    if not qualifier:
        return entry.preferred
    if qualifier == entry.group or entry.group.startswith(qualifier + "."):
        return entry.preferred
    return qualifier in (f"{entry.version}.{entry.group}", entry.version if not entry.group else None)


def find_by_kind(resources: Iterable[DiscoveredResource], api_version: str, kind: str) -> DiscoveredResource | None:
    return next((entry for entry in resources if entry.kind == kind and entry.api_version == api_version), None)


def fetch_resources(connection: ApiConnection) -> list[DiscoveredResource]:
    """Two requests if the server supports aggregated discovery, else one request per group version."""
    resources: list[DiscoveredResource] = []
    for root in ("/api", "/apis"):
        document = connection.get(root, accept=AGGREGATED_ACCEPT)
        if document.get("kind") == "APIGroupDiscoveryList":
            resources += parse_aggregated(document)
        else:
            resources += fetch_unaggregated(connection, root, document)
    return resources


def parse_aggregated(document: Object) -> list[DiscoveredResource]:
    resources = []
    for group in document.get("items") or ():
        name = (group.get("metadata") or {}).get("name", "")
        seen: set[str] = set()
        for version in group.get("versions") or ():
            for entry in version.get("resources") or ():
                resources.append(
                    _parse_aggregated_resource(name, version["version"], entry, entry["resource"] not in seen)
                )
                seen.add(entry["resource"])
    return resources


def _parse_aggregated_resource(group: str, version: str, entry: Object, preferred: bool) -> DiscoveredResource:
    kind = entry.get("responseKind") or {}
    return DiscoveredResource(
        group=group,
        version=version,
        resource=entry["resource"],
        singular=entry.get("singularResource", ""),
        kind=kind.get("kind", ""),
        namespaced=entry.get("scope") == "Namespaced",
        short_names=tuple(entry.get("shortNames") or ()),
        categories=tuple(entry.get("categories") or ()),
        verbs=tuple(entry.get("verbs") or ()),
        subresources=tuple(sub["subresource"] for sub in entry.get("subresources") or ()),
        preferred=preferred,
    )


def fetch_unaggregated(connection: ApiConnection, root: str, document: Object) -> list[DiscoveredResource]:
    """Unaggregated discovery. Omits group versions that fail, such as those of an unavailable aggregated API server."""
    resources: list[DiscoveredResource] = []
    for group, versions in list_group_versions(document):
        seen: set[str] = set()
        for version in versions:
            path = f"{root}/{group}/{version}" if group else f"{root}/{version}"
            try:
                listed = parse_resource_list(group, version, connection.get(path), seen)
            except ApiError:
                continue
            seen.update(entry.resource for entry in listed)
            resources += listed
    return resources


def list_group_versions(document: Object) -> list[tuple[str, list[str]]]:
    """Each group with its versions, the preferred version first."""
    if "versions" in document:
        return [("", list(document["versions"]))]
    result = []
    for group in document.get("groups") or ():
        preferred = (group.get("preferredVersion") or {}).get("version", "")
        versions = [entry["version"] for entry in group["versions"]]
        result.append((group["name"], sorted(versions, key=lambda version: version != preferred)))
    return result


def parse_resource_list(group: str, version: str, document: Object, seen: set[str]) -> list[DiscoveredResource]:
    """Parse an ``APIResourceList``. It lists subresources as separate entries such as ``pods/log``."""
    subresources: dict[str, list[str]] = {}
    for entry in document.get("resources") or ():
        name, _, sub = entry["name"].partition("/")
        if sub:
            subresources.setdefault(name, []).append(sub)
    return [
        DiscoveredResource(
            group=entry.get("group") or group,
            version=entry.get("version") or version,
            resource=entry["name"],
            singular=entry.get("singularName", ""),
            kind=entry.get("kind", ""),
            namespaced=bool(entry.get("namespaced")),
            short_names=tuple(entry.get("shortNames") or ()),
            categories=tuple(entry.get("categories") or ()),
            verbs=tuple(entry.get("verbs") or ()),
            subresources=tuple(subresources.get(entry["name"], ())),
            preferred=entry["name"] not in seen,
        )
        for entry in document.get("resources") or ()
        if "/" not in entry["name"]
    ]
