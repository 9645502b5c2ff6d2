"""The environment in which the default lookup of a client finds only one cluster."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

from orchestrator.testing.isolation.patching import SERVICE_ACCOUNT

OVERRIDING_PREFIXES = (
    "KUBERNETES_SERVICE_",
    "KUBERNETES_PORT",
    "KUBERNETES_MASTER",
    "PYKUBE_KUBERNETES_SERVICE_",
    "HELM_KUBE",
)
"""The variables that some client prefers to ``KUBECONFIG``, or by which a program concludes that it runs in a pod."""
STARTUP_FOLDER = str(Path(__file__).with_name("startup"))


def isolate_environment(inherited: Mapping[str, str], kubeconfig: Path) -> dict[str, str]:
    """A copy of ``inherited`` for a program that must use the cluster of ``kubeconfig``."""
    environment = {name: value for name, value in inherited.items() if not name.startswith(OVERRIDING_PREFIXES)}
    # kubectl caches discovery by the server's address, and another cluster may have had this port.
    environment |= {"KUBECONFIG": str(kubeconfig), "KUBECACHEDIR": str(kubeconfig.parent / "cache")}
    return add_startup_folder(environment)


def add_startup_folder(environment: dict[str, str]) -> dict[str, str]:
    """In a pod, extend ``PYTHONPATH`` so that Python programs do not see the service account."""
    path = environment.get("PYTHONPATH", "")
    if not os.path.isdir(SERVICE_ACCOUNT) or path.startswith(STARTUP_FOLDER):
        return environment
    return environment | {"PYTHONPATH": os.pathsep.join(filter(None, (STARTUP_FOLDER, path)))}
