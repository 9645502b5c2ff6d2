"""What Podium does about each feature gate, and which settings of a gate it can therefore follow."""

import tomllib
from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from functools import cache
from importlib.resources import files

from orchestrator.api.features.apis import GATED_PLUGINS, GATED_RESOURCES
from orchestrator.api.features.fields import list_gated_fields
from orchestrator.api.features.gates import GROUP_SWITCHES, list_default_gates
from orchestrator.api.features.restrictions import REPLACED_RULES, RESTRICTIONS
from orchestrator.version import RELEASES

SWITCHED_GATES = frozenset(
    (
        *(row.gate for minor in RELEASES for row in list_gated_fields(minor)),
        *(row.gate for row in RESTRICTIONS),
        *(gate for gate, _, _ in REPLACED_RULES),
        *GATED_RESOURCES.values(),
        *GATED_PLUGINS.values(),
        "AllowUnsafeMalformedObjectDeletion",  # read by ``apiserver.writes.delete_options``
        "APIServerIdentity",  # read by ``apiserver.server``
        "AuthorizePodWebsocketUpgradeCreatePermission",  # read by ``apiserver.streaming.locate``
        "ComponentFlagz",  # read by ``apiserver.http.nonresource``
        "ComponentStatusz",  # read by ``apiserver.http.nonresource``
        "ConstrainedImpersonation",  # read by ``apiserver.http.identity``
        "InPlacePodVerticalScalingMemoryBackedVolumes",  # read by ``apiserver.registry.resize``
        "NativeHistograms",  # read by ``apiserver.http.nonresource``
        "PodLevelResourcesFixInitContainerLimits",  # read by ``api.releases``
        "ShardedListAndWatch",  # read by ``apiserver.http.server``
        "UnauthenticatedHTTP2DOSMitigation",  # read by ``apiserver.http.identity``
        "WatchListCompression",  # read by ``apiserver.http.watch_stream``
    )
)
"""The gates whose value the API server follows. For every other gate Podium has one fixed behaviour."""


class Support(StrEnum):
    IMPLEMENTED = "implemented"
    PARTIAL = "partial"
    API_ONLY = "api-only"
    """The API server stores the fields of the feature, but no component acts on them."""
    MISSING = "missing"
    """Podium behaves as if the gate were off."""
    NOT_APPLICABLE = "not-applicable"
    """The gate concerns a part of Kubernetes that Podium does not have, or changes no observable behaviour."""


@dataclass(frozen=True, slots=True)
class GateSupport:
    support: Support
    affects_apiserver: bool
    """Whether kube-apiserver reads the gate. Other gates concern only controllers, the scheduler or nodes."""
    note: str


@cache
def load_support() -> Mapping[str, GateSupport]:
    document = tomllib.loads((files(__package__) / "support.toml").read_text())
    return {
        name: GateSupport(Support(support), component == "apiserver", note)
        for component, sections in document.items()
        for support, notes in sections.items()
        for name, note in notes.items()
    }


def require_followed(minor: int, switches: Mapping[str, bool], *, apiserver_only: bool) -> None:
    """Raise ``ValueError`` if a switch asks for a behaviour that Podium does not have.

    With ``apiserver_only``, the gates of other components are accepted, because kube-apiserver ignores them too.
    """
    for name, enabled in switches.items():
        if name in GROUP_SWITCHES or name in SWITCHED_GATES or enabled == (name in list_default_gates(minor)):
            continue
        entry = load_support()[name]
        if entry.support is Support.NOT_APPLICABLE or (apiserver_only and not entry.affects_apiserver):
            continue
        if enabled and entry.support is Support.MISSING:
            raise ValueError(f"Podium does not implement the feature gate {name}")
        if not enabled and entry.support is not Support.MISSING:
            raise ValueError(f"Podium cannot turn the feature gate {name} off")


def list_gate_warnings(minor: int, enabled: frozenset[str]) -> list[str]:
    """Warnings about the gates that differ from their defaults and that Podium follows incompletely or not at all."""
    defaults, support = list_default_gates(minor), load_support()
    groups = {
        "Podium stores the fields of these feature gates, but does not act on them": [
            name for name in enabled - defaults if support[name].support is Support.API_ONLY
        ],
        "Podium does not implement these feature gates": [
            name for name in enabled - defaults if support[name].support is Support.MISSING
        ],
        "Podium cannot turn these feature gates off": [
            name
            for name in defaults - enabled - SWITCHED_GATES
            if support[name].support not in (Support.MISSING, Support.NOT_APPLICABLE)
        ],
    }
    return [f"{text}: {', '.join(sorted(names))}" for text, names in groups.items() if names]
