"""The sandboxes that a node cannot create. Pure."""

import re

from orchestrator.apimachinery.names import normalize_sysctl_name
from orchestrator.kubelet.admission import SAFE_SYSCTLS
from orchestrator.kubelet.container_config.sandbox import hostname_and_domain
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure

_NUMBER = r"-?(0[xX][0-9a-fA-F]+|[0-9]+)"
NUMBERS = re.compile(rf"\s*({_NUMBER}(\s.*)?)?", re.DOTALL)
"""The kernel reads as many numbers as a sysctl has, so only the first number is certain to be read."""
PORT_LIST_SYSCTL = "net.ipv4.ip_local_reserved_ports"


def check_sandbox(pod: Pod, cluster_domain: str) -> None:
    """Raise ``RuntimeFailure`` for a host name, a group or the value of a sysctl that a node refuses."""
    spec = pod.spec
    if spec.set_hostname_as_fqdn:
        hostname_and_domain(pod, cluster_domain)
    if (security := spec.security_context) is None:
        return
    if security.run_as_group is not None and security.run_as_user is None:  # CRI obliges every runtime to refuse this.
        problem = f'user group "{security.run_as_group}" is specified without user'
        raise RuntimeFailure("FailedCreatePodSandBox", f"{problem}: the pod's runAsGroup needs the pod's runAsUser")
    for sysctl in security.sysctls or ():
        name = normalize_sysctl_name(sysctl.name)
        if name in SAFE_SYSCTLS and name != PORT_LIST_SYSCTL and not NUMBERS.fullmatch(sysctl.value):
            problem = f"expected numbers that are separated by spaces, found {sysctl.value!r}"
            raise RuntimeFailure("FailedCreatePodSandBox", f"sysctl {name}: invalid argument: {problem}")
