"""What ingress-nginx applies to a whole host: regular expressions, ``app-root`` and the certificate. Pure.

Here only the Ingresses of one namespace share these options, so that no tenant changes the routes of another.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace

from orchestrator.api.ingress import (
    IngressOptions,
    is_canary,
    list_unusable_paths,
    rank_ingress,
    read_options,
)
from orchestrator.apimachinery.encoded import Object

SUBJECTS = {
    "use-regex": "the regular expressions of use-regex and rewrite-target",
    "app-root": "app-root",
    "tls": "spec.tls for ssl-redirect",
}


@dataclass(slots=True)
class HostOptions:
    """What the Ingresses of one namespace set for one host. ``values`` are annotations, without their prefix."""

    values: dict[str, str] = field(default_factory=dict)
    tls_hosts: frozenset[str] = frozenset()

    def extend_options(self, options: IngressOptions) -> IngressOptions:
        """The options of an Ingress on this host."""
        return options if options.class_name == "traefik" else replace(options, values=options.values | self.values)

    def list_names(self, host: str) -> set[str]:
        """The keys of ``SUBJECTS`` that are set."""
        return set(self.values) if self.tls_hosts.isdisjoint(list_host_keys(host)) else {*self.values, "tls"}


def list_host_keys(host: str) -> tuple[str, str, str]:
    """The hosts of rules that match ``host``, most specific first."""
    return host, f"*.{host.partition('.')[2]}", ""


def list_rules(ingress: Object) -> list[tuple[str, Object]]:
    """The rules of an Ingress, each with its host."""
    return [(rule.get("host", "").lower(), rule) for rule in ingress["spec"].get("rules") or ()]


def list_tls_hosts(ingress: Object) -> frozenset[str]:
    return frozenset(host.lower() for tls in ingress["spec"].get("tls") or () for host in tls.get("hosts") or ("",))


def collect_host_options(ingresses: Iterable[Object]) -> defaultdict[tuple[str, str], HostOptions]:
    """The options by namespace and host. The oldest ``app-root`` counts, and a canary sets nothing."""
    hosts = defaultdict[tuple[str, str], HostOptions](HostOptions)
    for ingress in sorted(ingresses, key=rank_ingress):
        options, tls_hosts = read_options(ingress), list_tls_hosts(ingress)
        for host, rule in list_rules(ingress):
            shared = hosts[ingress["metadata"]["namespace"], host]
            if is_canary(ingress):
                continue
            shared.tls_hosts |= tls_hosts
            if options.is_on("use-regex") or any(map(options.is_regex, (rule.get("http") or {}).get("paths") or ())):
                shared.values["use-regex"] = "true"
            if options.values.get("app-root", "/") != "/":
                shared.values.setdefault("app-root", options.values["app-root"])
    return hosts


def list_host_warnings(ingresses: Sequence[Object]) -> Iterator[tuple[Object, str]]:
    """Each Ingress with a warning about the options of its host. No warning names another namespace."""
    hosts = collect_host_options(ingresses)
    names_by_host = defaultdict[str, list[set[str]]](list)
    for (_, host), shared in hosts.items():
        names_by_host[host].append(shared.list_names(host))
    unshared = {host: set.union(*names) - names[0].intersection(*names) for host, names in names_by_host.items()}
    for ingress in ingresses:
        options = read_options(ingress)
        for host, rule in list_rules(ingress) if options.class_name != "traefik" else ():
            shared, label = hosts[ingress["metadata"]["namespace"], host], host or "*"
            for name in sorted(unshared[host]):
                if name != "tls" or options.wants_ssl_redirect:
                    yield ingress, f"{label} has Ingresses in several namespaces, which do not share {SUBJECTS[name]}"
            extended = shared.extend_options(options)
            if options.values.get("app-root") not in (None, extended.values.get("app-root")):
                yield ingress, f"another Ingress sets the app-root of {label}"
            if has_unusable_path(rule, extended) and not has_unusable_path(rule, options):
                yield ingress, f"{label} has regular expressions, but a path that RE2 cannot compile matches literally"


def has_unusable_path(rule: Object, options: IngressOptions) -> bool:
    return bool(list_unusable_paths({"spec": {"rules": [rule]}}, options))
