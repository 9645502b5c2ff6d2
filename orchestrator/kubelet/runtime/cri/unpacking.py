"""Writes the files of an image to a directory, for image volumes. containerd applies the layers one after the other."""

import json
import platform
from pathlib import Path
from typing import Any

from orchestrator.apimachinery.architectures import name_architecture
from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.client import CallFailure, CriClient
from orchestrator.kubelet.runtime.cri.containerd import NAMESPACE_METADATA, SERVICES_PREFIX
from orchestrator.kubelet.runtime.errors import RuntimeFailure

REASON = "FailedMount"


async def unpack_image(client: CriClient, image: str, folder: Path) -> None:
    """Write the files of an image to ``folder``.

    ``image`` is a CRI image id, which containerd also accepts as a name. Raises ``RuntimeFailure``.
    """
    try:
        reply = await _call_service(client, "images.v1.Images/Get", api.ImageName(name=image), api.NamedImage)
    except CallFailure as failure:
        if failure.is_unknown_method:
            raise RuntimeFailure(REASON, "image volumes need containerd; CRI has no method for them") from failure
        raise
    manifest = await _read_json_blob(client, reply.image.target.digest)
    if "manifests" in manifest:
        manifest = await _read_json_blob(client, choose_platform_manifest(manifest["manifests"], platform.machine()))
    mount = api.ApplyLayer.Place(type="bind", source=str(folder), options=["rbind", "rw"])
    for layer in manifest["layers"]:
        diff = api.Descriptor(media_type=layer["mediaType"], digest=layer["digest"], size=layer["size"])
        await _call_service(client, "diff.v1.Diff/Apply", api.ApplyLayer(diff=diff, mounts=[mount]), api.Empty)


def choose_platform_manifest(manifests: list[dict[str, Any]], machine: str) -> str:
    """The digest of the manifest for this kind of machine. Raises ``RuntimeFailure`` if there is none."""
    wanted = ("linux", name_architecture(machine))
    for manifest in manifests:
        system = manifest.get("platform") or {}
        if (system.get("os"), system.get("architecture")) == wanted:
            return str(manifest["digest"])
    raise RuntimeFailure(REASON, f"the image has no files for {'/'.join(wanted)}")


async def _call_service(client: CriClient, method: str, request: Any, reply: Any) -> Any:
    # Large layers take longer than other requests.
    return await client.call_path(
        f"{SERVICES_PREFIX}.{method}", request, reply, reason=REASON, seconds=None, metadata=NAMESPACE_METADATA
    )


async def _read_json_blob(client: CriClient, digest: str) -> dict[str, Any]:
    """A JSON document in containerd's store."""
    path, request = f"{SERVICES_PREFIX}.content.v1.Content/Read", api.ReadContent(digest=digest)
    chunks = [
        message.data
        async for message in client.stream(path, request, api.ContentPiece, reason=REASON, metadata=NAMESPACE_METADATA)
    ]
    document: dict[str, Any] = json.loads(b"".join(chunks))
    return document
