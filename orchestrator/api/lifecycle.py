"""The versions of Kubernetes in which each API exists, read from ``generated/*/apis.json``."""

from functools import cache
from typing import NamedTuple

import msgspec

from orchestrator.api.generated import read_generated_file
from orchestrator.version import DEFAULT_MINOR


class PrereleaseApi(NamedTuple):
    """An alpha or beta version of a kind. Kubernetes serves it from 1.``first_minor`` to 1.``last_minor``."""

    group: str
    version: str
    kind: str
    first_minor: int
    last_minor: int


class ReleaseApis(msgspec.Struct, frozen=True):
    """The APIs of one release. Resources are named by paths such as ``apps/v1/deployments``."""

    groups: tuple[str, ...]
    """The API groups in the order of discovery."""
    group_versions: frozenset[str]
    """All versions of these groups, including those that have no resources any more."""
    introduced: dict[str, int]
    """The stable resources that not every emulated version has, each with the minor version that added it."""
    prerelease: tuple[PrereleaseApi, ...]
    """The versions whose fields and protobuf numbers ``v1`` has too, so that they can share its type."""
    missing: tuple[str, ...]
    """The optional resources that Podium lacks."""


@cache
def load_apis(minor: int = DEFAULT_MINOR) -> ReleaseApis:
    return msgspec.json.decode(read_generated_file("apis.json", minor), type=ReleaseApis)
