"""Write `orchestrator/apiserver/bootstrap/default_roles.json`: the default roles and bindings of Kubernetes.

The facts come from the Go module of Kubernetes. Equal sources give equal bytes.

Usage: python -m tools.generate_roles
"""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import yaml

from tools.generate_gates import RELEASE, download_module

OUTPUT = Path(__file__).parent.parent / "orchestrator" / "apiserver" / "bootstrap" / "default_roles.json"
POLICY_DIRECTORY = "plugin/pkg/auth/authorizer/rbac/bootstrappolicy/testdata"
COMMON_LABEL = "kubernetes.io/bootstrapping"


def extract_facts(obj: dict[str, Any]) -> dict[str, Any]:
    """A role or binding without what all of them have in common."""
    metadata = obj["metadata"]
    facts = {
        "kind": obj["kind"],
        "name": metadata["name"],
        "namespace": metadata.get("namespace"),
        "labels": {key: value for key, value in metadata["labels"].items() if key != COMMON_LABEL},
        **{field: obj.get(field) for field in ("aggregationRule", "rules", "roleRef", "subjects")},
    }
    return {field: value for field, value in facts.items() if value}


def main() -> None:
    directory = download_module(f"k8s.io/kubernetes@v1.{RELEASE}") / POLICY_DIRECTORY
    lines = [
        f" {json.dumps(extract_facts(obj))}"
        for scope in ("cluster", "controller", "namespace")
        for kinds in ("roles", "role-bindings")
        for obj in yaml.safe_load((directory / f"{scope}-{kinds}.yaml").read_text())["items"]
    ]
    OUTPUT.write_text("[\n" + ",\n".join(lines) + "\n]\n")
    print(f"{OUTPUT}: {len(lines)} roles and bindings")


if __name__ == "__main__":
    main()
