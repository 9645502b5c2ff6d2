"""Pods made from a pod template. Pure."""

from typing import Any

from orchestrator.apimachinery.encoded import Object, encode_part


def pod_from_template(
    template: Object, namespace: str, owner: Object, *, name: str = "", generate_name: str = ""
) -> Object:
    """A pod from ``template``, with the owner reference ``owner``."""
    template_metadata: dict[str, Any] = template.get("metadata") or {}
    metadata: Object = {"name": name} if name else {"generateName": generate_name}
    metadata["namespace"] = namespace
    for key in ("labels", "annotations", "finalizers"):
        if template_metadata.get(key):
            metadata[key] = template_metadata[key]
    metadata["ownerReferences"] = [owner]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": template.get("spec") or {}}


def encode_replica(template: Object, namespace: str, owner: Object, generate_name: str) -> bytes:
    """The encoded body of a create. Replicas with generated names share it."""
    return encode_part(pod_from_template(template, namespace, owner, generate_name=generate_name))
