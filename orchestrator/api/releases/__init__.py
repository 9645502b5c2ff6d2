"""The rules that a release of Kubernetes after the default release has changed, without a feature gate of the default.

``api.groups`` describes the default release. The module ``v1_N`` has a function ``revise_rules``, which turns the rules
of a kind into those of Kubernetes 1.N. When that version becomes the default, its changes move into ``api.groups``.
"""


def reports_evicted_revision(minor: int) -> bool:
    """Whether the response to an eviction has the ``resourceVersion`` of the deleted pod."""
    return minor >= 38
