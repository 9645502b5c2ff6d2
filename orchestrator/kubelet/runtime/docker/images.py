"""Finds and pulls images with the Docker engine, and creates the image of sandboxes."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from typing import TYPE_CHECKING, Any

from orchestrator.client.nodes.images import NodeImage
from orchestrator.kubelet.runtime.docker.engine import translate_engine_errors
from orchestrator.kubelet.runtime.docker.mirrors import Mirrors, mirror_names, qualify_image_name
from orchestrator.kubelet.runtime.docker.pause import PAUSE_IMAGE, build_pause_archive
from orchestrator.kubelet.runtime.errors import ImageFailure, RuntimeFailure, never_pull_error
from orchestrator.kubelet.runtime.runtime import FindLogins, Login, Logins

NO_TAG = "<none>:<none>"
LOADED_PREFIX = "Loaded image"
"""How the engine names each image: "Loaded image: web:1", or "Loaded image ID: sha256:..." for one without a name."""

if TYPE_CHECKING:
    import aiodocker
    from aiodocker.containers import DockerContainer
    from aiodocker.types import JSONValue


async def ensure_image(
    docker: aiodocker.Docker, image: str, policy: str, logins: FindLogins | None, mirrors: Mirrors
) -> str:
    """Provide an image by its pull policy and return its id. Raises ``ImageFailure``.

    With the policy Always it is pulled. If that fails, an image that is already present is used.
    """
    local_id = await _local_image_id(docker, image)
    if local_id and policy != "Always":
        return local_id
    if policy == "Never":
        raise never_pull_error(image)
    errors: list[str] = []
    notes: tuple[str, ...] = ()
    for name in (*mirror_names(image, mirrors), qualify_image_name(image)):
        # A mirror gets only credentials of its own.
        credentials = Logins() if logins is None else await logins(name)
        notes = credentials.errors
        for login in credentials.credentials or (None,):
            try:
                await _pull_image(docker, name, login)
            except RuntimeFailure as failure:
                errors.append(failure.message)
            else:
                return await _tag_with_original_name(docker, name, image)
    if local_id:
        return local_id
    reasons = "; ".join(dict.fromkeys((*errors, *notes)))
    raise ImageFailure("ErrImagePull", f'failed to pull image "{image}": {reasons}')


async def _pull_image(docker: aiodocker.Docker, name: str, login: Login | None) -> None:
    auth: dict[str, JSONValue] | None = None
    if login is not None and login.identity_token:
        auth = {"identitytoken": login.identity_token, "serveraddress": name.partition("/")[0]}
    elif login is not None:
        auth = {"username": login.username, "password": login.password}
    with translate_engine_errors("ErrImagePull"):
        await docker.images.pull(name, auth=auth)


async def _tag_with_original_name(docker: aiodocker.Docker, name: str, image: str) -> str:
    """Tag an image pulled from a mirror with its original name, and return its id.

    An image requested by digest needs no tag, because its id identifies the same content.
    """
    if name != qualify_image_name(image) and "@" not in image:
        path, colon, tag = image.rpartition(":")
        has_tag = colon and "/" not in tag
        with translate_engine_errors("ErrImagePull"):
            await docker.images.tag(name, path if has_tag else image, tag=tag if has_tag else "latest")
    return await _local_image_id(docker, image if "@" not in image else name) or image


async def image_user(docker: aiodocker.Docker, image: str) -> str:
    """The user that the image names for its programs; empty for root."""
    with translate_engine_errors("CreateContainerError"):
        return str((await docker.images.inspect(image))["Config"].get("User") or "")


async def _local_image_id(docker: aiodocker.Docker, image: str) -> str:
    """The id of an image that is present; "" if it is not."""
    import aiodocker

    with translate_engine_errors("ErrImagePull"):
        try:
            return str((await docker.images.inspect(image))["Id"])
        except aiodocker.DockerError as error:
            if error.status == 400:
                raise ImageFailure("InvalidImageName", f"{image}: {error.message}") from error
            if error.status != 404:
                raise
            return ""


async def list_images(docker: aiodocker.Docker) -> list[NodeImage]:
    """The images that have a name."""
    with translate_engine_errors("ListFailed"):
        entries = await docker.images.list()
    images = [NodeImage(entry["Id"], image_names(entry), int(entry.get("Size") or 0)) for entry in entries]
    return sorted((image for image in images if image.names), key=lambda image: image.names)


def image_names(entry: Mapping[str, Any]) -> list[str]:
    """The tagged names of an image, or its digests if it has no tag."""
    tags = [name for name in entry.get("RepoTags") or () if name != NO_TAG]
    return sorted(tags or (name for name in entry.get("RepoDigests") or () if not name.startswith("<none>")))


async def load_images(docker: aiodocker.Docker, archive: AsyncIterator[bytes]) -> list[str]:
    """Store the images of an archive and return their names. Raises ``RuntimeFailure`` if it is no such archive."""
    with translate_engine_errors("LoadFailed"):
        messages = [
            str(progress.get("stream") or "") async for progress in docker.images.import_image(archive, stream=True)
        ]
    lines = [line for text in messages for line in text.splitlines()]
    return [line.partition(": ")[2] for line in lines if line.startswith(LOADED_PREFIX)]


async def remove_image(docker: aiodocker.Docker, name: str) -> None:
    with translate_engine_errors("RemoveFailed"):
        await docker.images.delete(name)


async def create_pause_container(
    docker: aiodocker.Docker, spec: dict[str, Any], name: str | None = None
) -> DockerContainer:
    """Create a container with the image of sandboxes. The image is made again if it was removed, as by a prune."""
    import aiodocker

    try:
        return await docker.containers.create(spec, name=name)
    except aiodocker.DockerError as error:
        if error.status != 404:
            raise
    await ensure_pause_image(docker)
    return await docker.containers.create(spec, name=name)


async def ensure_pause_image(docker: aiodocker.Docker) -> None:
    """Create the image of sandboxes if it is missing. Raises ``RuntimeFailure``."""
    import aiodocker

    with translate_engine_errors("EngineFailed"):
        try:
            await docker.images.inspect(PAUSE_IMAGE)
        except aiodocker.DockerError as error:
            if error.status != 404:
                raise
            version = await docker.version()
            # Podman ignores the parameter "tag".
            params = {"fromSrc": "-", "repo": PAUSE_IMAGE, "changes": 'ENTRYPOINT ["/pause"]'}
            headers = {"Content-Type": "application/x-tar"}
            body = build_pause_archive(version["Arch"])
            query = docker._query("images/create", "POST", params=params, data=body, headers=headers)
            async with query as response:
                await response.read()
