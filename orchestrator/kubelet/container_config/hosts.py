"""The ``/etc/hosts`` of a pod. Pure.

Source: kubernetes.io/docs/tasks/network/customize-hosts-file-for-pods.
"""

from orchestrator.kubelet.runtime.runtime import SandboxConfig

HEADER = "# Kubernetes-managed hosts file.\n"
NODE_HEADER = "# Kubernetes-managed hosts file (host network).\n"
LOCALHOST_ENTRIES = """127.0.0.1\tlocalhost
::1\tlocalhost ip6-localhost ip6-loopback
fe00::0\tip6-localnet
fe00::0\tip6-mcastprefix
fe00::1\tip6-allnodes
fe00::2\tip6-allrouters
"""


def format_hosts_file(config: SandboxConfig, ip: str, node_hosts: str, ipv6: str = "") -> str:
    """The text of a pod's ``/etc/hosts``.

    Pods with ``hostNetwork`` extend ``node_hosts``, the text of the node's own file. ``ipv6`` is the address of a
    dual-stack pod in addition to ``ip``.
    """
    if config.host_network:
        return NODE_HEADER + node_hosts + _format_host_aliases(config)
    hostname = config.hostname or config.name
    names = f"{hostname}.{config.domain}\t{hostname}" if config.domain else hostname
    ipv6_line = f"{ipv6}\t{names}\n" if ipv6 else ""
    return f"{HEADER}{LOCALHOST_ENTRIES}{ip}\t{names}\n{ipv6_line}{_format_host_aliases(config)}"


def _format_host_aliases(config: SandboxConfig) -> str:
    if not config.host_aliases:
        return ""
    lines = "".join("\t".join((address, *names)) + "\n" for address, names in config.host_aliases)
    return f"\n# Entries added by HostAliases.\n{lines}"
