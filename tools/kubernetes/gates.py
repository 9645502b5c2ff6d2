"""The feature gates of a release, with their defaults in each version and the gates that they require."""

import re
from typing import Any

from tools.kubernetes.source import Source

FEATURE_LIST = "test/compatibility_lifecycle/reference/versioned_feature_list.yaml"

Stages = dict[str, list[list[Any]]]
"""For each gate, its stages as lists of the minor version, the maturity, the default and whether it is locked."""


def describe_gates(source: Source) -> dict[str, list[Any]]:
    """The stages and the required gates of each gate."""
    stages, dependencies = _read_server_gates(source) | _read_client_gates(source), _read_dependencies(source)
    return {name: [stages[name], dependencies.get(name, [])] for name in sorted(stages, key=str.lower)}


def list_default_gates(gates: dict[str, list[Any]]) -> set[str]:
    """The gates of ``describe_gates`` that are on by default in the release itself."""
    return {name for name, (stages, _) in gates.items() if stages[-1][2]}


def _read_server_gates(source: Source) -> Stages:
    return {
        gate["name"]: [
            [minor, spec["preRelease"], spec["default"], spec["lockToDefault"]]
            for spec in gate["versionedSpecs"]
            if (minor := _find_first_minor(spec)) <= source.minor
        ]
        for gate in source.read_yaml(FEATURE_LIST)
    }


def _find_first_minor(spec: dict[str, Any]) -> int:
    """The first version in which a stage applies. By default, a server is compatible with the version before it."""
    minor, compatible = (int(spec.get(key, "1.-1").split(".")[1]) for key in ("version", "minCompatibilityVersion"))
    return max(minor, compatible + 1)


def _read_client_gates(source: Source) -> Stages:
    """Read the gates of client-go, which every component of Kubernetes accepts too."""
    text = source.read_text("features/known_features.go", "client-go")
    stage = r'"1\.(\d+)"\), Default: (\w+), PreRelease: (\w+)(, LockToDefault: true)?'
    return {
        name: [
            [int(minor), maturity, default == "true", bool(locked)]
            for minor, default, maturity, locked in re.findall(stage, body)
        ]
        for name, body in re.findall(r"^\t(\w+): \{\n(.*?)^\t\},", text, re.MULTILINE | re.DOTALL)
    }


def _read_dependencies(source: Source) -> dict[str, list[str]]:
    text = source.read_text("pkg/features/kube_features.go")
    table = text.partition("var defaultKubernetesFeatureGateDependencies")[2].partition("\n}")[0]
    rows = re.findall(r"^\t(?:\w+\.)?(\w+): +\{(.+?)\}", table, re.MULTILINE)
    return {name: re.findall(r"(\w+)\)?(?:,|$)", required) for name, required in rows}
