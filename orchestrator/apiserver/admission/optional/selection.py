"""Selects the admission plugins for ``--enable-admission-plugins`` and ``--disable-admission-plugins``."""

from collections.abc import Sequence

from orchestrator.api.features.apis import GATED_PLUGINS
from orchestrator.apiserver.config import ADMISSION_ORDER

OPTIONAL_PLUGINS = (
    "AlwaysPullImages",
    "DenyServiceExternalIPs",
    "ExtendedResourceToleration",
    "LimitPodHardAntiAffinityTopology",
    "NamespaceExists",
    "OwnerReferencesPermissionEnforcement",
    "PodNodeSelector",
)
PERMANENT_PLUGINS = (
    "CertificateApproval",
    "CertificateSigning",
    "CertificateSubjectRestriction",
    "ClusterTrustBundleAttest",
)
"""Default plugins whose checks are a fixed part of the API server."""
INERT_PLUGINS = ("AlwaysAdmit", "PodGroupProtection")
"""Plugins that both flags accept without effect."""
MISSING_PLUGINS = (
    "AlwaysDeny",
    "EventRateLimit",
    "ImagePolicyWebhook",
    "NamespaceAutoProvision",
    "PodTolerationRestriction",
)


def check_disabled_plugins(disabled: Sequence[str]) -> None:
    """Raise ``ValueError`` unless these plugins can be turned off."""
    _require_known(disabled)
    if permanent := [name for name in disabled if name in PERMANENT_PLUGINS]:
        raise ValueError(f"Podium cannot turn {', '.join(permanent)} off")


def select_plugins(enabled: Sequence[str], disabled: Sequence[str], gates: frozenset[str]) -> tuple[str, ...]:
    """The names of the plugins that run. Raises ``ValueError`` unless the ``enabled`` plugins can be turned on."""
    _require_known(enabled)
    if overlapping := [name for name in enabled if name in disabled]:
        raise ValueError(f"disable-admission-plugins names {', '.join(overlapping)} too")
    if missing := [name for name in enabled if name in MISSING_PLUGINS]:
        raise ValueError(f"Podium does not implement {', '.join(missing)}")
    selected = (*ADMISSION_ORDER, *(name for name in OPTIONAL_PLUGINS if name in enabled))
    turned_off = {*disabled, *(name for name, gate in GATED_PLUGINS.items() if gate not in gates)}
    return tuple(name for name in selected if name not in turned_off)


def _require_known(names: Sequence[str]) -> None:
    known = (*ADMISSION_ORDER, *OPTIONAL_PLUGINS, *PERMANENT_PLUGINS, *INERT_PLUGINS, *MISSING_PLUGINS)
    if unknown := [name for name in names if name not in known]:
        raise ValueError(f"no such plugin: {', '.join(unknown)}")
