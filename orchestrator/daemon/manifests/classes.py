"""Creates the classes that manifests for kind and k3d name. An existing class of the same name is never changed."""

from collections.abc import Sequence

from orchestrator.api.ingress import BORROWED_CLASSES, CONTROLLER, get_class_name
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import BUILT_IN_LABEL
from orchestrator.apimachinery.status_error import StatusError
from orchestrator.client.client import Client
from orchestrator.client.kinds import INGRESSCLASSES, INGRESSES, STORAGECLASSES, Kind
from orchestrator.controllers.volumes.local_path import LOCAL_PATH_CLASS, LOCAL_PATH_FIELDS


async def create_local_path_class(client: Client) -> None:
    if await _find_class(client, STORAGECLASSES, LOCAL_PATH_CLASS) is None:
        await _create_class(client, STORAGECLASSES, LOCAL_PATH_CLASS, LOCAL_PATH_FIELDS)


async def sync_ingress_classes(client: Client, names: Sequence[str]) -> list[str]:
    """Create the IngressClasses ``names``, and delete those that were created for an earlier setting.

    Returns the names that belong to another controller.
    """
    taken = []
    for name in BORROWED_CLASSES:
        current = await _find_class(client, INGRESSCLASSES, name)
        if current is None:
            if name in names:
                await _create_class(client, INGRESSCLASSES, name, {"spec": {"controller": CONTROLLER}})
        elif current["spec"].get("controller") != CONTROLLER:
            taken += [name] * (name in names)
        elif name not in names and BUILT_IN_LABEL in (current["metadata"].get("labels") or ()):
            await client.delete(INGRESSCLASSES, name, uid=current["metadata"]["uid"])
            await _clear_addresses(client, name)
    return taken


async def _clear_addresses(client: Client, class_name: str) -> None:
    change = {"status": {"loadBalancer": {"ingress": None}}}
    for ingress in (await client.list(INGRESSES)).objects():
        if get_class_name(ingress) == class_name:
            metadata = ingress["metadata"]
            await client.patch(INGRESSES, metadata["name"], metadata["namespace"], change, subresource="status")


async def _find_class(client: Client, kind: Kind, name: str) -> Object | None:
    try:
        return await client.get(kind, name)
    except StatusError as error:
        if error.code != 404:
            raise
        return None


async def _create_class(client: Client, kind: Kind, name: str, fields: Object) -> None:
    try:
        await client.create(kind, {"metadata": {"name": name, "labels": {BUILT_IN_LABEL: "true"}}, **fields})
    except StatusError as error:
        if error.code not in (404, 409):  # 404: the API is switched off
            raise
