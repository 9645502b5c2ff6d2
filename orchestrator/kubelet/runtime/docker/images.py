"""Finds and pulls images with the Docker engine, and creates the image of sandboxes."""

import asyncio
import base64
import json
import re
from collections.abc import AsyncIterator, Mapping
from typing import TYPE_CHECKING, Any

from orchestrator.client.nodes.images import NodeImage
from orchestrator.kubelet.runtime.docker import podman_names
from orchestrator.kubelet.runtime.docker.engine import detect_podman, open_request, translate_engine_errors
from orchestrator.kubelet.runtime.docker.mirrors import Mirrors, add_default_tag, qualify_image_name
from orchestrator.kubelet.runtime.docker.network.sandbox_program import SANDBOX_IMAGE, build_prologue
from orchestrator.kubelet.runtime.docker.pause import PAUSE_IMAGE, build_pause_archive
from orchestrator.kubelet.runtime.docker.specification import convert_mounts_with_commas
from orchestrator.kubelet.runtime.errors import ImageFailure, ImageInUse, RuntimeFailure
from orchestrator.kubelet.runtime.pulling import apply_pull_policy, get_repository
from orchestrator.kubelet.runtime.runtime import FindLogins, Login

PULL_SILENCE_SECONDS = 300.0
"""A pull without progress for this long is given up, as in containerd."""
LOOPBACK_REGISTRY = re.compile(r"(localhost|127(\.\d+){3})(:\d+)?/")
NO_TAG = "<none>:<none>"
CONTAINERD_STORE = "io.containerd.snapshotter.v1"
LOADED_PREFIX = "Loaded image"
"""How the engine names each image: "Loaded image: web:1", or "Loaded image ID: sha256:..." for one without a name."""

if TYPE_CHECKING:
    import aiodocker
    from aiodocker.containers import DockerContainer
    from aiodocker.types import JSONValue


async def ensure_image(
    docker: aiodocker.Docker,
    image: str,
    policy: str,
    logins: FindLogins | None,
    mirrors: Mirrors,
    *,
    is_podman: bool = False,
) -> str:
    """Provide an image by its pull policy and return its id. Raises ``ImageFailure``."""
    return await apply_pull_policy(
        (PodmanPuller if is_podman else DockerPuller)(docker, image), image, policy, logins, mirrors
    )


class DockerPuller:
    """Finds and pulls ``image`` with the engine."""

    def __init__(self, docker: aiodocker.Docker, image: str) -> None:
        self._docker = docker
        self._image = image

    async def find_image_id(self, names: tuple[str, ...]) -> str:
        # An image from a mirror gets its original name as a tag, which is impossible for a digest.
        for name in (self._image, *(names[:-1] if "@" in self._image else ())):
            if image_id := await _local_image_id(self._docker, name):
                return image_id
        return ""

    async def pull_image(self, name: str, login: Login | None) -> str:
        await _pull_image(self._docker, name, login)
        return await _tag_with_original_name(self._docker, name, self._image)

    async def load_archive(self, archive: AsyncIterator[bytes]) -> None:
        await load_images(self._docker, archive)

    async def list_pulled_names(self, image_id: str) -> list[str] | None:
        with translate_engine_errors("ErrImagePull"):
            return read_pulled_names(await self._docker.images.inspect(image_id), await self._docker.system.info())


class PodmanPuller(DockerPuller):
    async def find_image_id(self, names: tuple[str, ...]) -> str:
        if "@" in self._image:
            return await super().find_image_id(names)
        with translate_engine_errors("ErrImagePull"):
            return await podman_names.find_image_id(self._docker, self._image)

    async def list_pulled_names(self, image_id: str) -> list[str] | None:
        with translate_engine_errors("ErrImagePull"):
            return [] if await podman_names.was_built(self._docker, image_id) else None


def read_pulled_names(inspected: Mapping[str, Any], engine_info: Mapping[str, Any]) -> list[str] | None:
    """The names under which the engine knows that an image is in a registry; None if it cannot know.

    Podman and Docker's containerd image store give a digest to every image, even to an image that was built locally.
    """
    if "BuildahVersion" in engine_info or uses_containerd_store(engine_info):
        return None
    return list(inspected.get("RepoDigests") or ())


def uses_containerd_store(engine_info: Mapping[str, Any]) -> bool:
    return dict(engine_info.get("DriverStatus") or ()).get("driver-type") == CONTAINERD_STORE


def identify_image_store(engine_info: Mapping[str, Any]) -> str:
    """Podman invents another ID for each response, so its store is identified by its place."""
    if "BuildahVersion" in engine_info:
        return f"podman {engine_info['Name']}:{engine_info['DockerRootDir']}"
    return f"docker {engine_info['ID']}"


def find_repo_digest(inspected: Mapping[str, Any], image: str) -> str:
    """The image's name with its digest, preferably in the repository of ``image``; "" if the image has no digest."""
    digests = [qualify_image_name(name) for name in inspected.get("RepoDigests") or ()]
    return min(digests, key=lambda name: get_repository(name) != get_repository(image), default="")


async def _pull_image(docker: aiodocker.Docker, name: str, login: Login | None) -> None:
    auth: dict[str, JSONValue] | None = None
    if login is not None and login.identity_token:
        auth = {"identitytoken": login.identity_token, "serveraddress": name.partition("/")[0]}
    elif login is not None:
        auth = {"username": login.username, "password": login.password}
    with translate_engine_errors("ErrImagePull"):
        try:
            async with asyncio.timeout(PULL_SILENCE_SECONDS) as deadline:
                progress: AsyncIterator[object]
                if LOOPBACK_REGISTRY.match(name) and await detect_podman(docker):
                    progress = _pull_without_tls(docker, name, auth)
                else:
                    progress = docker.images.pull(name, auth=auth, stream=True)
                async for _ in progress:
                    deadline.reschedule(asyncio.get_running_loop().time() + PULL_SILENCE_SECONDS)
        except TimeoutError as failure:
            raise RuntimeFailure("ErrImagePull", f"no progress for {PULL_SILENCE_SECONDS:g} s") from failure


async def _pull_without_tls(docker: aiodocker.Docker, name: str, auth: Mapping[str, Any] | None) -> AsyncIterator[None]:
    """Let Podman pull from a registry on this machine, from which Docker and containerd demand no TLS either."""
    headers = {"X-Registry-Auth": base64.urlsafe_b64encode(json.dumps(auth).encode()).decode()} if auth else {}
    params = {"reference": name, "tlsVerify": "false"}
    async with open_request(
        docker, "libpod/images/pull", "POST", params=params, headers=headers, timeout=None
    ) as reply:
        async for line in reply.content:
            if error := json.loads(line).get("error"):
                raise RuntimeFailure("ErrImagePull", error)
            yield


async def _tag_with_original_name(docker: aiodocker.Docker, name: str, image: str) -> str:
    """Tag an image pulled from a mirror with its original name, and return its id.

    An image requested by digest needs no tag, because its id identifies the same content.
    """
    if name != qualify_image_name(image) and "@" not in image:
        repository, _, tag = qualify_image_name(add_default_tag(image)).rpartition(":")
        with translate_engine_errors("ErrImagePull"):
            await docker.images.tag(name, repository, tag=tag)
    if image_id := await _local_image_id(docker, name):
        return image_id
    raise RuntimeFailure("ErrImagePull", "the Docker engine ended the pull without storing the image")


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
    """All images. With the containerd image store, an image that has lost its tag has no name at all."""
    with translate_engine_errors("ListFailed"):
        entries = await docker.images.list()
    images = [NodeImage(entry["Id"], image_names(entry), int(entry.get("Size") or 0)) for entry in entries]
    return sorted(images, key=lambda image: image.names)


def image_names(entry: Mapping[str, Any]) -> list[str]:
    """The tagged names of an image, or its digests if it has no tag. A name is listed in only one of its spellings."""
    tags = [name for name in entry.get("RepoTags") or () if name != NO_TAG]
    twins = {names[0] for names in map(podman_names.list_spellings, tags) if len(names) > 1 and names[1] in tags}
    tags = [name for name in tags if name not in twins]
    return sorted(
        tags or (name for name in entry.get("RepoDigests") or () if not name.startswith(("<none>", "moby-dangling@")))
    )


async def load_images(docker: aiodocker.Docker, archive: AsyncIterator[bytes]) -> list[str]:
    """Store the images of an archive and return their names. Raises ``RuntimeFailure`` if it is no such archive."""
    with translate_engine_errors("LoadFailed"):
        messages = [
            str(progress.get("stream") or "") async for progress in docker.images.import_image(archive, stream=True)
        ]
    lines = [line for text in messages for line in text.splitlines()]
    # The containerd image store reports this failure as progress, after it has called the image loaded.
    if error := next((line for line in lines if line.startswith("Error unpacking image")), ""):
        raise RuntimeFailure("LoadFailed", error)
    lists = [line.partition(": ")[2] for line in lines if line.startswith(LOADED_PREFIX)]
    names = [name for text in lists for name in text.split(",")]  # Podman names all images in one line.
    if not names or not all([await _local_image_id(docker, name) for name in names]):
        raise RuntimeFailure("LoadFailed", "the engine ended the load without storing every image")
    with translate_engine_errors("LoadFailed"):
        for name in names if await detect_podman(docker) else ():
            await podman_names.add_other_spellings(docker, name)
    return names


async def remove_image(docker: aiodocker.Docker, name: str, *, all_spellings: bool = False) -> None:
    """With ``all_spellings``, no older image of Podman takes over the name."""
    spellings = podman_names.list_spellings(name) if all_spellings else ()
    for spelling in [each for each in spellings if await _local_image_id(docker, each)] or [name]:
        await _remove_name(docker, spelling)


async def _remove_name(docker: aiodocker.Docker, name: str) -> None:
    import aiodocker

    image_id = await _local_image_id(docker, name)
    with translate_engine_errors("RemoveFailed"):
        try:
            await docker.images.delete(name)
        except aiodocker.DockerError as error:
            if error.status == 409:
                raise ImageInUse(str(error.message)) from error
            raise
    if "@" not in name and await _local_image_id(docker, name) == image_id:  # A digest stays while a tag leads to it.
        raise RuntimeFailure("RemoveFailed", f"the engine still has {name} after its removal")


async def create_pause_container(
    docker: aiodocker.Docker, spec: dict[str, Any], name: str | None = None
) -> DockerContainer:
    """Create a container with the image of sandboxes. The image is made again if it was removed, as by a prune."""
    import aiodocker

    spec = spec | {"HostConfig": convert_mounts_with_commas(spec.get("HostConfig", {}))}
    try:
        return await docker.containers.create(spec, name=name)
    except aiodocker.DockerError as error:
        if error.status != 404:
            raise
    await ensure_pause_image(docker, spec["Image"])
    return await docker.containers.create(spec, name=name)


async def ensure_pause_image(docker: aiodocker.Docker, image: str = PAUSE_IMAGE) -> None:
    """Create the image of sandboxes if it is missing. Raises ``RuntimeFailure``."""
    import aiodocker

    with translate_engine_errors("EngineFailed"):
        try:
            await docker.images.inspect(image)
        except aiodocker.DockerError as error:
            if error.status != 404:
                raise
            version = await docker.version()
            # Podman ignores the parameter "tag".
            params = {"fromSrc": "-", "repo": image, "changes": 'ENTRYPOINT ["/pause"]'}
            headers = {"Content-Type": "application/x-tar"}
            body = build_pause_archive(
                version["Arch"], build_prologue(version["Arch"]) if image == SANDBOX_IMAGE else b""
            )
            query = open_request(docker, "images/create", "POST", params=params, data=body, headers=headers)
            async with query as response:
                progress = await response.text()
            if not await _local_image_id(docker, image):
                raise RuntimeFailure("EngineFailed", f"{image} was not stored: {progress.strip()}") from None
