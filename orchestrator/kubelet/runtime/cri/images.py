"""Finds and pulls images through the runtime."""

from __future__ import annotations

from orchestrator.client.nodes.images import NodeImage
from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.client import CallFailure, CriClient
from orchestrator.kubelet.runtime.docker.mirrors import HUB, Mirrors, mirror_names, qualify_image_name
from orchestrator.kubelet.runtime.errors import ImageFailure, never_pull_error
from orchestrator.kubelet.runtime.runtime import FindLogins, Login, Logins

PULL_ERROR = "ErrImagePull"


async def ensure_image(client: CriClient, image: str, policy: str, logins: FindLogins | None, mirrors: Mirrors) -> str:
    """Provide an image by its pull policy and return its id. Raises ``ImageFailure``.

    With the policy Always it is pulled. If that fails, an image that is already present is used. CRI cannot rename
    images, so one from a mirror keeps the name that it has there.
    """
    names = (*mirror_names(image, mirrors), qualify_image_name(image))
    local_id = ""
    for name in reversed(names):
        local_id = local_id or await _local_image_id(client, image, name)
    if local_id and policy != "Always":
        return local_id
    if policy == "Never":
        raise never_pull_error(image)
    errors: list[str] = []
    notes: tuple[str, ...] = ()
    for name in names:
        # A mirror gets only credentials of its own.
        credentials = Logins() if logins is None else await logins(name)
        notes = credentials.errors
        for login in credentials.credentials or (None,):
            try:
                return await _pull_image(client, name, login)
            except CallFailure as failure:
                errors.append(failure.message)
    if local_id:
        return local_id
    reasons = "; ".join(dict.fromkeys((*errors, *notes)))
    raise ImageFailure(PULL_ERROR, f'failed to pull image "{image}": {reasons}')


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
