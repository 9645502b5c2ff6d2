"""Write `orchestrator/api/generated/feature_gates.json`: the feature gates of Kubernetes and their defaults.

The facts come from the Go modules of Kubernetes and client-go. Equal sources give equal bytes.

Usage: python tools/generate_gates.py
"""

from __future__ import annotations

import json
import re
import subprocess
from pathlib import Path
from typing import Any

import yaml

RELEASE = "37.2"
OUTPUT = Path(__file__).parent.parent / "orchestrator" / "api" / "generated" / "feature_gates.json"
FEATURE_LIST = "test/compatibility_lifecycle/reference/versioned_feature_list.yaml"

Stages = dict[str, list[list[Any]]]
"""For each gate, its stages as lists of the minor version, the maturity, the default and whether it is locked."""


def download_module(module: str) -> Path:
    command = ["go", "mod", "download", "-json", module]
    return Path(json.loads(subprocess.run(command, cwd="/", check=True, capture_output=True).stdout)["Dir"])


def read_server_gates(kubernetes: Path) -> Stages:
    """Read the gates of the servers. Stages that need a raised ``--min-compatibility-version`` are left out."""
    return {
        gate["name"]: [
            [int(spec["version"].split(".")[1]), spec["preRelease"], spec["default"], spec["lockToDefault"]]
            for spec in gate["versionedSpecs"]
            if "minCompatibilityVersion" not in spec
        ]
        for gate in yaml.safe_load((kubernetes / FEATURE_LIST).read_text())
    }


def read_client_gates(client: Path) -> Stages:
    """Read the gates of client-go, which every component of Kubernetes accepts too."""
    source = (client / "features" / "known_features.go").read_text()
    stage = r'"1\.(\d+)"\), Default: (\w+), PreRelease: (\w+)(, LockToDefault: true)?'
    return {
        name: [
            [int(minor), maturity, default == "true", bool(locked)]
            for minor, default, maturity, locked in re.findall(stage, body)
        ]
        for name, body in re.findall(r"^\t(\w+): \{\n(.*?)^\t\},", source, re.MULTILINE | re.DOTALL)
    }


def read_dependencies(kubernetes: Path) -> dict[str, list[str]]:
    source = (kubernetes / "pkg" / "features" / "kube_features.go").read_text()
    table = source.partition("var defaultKubernetesFeatureGateDependencies")[2].partition("\n}")[0]
    rows = re.findall(r"^\t(?:\w+\.)?(\w+): +\{(.+?)\}", table, re.MULTILINE)
    return {name: re.findall(r"(\w+)\)?(?:,|$)", required) for name, required in rows}


def main() -> None:
    kubernetes = download_module(f"k8s.io/kubernetes@v1.{RELEASE}")
    stages = read_server_gates(kubernetes) | read_client_gates(download_module(f"k8s.io/client-go@v0.{RELEASE}"))
    dependencies = read_dependencies(kubernetes)
    lines = [
        f" {json.dumps(name)}: {json.dumps([stages[name], dependencies.get(name, [])])}"
        for name in sorted(stages, key=str.lower)
    ]
    OUTPUT.write_text("{\n" + ",\n".join(lines) + "\n}\n")
    print(f"{OUTPUT}: {len(lines)} gates")


if __name__ == "__main__":
    main()
