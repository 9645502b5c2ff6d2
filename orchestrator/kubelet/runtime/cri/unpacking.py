"""Writes the files of an image to a directory, for image volumes. containerd applies the layers one after the other."""

from __future__ import annotations

import json
import platform
from pathlib import Path
from typing import Any

from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.client import CallFailure, Client
from orchestrator.kubelet.runtime.cri.containerd import ARCHITECTURES, PLACE, SERVICES
from orchestrator.kubelet.runtime.errors import RuntimeFailure

REASON = "FailedMount"


async def unpack(client: Client, image: str, folder: Path) -> None:
    """Write the files of an image to ``folder``.

    ``image`` is a CRI image id, which containerd also accepts as a name. Raises ``RuntimeFailure``.
    """
    try:
        found = await _call(client, "images.v1.Images/Get", api.ImageName(name=image), api.NamedImage)
    except CallFailure as failure:
        if failure.is_unknown_method:
            raise RuntimeFailure(REASON, "image volumes need containerd; CRI has no method for them") from failure
        raise
    manifest = await _document(client, found.image.target.digest)
    if "manifests" in manifest:
        manifest = await _document(client, chosen(manifest["manifests"], platform.machine()))
    place = api.ApplyLayer.Place(type="bind", source=str(folder), options=["rbind", "rw"])
    for layer in manifest["layers"]:
        diff = api.Descriptor(media_type=layer["mediaType"], digest=layer["digest"], size=layer["size"])
        await _call(client, "diff.v1.Diff/Apply", api.ApplyLayer(diff=diff, mounts=[place]), api.Empty)


def chosen(manifests: list[dict[str, Any]], machine: str) -> str:
    """The digest of the manifest for this kind of machine. Raises ``RuntimeFailure`` if there is none."""
    wanted = ("linux", ARCHITECTURES.get(machine, machine))
    for one in manifests:
        system = one.get("platform") or {}
        if (system.get("os"), system.get("architecture")) == wanted:
            return str(one["digest"])
    raise RuntimeFailure(REASON, f"the image has no files for {'/'.join(wanted)}")


async def _call(client: Client, method: str, request: Any, reply: Any) -> Any:
    # Large layers take longer than other requests.
    return await client.call_path(f"{SERVICES}.{method}", request, reply, reason=REASON, seconds=None, metadata=PLACE)


async def _document(client: Client, digest: str) -> dict[str, Any]:
    """A JSON document in containerd's store."""
    path, request = f"{SERVICES}.content.v1.Content/Read", api.ReadContent(digest=digest)
    pieces = [one.data async for one in client.stream(path, request, api.ContentPiece, reason=REASON, metadata=PLACE)]
    read: dict[str, Any] = json.loads(b"".join(pieces))
    return read
