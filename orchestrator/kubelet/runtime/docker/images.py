"""Finds and pulls images with the Docker engine, and creates the image of sandboxes."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from typing import TYPE_CHECKING, Any

from orchestrator.client.node_images import Image
from orchestrator.kubelet.runtime.docker.engine import engine
from orchestrator.kubelet.runtime.docker.mirrors import Mirrors, full_name, mirrored
from orchestrator.kubelet.runtime.docker.pause import IMAGE, archive
from orchestrator.kubelet.runtime.errors import ImageFailure, RuntimeFailure, never_pulled
from orchestrator.kubelet.runtime.runtime import FindLogins, Login, Logins

NO_TAG = "<none>:<none>"
LOADED = "Loaded image"
"""How the engine names each image: "Loaded image: web:1", or "Loaded image ID: sha256:..." for one without a name."""

if TYPE_CHECKING:
    import aiodocker
    from aiodocker.containers import DockerContainer
    from aiodocker.types import JSONValue


async def ensure(docker: aiodocker.Docker, image: str, policy: str, logins: FindLogins | None, mirrors: Mirrors) -> str:
    """Provide an image by its pull policy and return its id. Raises ``ImageFailure``.

    With the policy Always it is pulled. If that fails, an image that is already present is used.
    """
    held = await _held(docker, image)
    if held and policy != "Always":
        return held
    if policy == "Never":
        raise never_pulled(image)
    problems: list[str] = []
    notes: tuple[str, ...] = ()
    for name in (*mirrored(image, mirrors), full_name(image)):
        # A mirror gets only credentials of its own.
        found = Logins() if logins is None else await logins(name)
        notes = found.problems
        for login in found.found or (None,):
            try:
                await _pull(docker, name, login)
            except RuntimeFailure as failure:
                problems.append(failure.message)
            else:
                return await _named(docker, name, image)
    if held:
        return held
    reasons = "; ".join(dict.fromkeys((*problems, *notes)))
    raise ImageFailure("ErrImagePull", f'failed to pull image "{image}": {reasons}')


async def _pull(docker: aiodocker.Docker, name: str, login: Login | None) -> None:
    auth: dict[str, JSONValue] | None = None
    if login is not None and login.identity_token:
        auth = {"identitytoken": login.identity_token, "serveraddress": name.partition("/")[0]}
    elif login is not None:
        auth = {"username": login.username, "password": login.password}
    with engine("ErrImagePull"):
        await docker.images.pull(name, auth=auth)


async def _named(docker: aiodocker.Docker, name: str, image: str) -> str:
    """Tag an image pulled from a mirror with its original name, and return its id.

    An image requested by digest needs no tag, because its id identifies the same content.
    """
    if name != full_name(image) and "@" not in image:
        path, colon, tag = image.rpartition(":")
        named = colon and "/" not in tag
        with engine("ErrImagePull"):
            await docker.images.tag(name, path if named else image, tag=tag if named else "latest")
    return await _held(docker, image if "@" not in image else name) or image


async def user_of(docker: aiodocker.Docker, image: str) -> str:
    """The user that the image names for its programs; empty for root."""
    with engine("CreateContainerError"):
        return str((await docker.images.inspect(image))["Config"].get("User") or "")


async def _held(docker: aiodocker.Docker, image: str) -> str:
    """The id of an image that is present; "" if it is not."""
    import aiodocker

    with engine("ErrImagePull"):
        try:
            return str((await docker.images.inspect(image))["Id"])
        except aiodocker.DockerError as refusal:
            if refusal.status == 400:
                raise ImageFailure("InvalidImageName", f"{image}: {refusal.message}") from refusal
            if refusal.status != 404:
                raise
            return ""


async def listed(docker: aiodocker.Docker) -> list[Image]:
    """The images that have a name."""
    with engine("ListFailed"):
        found = await docker.images.list()
    images = [Image(one["Id"], named(one), int(one.get("Size") or 0)) for one in found]
    return sorted((image for image in images if image.names), key=lambda image: image.names)


def named(shown: Mapping[str, Any]) -> list[str]:
    """The tagged names of an image, or its digests if it has no tag."""
    tags = [name for name in shown.get("RepoTags") or () if name != NO_TAG]
    return sorted(tags or (name for name in shown.get("RepoDigests") or () if not name.startswith("<none>")))


async def load(docker: aiodocker.Docker, archive: AsyncIterator[bytes]) -> list[str]:
    """Store the images of an archive and return their names. Raises ``RuntimeFailure`` if it is no such archive."""
    with engine("LoadFailed"):
        told = [str(one.get("stream") or "") async for one in docker.images.import_image(archive, stream=True)]
    lines = [line for text in told for line in text.splitlines()]
    return [line.partition(": ")[2] for line in lines if line.startswith(LOADED)]


async def remove(docker: aiodocker.Docker, name: str) -> None:
    with engine("RemoveFailed"):
        await docker.images.delete(name)


async def create_from_pause(docker: aiodocker.Docker, spec: dict[str, Any], name: str | None = None) -> DockerContainer:
    """Create a container with the image of sandboxes. The image is made again if it was removed, as by a prune."""
    import aiodocker

    try:
        return await docker.containers.create(spec, name=name)
    except aiodocker.DockerError as refusal:
        if refusal.status != 404:
            raise
    await ensure_pause(docker)
    return await docker.containers.create(spec, name=name)


async def ensure_pause(docker: aiodocker.Docker) -> None:
    """Create the image of sandboxes if it is missing. Raises ``RuntimeFailure``."""
    import aiodocker

    with engine("EngineFailed"):
        try:
            await docker.images.inspect(IMAGE)
        except aiodocker.DockerError as refusal:
            if refusal.status != 404:
                raise
            version = await docker.version()
            # Podman ignores the parameter "tag".
            params = {"fromSrc": "-", "repo": IMAGE, "changes": 'ENTRYPOINT ["/pause"]'}
            headers = {"Content-Type": "application/x-tar"}
            body = archive(version["Arch"])
            query = docker._query("images/create", "POST", params=params, data=body, headers=headers)
            async with query as response:
                await response.read()
