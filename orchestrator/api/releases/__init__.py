"""The rules that a release of Kubernetes after the default release has changed, without a feature gate of the default.

``api.groups`` describes the default release. The module ``v1_N`` has a function ``revise_rules``, which turns the rules
of a kind into those of Kubernetes 1.N. When that version becomes the default, its changes move into ``api.groups``.
"""


def reports_revision_in_status(minor: int) -> bool:
    """Whether the Status for a deletion, an eviction or a binding has the ``resourceVersion`` of the write."""
    return minor >= 38


def sends_status_for_unknown_paths(minor: int) -> bool:
    """Whether the 404 for a path that has no handler is a Status instead of plain text."""
    return minor >= 38
