"""The names of an image at the mirrors of its registry. Pure."""

from collections.abc import Mapping, Sequence

HUB = "docker.io"
HUB_NAMES = (HUB, "index.docker.io", "registry-1.docker.io")

Mirrors = Mapping[str, Sequence[str]]
"""The hosts of mirrors, each perhaps with a path, by the host of the registry. ``*`` stands for all others."""


def qualify_image_name(image: str) -> str:
    """The name with its registry: ``nginx`` is ``docker.io/library/nginx``."""
    first, slash, rest = image.partition("/")
    if slash and first in HUB_NAMES:
        return f"{HUB}/{rest if '/' in rest else f'library/{rest}'}"
    if has_registry(image):
        return image
    return f"{HUB}/{image if slash else f'library/{image}'}"


def has_registry(image: str) -> bool:
    first, slash, _ = image.partition("/")
    return bool(slash) and ("." in first or ":" in first or first == "localhost")


def add_default_tag(image: str) -> str:
    return image if ":" in image.rpartition("/")[2] or "@" in image else f"{image}:latest"


def mirror_names(image: str, mirrors: Mirrors) -> list[str]:
    registry, _, path = qualify_image_name(image).partition("/")
    return [f"{mirror}/{path}" for mirror in mirrors.get(registry, mirrors.get("*", ()))]
