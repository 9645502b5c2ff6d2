"""Publishes the ConfigMap ``local-registry-hosting`` (KEP-1755), in which Tilt and Skaffold find a local registry."""

import json

from orchestrator.apimachinery.status_error import StatusError
from orchestrator.client.client import Client
from orchestrator.client.kinds import CONFIGMAPS

NAME, NAMESPACE = "local-registry-hosting", "kube-public"
FIELD_MANAGER = "podium-local-registry"


async def publish_local_registry(client: Client, host: str) -> None:
    """Publish ``host``. Without a host, delete the ConfigMap, unless somebody else has written to it."""
    if host:
        metadata = {"name": NAME, "namespace": NAMESPACE}
        data = {"localRegistryHosting.v1": f"host: {json.dumps(host)}\n"}
        config_map = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}
        await client.apply(CONFIGMAPS, config_map, manager=FIELD_MANAGER)
        return
    try:
        current = await client.get(CONFIGMAPS, NAME, NAMESPACE)
        if {entry.get("manager") for entry in current["metadata"].get("managedFields") or ()} == {FIELD_MANAGER}:
            await client.delete(CONFIGMAPS, NAME, NAMESPACE, uid=current["metadata"]["uid"])
    except StatusError as error:
        if error.code != 404:
            raise
