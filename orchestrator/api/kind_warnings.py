"""Warnings that several kinds share: deprecated node labels and IPv6 addresses in an unusual form."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from ipaddress import ip_address, ip_network

from orchestrator.api.strategy import Rules
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path

DEPRECATED_NODE_LABELS = {
    "beta.kubernetes.io/arch": 'deprecated since v1.14; use "kubernetes.io/arch" instead',
    "beta.kubernetes.io/os": 'deprecated since v1.14; use "kubernetes.io/os" instead',
    "failure-domain.beta.kubernetes.io/region": 'deprecated since v1.17; use "topology.kubernetes.io/region" instead',
    "failure-domain.beta.kubernetes.io/zone": 'deprecated since v1.17; use "topology.kubernetes.io/zone" instead',
    "beta.kubernetes.io/instance-type": 'deprecated since v1.17; use "node.kubernetes.io/instance-type" instead',
    "app.kubernetes.io/created-by": "deprecated since v1.9",
    "scheduler.alpha.kubernetes.io/preferAvoidPods": "deprecated since v1.22; use Taints and Tolerations instead",
    "node-role.kubernetes.io/master": 'use "node-role.kubernetes.io/control-plane" instead',
}
"""Deprecated labels of nodes, with the text of their warning."""


def no_warnings(new: Object, old: Object) -> list[str]:
    return []


@dataclass(frozen=True, slots=True, kw_only=True)
class UpdateWarningRules(Rules):
    """The rules of a kind whose updates have other warnings than its new objects."""

    warn_update: Callable[[Object, Object], list[str]] = no_warnings

    def warnings(self, new: Object, old: Object | None) -> list[str]:
        return Rules.warnings(self, new, None) if old is None else self.warn_update(new, old)


def warn_deprecated_label_keys(expressions: Iterable[Object] | None, path: Path) -> Iterator[str]:
    """Warns about the expressions of a selector that name a deprecated node label."""
    for position, expression in enumerate(expressions or ()):
        if (key := expression.get("key")) in DEPRECATED_NODE_LABELS:
            yield f"{path.index(position).child('key')}: {key} is {DEPRECATED_NODE_LABELS[key]}"


def warn_noncanonical_address(text: str, path: Path) -> Iterator[str]:
    """Warns about an IPv6 address or network that is not in canonical form. Validation refuses such IPv4 ones."""
    if ":" not in text:
        return
    description, parse = ("CIDR value", ip_network) if "/" in text else ("address", ip_address)
    try:
        canonical = str(parse(text))
    except ValueError:
        return  # some fields are not validated
    if canonical != text:
        yield f'{path}: IPv6 {description} "{text}" should be in RFC 5952 canonical format ("{canonical}")'


def collect_load_balancer_warnings(obj: Object) -> list[str]:
    """Warnings for the status of a Service or an Ingress."""
    ingresses = ((obj.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    addresses = (ingress.get("ip") or "" for ingress in ingresses)
    return list(warn_noncanonical_addresses(addresses, Path("status", "loadBalancer", "ingress")))


def warn_noncanonical_addresses(addresses: Iterable[str] | None, path: Path) -> Iterator[str]:
    for position, text in enumerate(addresses or ()):
        if ":" in text:
            yield from warn_noncanonical_address(text, path.index(position))
