"""Decides which Ingress provides the certificate of each host.

A host belongs to the namespace of the oldest Ingress that has a certificate for the host, so that no other namespace
can replace the certificate. Within that namespace, the newest Ingress decides.
"""

import ssl
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import NamedTuple
from weakref import WeakValueDictionary

from orchestrator.client.boundary import Guard
from orchestrator.client.cache import Cache
from orchestrator.client.view import View
from orchestrator.network.changes import Relation
from orchestrator.network.ingress.certificates import context_from_secret

SECRET_PREFIX = "secret:"
"""Distinguishes the keys of Secrets from the keys of Ingresses."""


class Certificate(NamedTuple):
    context: ssl.SSLContext
    chain: str
    """The Secret's ``tls.crt``."""
    is_named: bool = True
    """False for the host of a rule that ``spec.tls`` covers only with a wildcard."""


class HostCertificates:
    """Keeps ``context_by_host`` up to date. ``warn`` gets an Ingress, a reason, a text and a revision."""

    def __init__(
        self,
        context_by_host: dict[str, ssl.SSLContext],
        guard: Callable[[View, str], Guard],
        warn: Callable[[View, str, str, int], None],
    ) -> None:
        self.secrets = Relation[str, str]()
        """The Secrets that each Ingress names."""
        self._context_by_host = context_by_host
        self._guard = guard
        self._warn = warn
        self._contexts = WeakValueDictionary[tuple[str, int], ssl.SSLContext]()
        """The TLS context of each certificate, by the Secret's key and revision."""
        self._ingresses: dict[str, tuple[View, dict[str, Certificate]]] = {}
        """Each Ingress with its certificates by host."""
        self._hosts = Relation[str, str]()

    def update(self, ingresses: Mapping[str, View | None], secrets: Cache) -> bool:
        """None removes an Ingress. Returns whether a host may have lost its previous certificate."""
        hosts = {host for key, view in ingresses.items() for host in self._load_ingress(key, view, secrets)}
        previous = {host: self._context_by_host.pop(host) for host in hosts if host in self._context_by_host}
        for host in hosts:
            if (context := self._choose_context(host)) is not None:
                self._context_by_host[host] = context
        return not previous.items() <= self._context_by_host.items()

    def _choose_context(self, host: str) -> ssl.SSLContext | None:
        """None if the host has no certificate, or gets the certificate of its wildcard."""
        offers = [
            (view, by_host[host]) for view, by_host in map(self._ingresses.__getitem__, self._hosts.get_keys(host))
        ]
        if not offers:
            return None
        offers.sort(key=lambda offer: (offer[0].metadata.get("creationTimestamp") or "", offer[0].key))
        oldest, chosen = offers[0]
        for view, certificate in offers:
            if certificate.is_named and view.namespace == oldest.namespace:
                chosen = certificate
        for view, certificate in offers:
            if certificate.is_named and view.namespace != oldest.namespace and certificate.chain != chosen.chain:
                text = f"an older Ingress in another namespace provides the certificate for {host}"
                self._warn(view, "IgnoredCertificate", text, 0)
        return chosen.context if chosen.is_named else None

    def _load_ingress(self, key: str, view: View | None, secrets: Cache) -> Iterable[str]:
        """Returns the old and new hosts of an Ingress. After an exception, the Ingress keeps its certificates."""
        if view is None:
            self.secrets.set_values(key, ())
            self._ingresses.pop(key, None)
        else:
            with self._guard(view, "certificates"):
                names = (tls.get("secretName") for tls in view.spec.get("tls") or ())
                self.secrets.set_values(key, (f"{SECRET_PREFIX}{view.namespace}/{name}" for name in names))
                by_host = dict(self._load_certificates(view, secrets))
                for host in _list_rule_hosts(view):
                    if wildcard := by_host.get(f"*.{host.partition('.')[2]}"):
                        by_host.setdefault(host, wildcard._replace(is_named=False))
                self._ingresses[key] = view, by_host
        return self._hosts.set_values(key, self._ingresses[key][1] if key in self._ingresses else ())

    def _load_certificates(self, view: View, secrets: Cache) -> Iterator[tuple[str, Certificate]]:
        for tls in view.spec.get("tls") or ():
            if not (name := tls.get("secretName")):
                continue
            secret = secrets.get_key(f"{view.namespace}/{name}")
            if secret is None:
                self._warn(
                    view, "BadCertificate", f"secret/{name} does not exist; its hosts get another certificate", 0
                )
                continue
            key = secret.key, secret.revision
            try:
                context = self._contexts.get(key) or context_from_secret(secret.object)
            except ValueError as error:
                self._warn(view, "BadCertificate", f"secret/{name} cannot be used: {error}", secret.revision)
                continue
            self._contexts[key] = context
            certificate = Certificate(context, secret.object["data"]["tls.crt"])
            yield from ((host.lower(), certificate) for host in tls.get("hosts") or _list_rule_hosts(view) if host)


def _list_rule_hosts(ingress: View) -> list[str]:
    return [rule["host"].lower() for rule in ingress.spec.get("rules") or () if rule.get("host")]
