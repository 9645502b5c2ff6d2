"""Parses the URL paths of resources."""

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
    has_namespace: bool = False
    """Whether the path is below ``namespaces/NAME/``, even with an empty name."""
    is_malformed: bool = False
    """Whether the path has segments that no resource of this server has. ``target`` then only serves to authorize."""


def parse_resource_path(path: str) -> ResourcePath | None:
    """Parse a percent-decoded path as Kubernetes' ``RequestInfo`` does; None if it is not the path of a resource."""
    parts = path.strip("/").split("/")
    if parts[0] == "api" and len(parts) > 2:
        group, version, rest = "", parts[1], parts[2:]
    elif parts[0] == "apis" and len(parts) > 3 and parts[1]:
        group, version, rest = parts[1], parts[2], parts[3:]
    else:
        return None
    watch = rest[0] == "watch"
    return _parse_resource_segments(group, version, rest[1:] if watch else rest, path, watch)


def _parse_resource_segments(group: str, version: str, parts: list[str], path: str, watch: bool) -> ResourcePath | None:
    if not parts:
        return None
    namespace, rest = "", ""
    has_namespace = parts[0] == "namespaces" and len(parts) > 2 and parts[2] not in NAMESPACE_SUBRESOURCES
    if has_namespace:
        namespace, parts = parts[1], parts[2:]
    resource, name, subresource = [*parts, "", ""][:3]
    if subresource == "proxy":
        rest = "".join(f"/{part}" for part in parts[3:] if part) + ("/" if path.endswith("/") else "")
        del parts[3:]
    is_malformed = len(parts) > 3 or "" in parts or path.startswith("//")
    target = Target(group, version, resource, namespace, name, subresource)
    return ResourcePath(target, rest, watch, has_namespace, is_malformed)
