"""The feature gates of Kubernetes with their defaults in each version, read from ``feature_gates.json``."""

import re
from collections.abc import Mapping
from functools import cache

import msgspec

from orchestrator.api.generated import read_generated_file
from orchestrator.version import DEFAULT_MINOR, NEWEST_MINOR, OLDEST_MINOR, RELEASES, find_release_minor

GROUP_SWITCHES = {"AllAlpha": "Alpha", "AllBeta": "Beta"}
"""The names that set all gates of one maturity, except the gates that are set by their own names."""
_BOOLEANS = {"1": True, "t": True, "true": True, "0": False, "f": False, "false": False}


class GateStage(msgspec.Struct, frozen=True, array_like=True):
    """The state of a gate from the version 1.``minor`` on."""

    minor: int
    maturity: str
    default: bool
    locked: bool


class FeatureGate(msgspec.Struct, frozen=True, array_like=True):
    stages: tuple[GateStage, ...]
    requires: tuple[str, ...]

    def find_stage(self, minor: int) -> GateStage | None:
        """The state of the gate in a version; None if the gate does not exist yet."""
        stages = [stage for stage in self.stages if stage.minor <= minor]
        return stages[-1] if stages else None


@cache
def load_release_gates(minor: int) -> Mapping[str, FeatureGate]:
    """The gates that can be set in a version: those of the release that serves it."""
    return msgspec.json.decode(read_generated_file("feature_gates.json", minor), type=dict[str, FeatureGate])


@cache
def load_gates() -> Mapping[str, FeatureGate]:
    """The gates of all releases, in alphabetical order."""
    gates = {name: gate for minor in RELEASES for name, gate in load_release_gates(minor).items()}
    return {name: gates[name] for name in sorted(gates, key=str.lower)}


@cache
def list_default_gates(minor: int = DEFAULT_MINOR) -> frozenset[str]:
    """The gates that are on by default in a version. A gate that Kubernetes has removed keeps its last default."""
    gates = {**load_release_gates(DEFAULT_MINOR), **load_release_gates(minor)}
    return frozenset([name for name, gate in gates.items() if (stage := gate.find_stage(minor)) and stage.default])


def parse_version(text: str) -> int:
    """The minor number of a version such as ``1.35``, ``v1.35.2`` or ``kube=1.35``. Raises ``ValueError``."""
    match = re.fullmatch(r"(?:kube=)?v?1\.([0-9]{1,3})(?:\.[0-9]+)?", text.strip())
    if match is None or not OLDEST_MINOR <= int(match[1]) <= NEWEST_MINOR:
        raise ValueError(f"expected a Kubernetes version from 1.{OLDEST_MINOR} to 1.{NEWEST_MINOR}, found {text!r}")
    return int(match[1])


def parse_switches(text: str, *, bare_is_true: bool = False) -> dict[str, bool]:
    """Parse ``a=true,b=false``. The last value of a name wins. Raises ``ValueError``."""
    switches = {}
    for pair in filter(str.strip, text.split(",")):
        name, _, value = pair.partition("=")
        enabled = _BOOLEANS.get(value.strip().lower() or ("true" if bare_is_true else ""))
        if enabled is None:
            raise ValueError(f"expected NAME=true or NAME=false, found {pair.strip()!r}")
        switches[name.strip().removeprefix("kube:")] = enabled
    return switches


def resolve_gates(minor: int, switches: Mapping[str, bool]) -> frozenset[str]:
    """The gates that are on in a version with these switches. Raises ``ValueError`` where kube-apiserver refuses."""
    if not switches:
        return list_default_gates(minor)
    by_maturity = {maturity: switches[name] for name, maturity in GROUP_SWITCHES.items() if name in switches}
    for name in switches:
        if name not in GROUP_SWITCHES:
            _check_switch(minor, name, enabled=switches[name])
    gates = load_release_gates(minor)
    enabled = frozenset(
        name
        for name, gate in gates.items()
        if (stage := gate.find_stage(minor)) and switches.get(name, by_maturity.get(stage.maturity, stage.default))
    )
    for name in sorted(enabled):
        if missing := [required for required in gates[name].requires if required not in enabled]:
            raise ValueError(f"the feature gate {name} is on, but needs {' and '.join(missing)}, which is off")
    return enabled | (list_default_gates(minor) - gates.keys())


def _check_switch(minor: int, name: str, *, enabled: bool) -> None:
    gate = load_release_gates(minor).get(name)
    if gate is None:
        raise ValueError(f"Kubernetes 1.{find_release_minor(minor)} has no feature gate {name!r}")
    stage = gate.find_stage(minor)
    if stage is None:
        raise ValueError(f"the feature gate {name} does not exist before Kubernetes 1.{gate.stages[0].minor}")
    if stage.locked and enabled != stage.default:
        raise ValueError(f"the feature gate {name} is locked to {str(stage.default).lower()} in Kubernetes 1.{minor}")
