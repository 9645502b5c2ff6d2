"""The DNS configuration of a pod, by its ``dnsPolicy`` and ``dnsConfig``. Pure.

Source: kubernetes.io/docs/concepts/services-networking/dns-pod-service.
"""

from __future__ import annotations

from dataclasses import dataclass

from orchestrator.kubelet.pod import DnsConfig, Pod

MAX_SERVERS = 3
MAX_SEARCHES = 32
"""The most name servers and search domains in a resolv.conf. Resolvers ignore further entries."""


@dataclass(frozen=True, slots=True)
class Resolver:
    """The contents of a resolv.conf. Without servers the pod uses that of the node."""

    servers: tuple[str, ...] = ()
    searches: tuple[str, ...] = ()
    options: tuple[str, ...] = ()


def resolver_of(pod: Pod, cluster_dns: tuple[str, ...], domain: str, of_node: Resolver = Resolver()) -> Resolver:
    """The DNS configuration of a pod. If ``cluster_dns`` is empty, the pod uses the node's configuration, ``of_node``.

    ``cluster_dns`` is empty if pods cannot reach the cluster's DNS. A pod that uses the cluster's DNS also gets the
    node's search domains. A pod that uses the node's DNS gets all of ``of_node``, extended by its ``dnsConfig``.
    """
    spec = pod.spec
    base = Resolver() if spec.dns_policy == "None" or spec.dns_config is None else of_node
    cluster = spec.dns_policy == "ClusterFirstWithHostNet" or (
        spec.dns_policy == "ClusterFirst" and not spec.host_network
    )
    if cluster and cluster_dns:
        searches = _distinct((f"{pod.metadata.namespace}.svc.{domain}", f"svc.{domain}", domain, *of_node.searches))
        base = Resolver(cluster_dns, searches[:MAX_SEARCHES], ("ndots:5",))
    return _merged(base, spec.dns_config) if spec.dns_config else base


def _merged(base: Resolver, own: DnsConfig) -> Resolver:
    """Append the entries of ``dnsConfig``. An option replaces one of the same name."""
    options = dict(_parted(each) for each in base.options)
    options |= {each.name: each.value for each in own.options or ()}
    return Resolver(
        _distinct((*base.servers, *(own.nameservers or ())))[:MAX_SERVERS],
        _distinct((*base.searches, *(own.searches or ())))[:MAX_SEARCHES],
        tuple(f"{name}:{value}" if value else name for name, value in options.items()),
    )


def read_resolver(text: str) -> Resolver:
    """Parse a resolv.conf. Of several ``search`` or ``options`` lines the last one applies."""
    servers: list[str] = []
    lists: dict[str, tuple[str, ...]] = {}
    for line in text.splitlines():
        words = line.split()
        if len(words) > 1 and words[0] == "nameserver":
            servers.append(words[1])
        elif words and words[0] in ("search", "options"):
            lists[words[0]] = tuple(words[1:])
    return Resolver(tuple(servers), lists.get("search", ()), lists.get("options", ()))


def _parted(option: str) -> tuple[str, str]:
    name, _, value = option.partition(":")
    return name, value


def _distinct(items: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(items))
