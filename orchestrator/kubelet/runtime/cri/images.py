"""Finds and pulls images through the runtime."""

from collections.abc import AsyncIterator, Awaitable, Callable

from orchestrator.client.nodes.images import NodeImage
from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.client import CallFailure, CriClient
from orchestrator.kubelet.runtime.docker.mirrors import HUB, Mirrors
from orchestrator.kubelet.runtime.errors import ImageFailure
from orchestrator.kubelet.runtime.pulling import apply_pull_policy
from orchestrator.kubelet.runtime.runtime import FindLogins, Login

PULL_ERROR = "ErrImagePull"
LoadImages = Callable[[AsyncIterator[bytes]], Awaitable[list[str]]]


async def ensure_image(
    client: CriClient, image: str, policy: str, logins: FindLogins | None, mirrors: Mirrors, *, load_images: LoadImages
) -> str:
    """Provide an image by its pull policy and return its id. Raises ``ImageFailure``."""
    return await apply_pull_policy(CriPuller(client, image, load_images), image, policy, logins, mirrors)


class CriPuller:
    """Finds and pulls ``image`` through CRI. CRI cannot rename images, so an image from a mirror keeps that name."""

    def __init__(self, client: CriClient, image: str, load_images: LoadImages) -> None:
        self._load_images = load_images
        self._client = client
        self._image = image

    async def find_image_id(self, names: tuple[str, ...]) -> str:
        for name in reversed(names):
            if image_id := await _local_image_id(self._client, self._image, name):
                return image_id
        return ""

    async def pull_image(self, name: str, login: Login | None) -> str:
        reference = await _pull_image(self._client, name, login)
        # containerd responds with the image's id, but CRI-O may respond with its name and digest.
        return (await find_image(self._client, reference)).id or reference

    async def load_archive(self, archive: AsyncIterator[bytes]) -> None:
        await self._load_images(archive)

    async def list_pulled_names(self, image_id: str) -> list[str]:
        return list((await find_image(self._client, image_id)).repo_digests)


async def _pull_image(client: CriClient, name: str, login: Login | None) -> str:
    auth = None
    if login is not None and login.identity_token:
        auth = api.Auth(identity_token=login.identity_token, server_address=name.partition("/")[0])
    elif login is not None:
        auth = api.Auth(username=login.username, password=login.password)
    request = api.PullImage(image=api.Image(image=name), auth=auth)
    # The runtime itself gives up a pull that makes no progress.
    return (await client.call("PullImage", request, api.PullImageReply, reason=PULL_ERROR, seconds=None)).image_ref


async def _local_image_id(client: CriClient, image: str, name: str) -> str:
    """The id of an image that is present; "" if it is not."""
    try:
        return (await find_image(client, name)).id
    except CallFailure as failure:
        if "invalid reference format" in failure.message:
            raise ImageFailure("InvalidImageName", f"{image}: {failure.message}") from failure
        raise


async def image_user(client: CriClient, image: str) -> str:
    """The user that the image names for its programs; empty for root."""
    status = await find_image(client, image)
    return str(status.uid.value) if status.HasField("uid") else status.username


async def find_image(client: CriClient, image: str) -> api.FoundImage:
    """The image; an empty description if it is missing."""
    request = api.ImageRequest(image=api.Image(image=image))
    return (await client.call("ImageStatus", request, api.ImageStatus, reason=PULL_ERROR)).image


async def list_images(client: CriClient) -> list[NodeImage]:
    """The images with their tags, or else their digests, shortened as Docker shows them."""
    entries = (await client.call("ListImages", api.Empty(), api.FoundImages, reason="ListFailed")).images
    images = [
        NodeImage(entry.id, sorted(map(short_name, entry.repo_tags or entry.repo_digests)), entry.size)
        for entry in entries
    ]
    return sorted((image for image in images if image.names), key=lambda image: image.names)


def short_name(name: str) -> str:
    return name.removeprefix(f"{HUB}/").removeprefix("library/") if name.startswith(f"{HUB}/") else name
