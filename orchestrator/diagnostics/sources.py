"""The ConfigMaps and Secrets that a pod needs, compared with those that exist."""

from collections.abc import Iterable, Iterator, Sequence

import msgspec

from orchestrator.api.reason import Reason
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    CONFIGMAPS,
    SECRETS,
    Kind,
)
from orchestrator.diagnostics.search import (
    Search,
    get_object,
    is_missing,
)

SOURCE_KINDS = {"configMap": CONFIGMAPS, "secret": SECRETS}


class SourceReference(msgspec.Struct, frozen=True):
    """A reference in the ``field`` of a pod to a ConfigMap or a Secret, which must have the ``keys``."""

    field: str
    kind: Kind
    name: str
    keys: Sequence[str] = ()

    @property
    def is_provided(self) -> bool:
        """Whether the cluster has added the reference. It provides the ConfigMap, or has no certificate to provide."""
        return self.field.startswith("spec.volumes[kube-api-access-")


def iter_environment_sources(container: Object, *, optional: bool = False) -> Iterator[SourceReference]:
    """The required references, or the ``optional`` ones."""
    for prefix, kind in SOURCE_KINDS.items():
        for entry in container.get("envFrom") or ():
            if (source := entry.get(f"{prefix}Ref")) and bool(source.get("optional")) == optional:
                yield SourceReference(f"envFrom.{prefix}Ref", kind, source.get("name", ""))
        for entry in container.get("env") or ():
            source = (entry.get("valueFrom") or {}).get(f"{prefix}KeyRef")
            if source and bool(source.get("optional")) == optional:
                field = f"env[{entry['name']}].valueFrom.{prefix}KeyRef"
                yield SourceReference(field, kind, source.get("name", ""), [source["key"]])


def iter_volume_sources(pod: Object, *, optional: bool = False) -> Iterator[SourceReference]:
    """The required references, or the ``optional`` ones. A node ignores the volumes that no container mounts."""
    groups = (pod["spec"].get(group) or () for group in ("initContainers", "containers", "ephemeralContainers"))
    mounted = {
        mount["name"] for group in groups for container in group for mount in container.get("volumeMounts") or ()
    }
    for volume in pod["spec"].get("volumes") or ():
        if volume["name"] not in mounted:
            continue
        for entry in (volume, *((volume.get("projected") or {}).get("sources") or ())):
            for prefix, kind in SOURCE_KINDS.items():
                if (source := entry.get(prefix)) and bool(source.get("optional")) == optional:
                    name, keys = source.get("secretName") or source.get("name", ""), source.get("items") or ()
                    yield SourceReference(f"spec.volumes[{volume['name']}]", kind, name, [item["key"] for item in keys])


def explain_missing_source(references: Iterable[SourceReference], namespace: str) -> Search[Reason | None]:
    """The reason for the first reference that leads nowhere now; None if all lead somewhere or cannot be read."""
    for reference in references:
        if reference.is_provided:
            continue
        kind, name = reference.kind, reference.name
        if not name:
            return Reason(f"the reference to a {kind.kind} has no name", reference.field, remedy="Add the name.")
        title, source = f"{kind.kind.lower()}/{name}", (yield from get_object(kind, name, namespace))
        if source is None:
            if (yield from is_missing(kind, name, namespace)):
                remedy = f"Create {title} in {namespace}, or correct the reference."
                return Reason(f'{kind.kind.lower()} "{name}" not found', reference.field, "", remedy, title)
            continue
        for key in reference.keys:
            if key not in (source.get("data") or {}) and key not in (source.get("binaryData") or {}):
                remedy = f"Add the key to {title}, or correct the reference."
                return Reason(f"couldn't find key {key} in {kind.kind} {namespace}/{name}", reference.field, "", remedy)
    return None
