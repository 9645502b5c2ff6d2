"""The DNS configuration of a pod, by its ``dnsPolicy`` and ``dnsConfig``. Pure.

Source: kubernetes.io/docs/concepts/services-networking/dns-pod-service.
"""

from dataclasses import dataclass, replace

from orchestrator.kubelet.pods.pod import DnsConfig, Pod

MAX_SERVERS = 3
MAX_SEARCHES = 32
"""The most name servers and search domains in a resolv.conf. Resolvers ignore further entries."""


@dataclass(frozen=True, slots=True)
class ResolverConfig:
    """The contents of a resolv.conf. Without servers the pod uses that of the node."""

    servers: tuple[str, ...] = ()
    searches: tuple[str, ...] = ()
    options: tuple[str, ...] = ()


def pod_resolver_config(
    pod: Pod,
    cluster_dns: tuple[str, ...],
    domain: str,
    node_config: ResolverConfig = ResolverConfig(),
    node_dns: tuple[str, ...] = (),
) -> ResolverConfig:
    """The DNS configuration of a pod. If ``cluster_dns`` is empty, the pod uses the node's configuration,
    ``node_config``.

    ``cluster_dns`` is empty if pods cannot reach the cluster's DNS. A pod that uses the cluster's DNS also gets the
    node's search domains. A pod that uses the node's DNS gets all of ``node_config``, extended by its ``dnsConfig``.
    """
    spec = pod.spec
    base = ResolverConfig() if spec.dns_policy == "None" or spec.dns_config is None else node_config
    cluster = spec.dns_policy == "ClusterFirstWithHostNet" or (
        spec.dns_policy == "ClusterFirst" and not spec.host_network
    )
    if cluster and cluster_dns:
        searches = _without_duplicates(
            (f"{pod.metadata.namespace}.svc.{domain}", f"svc.{domain}", domain, *node_config.searches)
        )
        base = ResolverConfig(cluster_dns, searches[:MAX_SEARCHES], ("ndots:5",))
    elif spec.dns_policy == "Default" and not spec.host_network and cluster_dns and node_config.servers:
        # The pod cannot reach a resolver on the node's loopback interface, but ``node_dns`` forwards to that resolver.
        servers = tuple(
            server for server in node_config.servers if not _is_loopback(server) and server not in cluster_dns
        )
        base = replace(node_config, servers=(servers or node_dns or cluster_dns)[:MAX_SERVERS])
    return _merge_dns_config(base, spec.dns_config) if spec.dns_config else base


def _is_loopback(server: str) -> bool:
    return server.startswith("127.") or server == "::1"


def _merge_dns_config(base: ResolverConfig, dns_config: DnsConfig) -> ResolverConfig:
    """Append the entries of ``dnsConfig``. An option replaces one of the same name."""
    options = dict(_split_option(option) for option in base.options)
    options |= {option.name: option.value for option in dns_config.options or ()}
    return ResolverConfig(
        _without_duplicates((*base.servers, *(dns_config.nameservers or ())))[:MAX_SERVERS],
        _without_duplicates((*base.searches, *(dns_config.searches or ())))[:MAX_SEARCHES],
        tuple(f"{name}:{value}" if value else name for name, value in options.items()),
    )


def parse_resolv_conf(text: str) -> ResolverConfig:
    """Parse a resolv.conf. Of several ``search`` or ``options`` lines the last one applies."""
    servers: list[str] = []
    lists: dict[str, tuple[str, ...]] = {}
    for line in text.splitlines():
        tokens = line.split()
        if len(tokens) > 1 and tokens[0] == "nameserver":
            servers.append(tokens[1])
        elif tokens and tokens[0] in ("search", "options"):
            lists[tokens[0]] = tuple(tokens[1:])
    return ResolverConfig(tuple(servers), lists.get("search", ()), lists.get("options", ()))


def _split_option(option: str) -> tuple[str, str]:
    name, _, value = option.partition(":")
    return name, value


def _without_duplicates(items: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(items))
