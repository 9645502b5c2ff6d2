"""Store keys of objects: ``<group or "core">/<plural>/<namespace>/<name>``.

Resources of two groups can share their stored objects, such as events in ``events.k8s.io`` and in the core group. Only
this module maps them to the same keys.
"""

from functools import lru_cache

CORE = "core"
MAX_PREFIXES = 1024
"""The most key prefixes that are cached. A cluster has fewer resources than this."""

SHARED_STORAGE = {("events.k8s.io", "events"): (CORE, "events")}
"""Resources that are stored as another resource."""


@lru_cache(MAX_PREFIXES)
def resource_prefix(group: str, plural: str) -> str:
    """The key prefix of a resource's objects, with a slash at the end."""
    folder, name = SHARED_STORAGE.get((group, plural), (group or CORE, plural))
    return f"{folder}/{name}/"


def list_prefix(group: str, plural: str, namespace: str) -> str:
    """The key prefix for a list or watch of one namespace, or of all if ``namespace`` is ""."""
    prefix = resource_prefix(group, plural)
    return f"{prefix}{namespace}/" if namespace else prefix


def object_key(group: str, plural: str, namespace: str, name: str) -> str:
    """The key of an object; ``namespace`` is "" for a cluster-scoped one."""
    prefix = resource_prefix(group, plural)
    return f"{prefix}{namespace}/{name}" if namespace else prefix + name


def split_key(key: str) -> tuple[str, str, str, str]:
    """Split a key into group ("" for core), plural, namespace and name."""
    folder, plural, *rest = key.split("/")
    namespace, name = rest if len(rest) == 2 else ("", rest[0])
    return ("" if folder == CORE else folder), plural, namespace, name
