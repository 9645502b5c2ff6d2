"""The environment in which the default lookup of a client finds only one cluster."""

import os
import sys
from collections.abc import Mapping
from pathlib import Path

from orchestrator.testing.isolation.patching import HOME_KUBECONFIG, SERVICE_ACCOUNT

PATH_VARIABLES = ("K8S_AUTH_KUBECONFIG", "KUBE_CONFIG", "KUBE_CONFIG_PATH", "KUBE_CONFIG_PATHS")
"""Ansible and Terraform's providers read these in place of ``KUBECONFIG``. Only those that are set are redirected:
otherwise a tool would add the administrator's certificate to the credentials that a test has given it."""
OVERRIDING_PREFIXES = (
    # in-cluster configuration, and client-go with the tools that use it, such as kubectl and Pulumi
    *("KUBERNETES_SERVICE_", "KUBERNETES_PORT", "KUBERNETES_MASTER"),
    *("PYKUBE_KUBERNETES_SERVICE_", "PYKUBE_SSL_CERTIFICATE_AUTHORITY"),
    "HELM_KUBE",
    "K8S_AUTH_",  # Ansible
    # fabric8, for Java
    *("KUBERNETES_AUTH_", "KUBERNETES_CERTS_", "KUBERNETES_DISABLE_AUTOCONFIG", "KUBERNETES_IMPERSONATE_"),
    *("KUBERNETES_KEYSTORE_", "KUBERNETES_TRUSTSTORE_", "OPENSHIFT_URL"),
)
"""The variables that some client prefers to ``KUBECONFIG``, or by which a program concludes that it runs in a pod."""
TERRAFORM_VARIABLES = (
    *("KUBE_HOST", "KUBE_PROXY_URL", "KUBE_INSECURE", "KUBE_TLS_SERVER_NAME", "KUBE_CLUSTER_CA_CERT_DATA"),
    *("KUBE_USER", "KUBE_PASSWORD", "KUBE_TOKEN", "KUBE_CLIENT_CERT_DATA", "KUBE_CLIENT_KEY_DATA"),
    *("KUBE_CTX", "KUBE_CTX_AUTH_INFO", "KUBE_CTX_CLUSTER"),
)
"""These override a kubeconfig too. They are whole names, because scripts have their own that begin with ``KUBE_``."""
CLUSTER_HOST = "127.0.0.1"
STARTUP_FOLDER = str(Path(__file__).with_name("startup"))


def isolate_environment(inherited: Mapping[str, str], kubeconfig: Path) -> dict[str, str]:
    """A copy of ``inherited`` for a program that must use the cluster of ``kubeconfig``."""
    environment = {
        name: value
        for name, value in inherited.items()
        if not name.startswith(OVERRIDING_PREFIXES) and name not in TERRAFORM_VARIABLES
    }
    environment |= {name: str(kubeconfig) for name in PATH_VARIABLES if name in inherited}
    # kubectl caches discovery by the server's address, and another cluster may have had this port.
    environment |= {"KUBECONFIG": str(kubeconfig), "KUBECACHEDIR": str(kubeconfig.parent / "cache")}
    return add_startup_folder(environment | _exempt_cluster_from_proxies(inherited))


def _exempt_cluster_from_proxies(inherited: Mapping[str, str]) -> dict[str, str]:
    """Both spellings of ``NO_PROXY``, because clients differ in which they prefer."""
    if sys.platform != "linux" and not any(name.lower().endswith("_proxy") for name in inherited):
        return {}  # Python ignores the proxy settings of macOS and Windows as soon as one such variable is set.
    variables = {}
    for name in ("NO_PROXY", "no_proxy"):
        hosts = inherited.get(name) or inherited.get(name.swapcase(), "")
        is_exempt = hosts == "*" or CLUSTER_HOST in hosts.split(",")
        variables[name] = hosts if is_exempt else f"{hosts},{CLUSTER_HOST}".lstrip(",")
    return {"NO_PROXY": variables["NO_PROXY"]} if os.name == "nt" else variables


def add_startup_folder(environment: dict[str, str]) -> dict[str, str]:
    """Extend ``PYTHONPATH`` if Python programs could find the cluster of a pod or of the home directory."""
    path = environment.get("PYTHONPATH", "")
    has_other_cluster = os.path.isdir(SERVICE_ACCOUNT) or os.path.isfile(os.path.expanduser(HOME_KUBECONFIG))
    if not has_other_cluster or path.startswith(STARTUP_FOLDER):
        return environment
    return environment | {"PYTHONPATH": os.pathsep.join(filter(None, (STARTUP_FOLDER, path)))}
