"""The version of Podium, and the releases of Kubernetes that it follows. ``make kubernetes`` changes the releases."""

__version__ = "0.9.0"
"""The version of both distributions. Between releases, it is the next version with the suffix ``.dev0``."""
OLDEST_PEER = "0.8.0"
"""The last release. The members and nodes of a cluster are upgraded one release at a time."""

DEFAULT_RELEASE = "1.37.2"
"""The release that is served by default. It also emulates the earlier versions."""
NEWEST_RELEASE = "1.38.0"

RELEASES = {int(release.split(".")[1]): release for release in (DEFAULT_RELEASE, NEWEST_RELEASE)}
"""The releases by their minor version. Each has a folder in ``api/generated``."""
DEFAULT_MINOR = min(RELEASES)
NEWEST_MINOR = max(RELEASES)
OLDEST_MINOR = DEFAULT_MINOR - 3
"""kube-apiserver emulates the three versions before its own."""


def format_git_version(minor: int) -> str:
    """The version that a component reports when it serves Kubernetes 1.``minor``."""
    return f"v{RELEASES[find_release_minor(minor)]}+podium"


def find_release_minor(minor: int) -> int:
    """The minor version of the release that serves or emulates Kubernetes 1.``minor``."""
    return max(minor, DEFAULT_MINOR)


KUBERNETES_VERSION = format_git_version(DEFAULT_MINOR)
