"""Checks the name of an image by the grammar that registries and container engines share. Pure."""

import re

from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.kubelet.runtime.errors import ImageFailure

MAX_CACHED_NAMES = 1024
"""The most valid image names that are cached."""
_LABEL = r"[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?"
_REGISTRY = rf"(?:{_LABEL}(?:(?:\.{_LABEL})+(?::[0-9]+)?|:[0-9]+)|\[[0-9a-fA-F:]+\](?::[0-9]+)?)"
_FOLDER = r"[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*"
_NAME = rf"(?:{_REGISTRY}/)?{_FOLDER}(?:/{_FOLDER})*(?::\w[\w.-]{{0,127}})?(?:@[a-z0-9+._-]+:[0-9a-fA-F]{{32,}})?"
MAX_LENGTH = 1024
"""The maximum length of an image name. It is far above that of any valid name, and bounds the regex's run time."""


@bounded_cache(MAX_CACHED_NAMES)
def validate_image_name(image: str) -> None:
    """Check the syntax of an image name. Raises ``ImageFailure``."""
    if len(image) > MAX_LENGTH or not re.fullmatch(_NAME, image, re.ASCII):
        reason = f'couldn\'t parse image name "{image}": invalid reference format'
        raise ImageFailure("InvalidImageName", f'Failed to apply default image tag "{image}": {reason}')
