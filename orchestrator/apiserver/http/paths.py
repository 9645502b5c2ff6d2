"""Parses the URL paths of resources."""

from __future__ import annotations

import msgspec

from orchestrator.client.protocol import Target

NAMESPACE_SUBRESOURCES = frozenset(("status", "finalize"))


class ResourcePath(msgspec.Struct, frozen=True):
    """The parsed URL path of a resource.

    ``rest`` is the path after the ``proxy`` subresource, with its trailing slash; "" if nothing follows. ``watch`` says
    that the path has the deprecated ``/watch/`` prefix.
    """

    target: Target
    rest: str = ""
    watch: bool = False


def parse_resource_path(path: str) -> ResourcePath | None:
    """Parse a path; None if it is not the path of a resource."""
    parts = list(filter(None, path.split("/")))
    if not parts:
        return None
    if parts[0] == "api" and len(parts) > 2:
        group, version, rest = "", parts[1], parts[2:]
    elif parts[0] == "apis" and len(parts) > 3:
        group, version, rest = parts[1], parts[2], parts[3:]
    else:
        return None
    watch = rest[0] == "watch"
    return _parse_resource_segments(group, version, rest[1:] if watch else rest, path, watch)


def _parse_resource_segments(group: str, version: str, parts: list[str], path: str, watch: bool) -> ResourcePath | None:
    namespace = ""
    if not parts:
        return None
    if parts[0] == "namespaces" and len(parts) > 2 and not (len(parts) == 3 and parts[2] in NAMESPACE_SUBRESOURCES):
        namespace, parts = parts[1], parts[2:]
    resource, name, subresource = [*parts, "", ""][:3]
    rest = ""
    if subresource == "proxy":
        rest = "".join(f"/{part}" for part in parts[3:]) + ("/" if path.endswith("/") else "")
    elif len(parts) > 3:
        return ResourcePath(Target(group, version, "", namespace))
    return ResourcePath(Target(group, version, resource, namespace, name, subresource), rest, watch)
