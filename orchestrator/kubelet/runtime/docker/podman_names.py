"""Makes a name mean one image on Podman.

``podman build -t shop:1`` stores ``localhost/shop:1``, but a pull or an archive of Docker stores
``docker.io/library/shop:1``. Podman resolves the short name to the first, or to a ``shop:1`` of any other registry.
"""

import json
import re
from collections.abc import Mapping
from datetime import datetime
from typing import TYPE_CHECKING, Any

from orchestrator.kubelet.runtime.docker.engine import open_request, request_json
from orchestrator.kubelet.runtime.docker.mirrors import HUB, add_default_tag, qualify_image_name

if TYPE_CHECKING:
    import aiodocker

LOCAL = "localhost/"
IMAGE_ID = re.compile(r"(sha256:)?[0-9a-f]{12,64}")
Image = Mapping[str, Any]


def list_spellings(image: str) -> list[str]:
    """The names under which Podman may store ``image``. The name of a build comes first."""
    if IMAGE_ID.fullmatch(image) or "@" in image:
        return [image]
    name = qualify_image_name(add_default_tag(image))
    if not (hub_name := qualify_image_name(name.removeprefix(LOCAL))).startswith(f"{HUB}/"):
        return [name]
    return [LOCAL + hub_name.removeprefix(f"{HUB}/").removeprefix("library/"), hub_name]


def choose_newest(images: list[Image], names: list[str]) -> Image:
    """The image that got its name last. ``images`` are those that have ``names``, in that order.

    A load gives its image both names, so an image that has lost one of them was replaced since. The time of creation
    decides only without that evidence, because an archive or a cached build can be older than the image it replaces.
    """
    fresh = [image for image in images if not set(names) <= set(image.get("NamesHistory") or ())]
    return max(fresh, key=lambda image: datetime.fromisoformat(image["Created"]), default=images[0])


async def find_image_id(docker: aiodocker.Docker, image: str) -> str:
    """The id of the image that ``image`` means; "" if there is none. Raises ``DockerError``."""
    names = list_spellings(image)
    images = [found for name in names if (found := await _inspect_image(docker, name))]
    return f"sha256:{choose_newest(images, names)['Id']}" if images else ""


async def add_other_spellings(docker: aiodocker.Docker, name: str) -> None:
    """Give the image that was just loaded as ``name`` its other name. Raises ``DockerError``."""
    if len(names := list_spellings(name)) > 1:
        for repository, _, tag in (other.rpartition(":") for other in names if other != name):
            params = {"repo": repository, "tag": tag}
            async with open_request(docker, f"libpod/images/{name}/tag", "POST", params=params) as response:
                await response.read()


async def was_built(docker: aiodocker.Docker, image_id: str) -> bool:
    """Whether Podman knows that the image was built here. Its log of events may not outlast a reboot."""
    image = await _inspect_image(docker, image_id) or {}
    if any(name.startswith(LOCAL) for name in image.get("NamesHistory") or ()):
        return True
    params = {"stream": "false", "filters": json.dumps({"type": ["image"], "event": ["build"]})}
    async with open_request(docker, "libpod/events", params=params) as response:
        return image_id.removeprefix("sha256:") in await response.text()


async def _inspect_image(docker: aiodocker.Docker, name: str) -> Image | None:
    import aiodocker

    try:
        return dict(await request_json(docker, f"libpod/images/{name}/json"))
    except aiodocker.DockerError as error:
        if error.status != 404:
            raise
        return None
