"""The real kind, and a base image from which an engine without a registry builds the node image."""

import os
import shutil
import subprocess

from orchestrator.cli.kind.node.image import NODE
from tests.e2e.binaries import require_binary
from tests.e2e.separate_engine import build_base_archive
from tests.engines.root import CACHE

TOOLS = CACHE / "kind-tools"
GO_PROGRAMS = {"kind": "sigs.k8s.io/kind@v0.33.0", "crictl": "sigs.k8s.io/cri-tools/cmd/crictl@v1.34.0"}


def prepare_kind_tools():
    """Fill ``TOOLS``, and return the archive of the base image. Only the first call needs the network."""
    for name, package in GO_PROGRAMS.items():
        if not (TOOLS / name).exists():
            environment = os.environ | {"GOBIN": str(TOOLS), "CGO_ENABLED": "0"}
            subprocess.run(["go", "install", "-ldflags=-s -w", package], env=environment, check=True)
    if not (TOOLS / "kubectl").exists():
        shutil.copy(require_binary("kubectl-1.37"), TOOLS / "kubectl")
    return build_base_archive(NODE, [TOOLS / "crictl"])
