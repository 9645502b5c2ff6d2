"""The real kind, and a base image from which an engine without a registry builds the node image."""

import os
import shutil
import subprocess

from orchestrator.cli.kind.node.image import NODE, STORAGE_PACKAGES
from tests.e2e.binaries import require_binary
from tests.e2e.separate_engine import build_base_archive
from tests.engines.root import CACHE

TOOLS = CACHE / "kind-tools"
GO_PROGRAMS = {"kind": "sigs.k8s.io/kind@v0.33.0", "crictl": "sigs.k8s.io/cri-tools/cmd/crictl@v1.34.0"}
NODE_TOOLS = TOOLS / "node"
"""These programs stay out of the tests' PATH, where they would hide those of the engine."""
NODE_PROGRAMS = {
    "coredns": "github.com/coredns/coredns@v1.14.6",
    "runc": "github.com/opencontainers/runc@v1.4.3",
    **{
        name: f"github.com/containerd/containerd/v2/cmd/{name}@v2.3.4"
        for name in ("containerd", "containerd-shim-runc-v2", "ctr")
    },
}
PRELUDE = """
podium() { "$PYTHON" -m orchestrator.cli.main "$@"; }
retry() { until "$@"; do [ $SECONDS -lt 300 ] || return; sleep 1; done; }
fails() { ! "$@" >&2; }
fetch() { busybox timeout 5 busybox wget -qO- "http://127.0.0.1:$1"; }
call() { kubectl exec "$1" -- sh -c "busybox timeout 5 wget -qO- http://$2"; }
ready() { kubectl wait --for=condition=Ready --timeout=5m "$@" >&2; }
create() { { echo 'kind: Cluster'; echo 'apiVersion: kind.x-k8s.io/v1alpha4'; cat; } |
    kind create cluster --image podium-node:v1.37 --config - "$@"; }
"""


def prepare_kind_tools():
    """Fill ``TOOLS``, and return the archive of the base image. Only the first call needs the network."""
    for name, package in (GO_PROGRAMS | NODE_PROGRAMS).items():
        folder = TOOLS if name in GO_PROGRAMS else NODE_TOOLS
        if not (folder / name).exists():
            # runc needs a C compiler and libseccomp-dev.
            environment = os.environ | {"GOBIN": str(folder), "CGO_ENABLED": str(int(name == "runc"))}
            subprocess.run(["go", "install", "-ldflags=-s -w", "-tags=seccomp", package], env=environment, check=True)
    if not (TOOLS / "kubectl").exists():
        shutil.copy(require_binary("kubectl-1.37"), TOOLS / "kubectl")
    recipe = NODE._replace(packages=(*NODE.packages, *STORAGE_PACKAGES))
    return build_base_archive(recipe, [TOOLS / "crictl", *(NODE_TOOLS / name for name in NODE_PROGRAMS)])
