"""What ``helm install`` would find in the cluster, and offer to a chart as ``.Capabilities.APIVersions``. Pure."""

from collections.abc import Iterable

from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.encoded import Object


def list_api_versions(installed: Iterable[Object]) -> list[str]:
    """Each API version, alone and with each of its kinds, of a new cluster that has the ``installed`` objects."""
    kinds = {
        (resource.api_version, kind)
        for resource in load_schema().served
        for kind in (resource.kind, *(subresource.kind for subresource in resource.subresources.values()))
    }
    for definition in (obj for obj in installed if obj["kind"] == "CustomResourceDefinition"):
        spec = definition.get("spec") or {}
        served = (version.get("name") for version in spec.get("versions") or () if version.get("served"))
        kinds |= {(f"{spec.get('group')}/{name}", (spec.get("names") or {}).get("kind", "")) for name in served}
    return sorted({entry for version, kind in kinds for entry in (version, f"{version}/{kind}")})
