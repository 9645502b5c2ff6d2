"""Finds and pulls images through the runtime."""

from __future__ import annotations

from orchestrator.client.node_images import Image
from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.client import CallFailure, Client
from orchestrator.kubelet.runtime.docker.mirrors import HUB, Mirrors, full_name, mirrored
from orchestrator.kubelet.runtime.errors import ImageFailure, never_pulled
from orchestrator.kubelet.runtime.runtime import FindLogins, Login, Logins

FAILED = "ErrImagePull"


async def ensure(client: Client, image: str, policy: str, logins: FindLogins | None, mirrors: Mirrors) -> str:
    """Provide an image by its pull policy and return its id. Raises ``ImageFailure``.

    With the policy Always it is pulled. If that fails, an image that is already present is used. CRI cannot rename
    images, so one from a mirror keeps the name that it has there.
    """
    names = (*mirrored(image, mirrors), full_name(image))
    held = ""
    for name in reversed(names):
        held = held or await _held(client, image, name)
    if held and policy != "Always":
        return held
    if policy == "Never":
        raise never_pulled(image)
    problems: list[str] = []
    notes: tuple[str, ...] = ()
    for name in names:
        # A mirror gets only credentials of its own.
        found = Logins() if logins is None else await logins(name)
        notes = found.problems
        for login in found.found or (None,):
            try:
                return await _pull(client, name, login)
            except CallFailure as failure:
                problems.append(failure.message)
    if held:
        return held
    reasons = "; ".join(dict.fromkeys((*problems, *notes)))
    raise ImageFailure(FAILED, f'failed to pull image "{image}": {reasons}')


async def _pull(client: Client, name: str, login: Login | None) -> str:
    auth = None
    if login is not None and login.identity_token:
        auth = api.Auth(identity_token=login.identity_token, server_address=name.partition("/")[0])
    elif login is not None:
        auth = api.Auth(username=login.username, password=login.password)
    request = api.PullImage(image=api.Image(image=name), auth=auth)
    # The runtime itself gives up a pull that makes no progress.
    return (await client.call("PullImage", request, api.PullImageReply, reason=FAILED, seconds=None)).image_ref


async def _held(client: Client, image: str, name: str) -> str:
    """The id of an image that is present; "" if it is not."""
    try:
        return (await find(client, name)).id
    except CallFailure as failure:
        if "invalid reference format" in failure.message:
            raise ImageFailure("InvalidImageName", f"{image}: {failure.message}") from failure
        raise


async def user_of(client: Client, image: str) -> str:
    """The user that the image names for its programs; empty for root."""
    found = await find(client, image)
    return str(found.uid.value) if found.HasField("uid") else found.username


async def find(client: Client, image: str) -> api.FoundImage:
    """The image; an empty description if it is missing."""
    request = api.ImageRequest(image=api.Image(image=image))
    return (await client.call("ImageStatus", request, api.ImageStatus, reason=FAILED)).image


async def listed(client: Client) -> list[Image]:
    """The images with their tags, or else their digests, shortened as Docker shows them."""
    found = (await client.call("ListImages", api.Empty(), api.FoundImages, reason="ListFailed")).images
    images = [Image(one.id, sorted(map(short_name, one.repo_tags or one.repo_digests)), one.size) for one in found]
    return sorted((image for image in images if image.names), key=lambda image: image.names)


def short_name(name: str) -> str:
    return name.removeprefix(f"{HUB}/").removeprefix("library/") if name.startswith(f"{HUB}/") else name
