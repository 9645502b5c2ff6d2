"""The actor of the Ingress router. It owns the listener and the table, and writes the status of its Ingresses."""

from __future__ import annotations

import ssl
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import count
from typing import Any

from aiohttp import web

from actors import Actor, Exit
from orchestrator.apimachinery.addresses import in_url
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import INGRESSCLASSES, INGRESSES, SECRETS
from orchestrator.client.messages import Enqueue
from orchestrator.client.recorder import NORMAL, WARNING, Recorder, involved
from orchestrator.client.view import View
from orchestrator.forwarding.grpc import refusal
from orchestrator.ingress.backends import Backends
from orchestrator.ingress.certificates import Certificates, context_of, secret_context
from orchestrator.ingress.forwarder import Forwarder, in_turn
from orchestrator.ingress.listener import Listener
from orchestrator.ingress.table import Table, build, host_of

CONTROLLER = "podium.dev/ingress"
CLASS = "podium"
DEFAULT = "ingressclass.kubernetes.io/is-default-class"
OLD_CLASS = "kubernetes.io/ingress.class"
"""The annotation that named the class before ``spec.ingressClassName`` existed."""
ALL = ("all",)
"""The single work queue key for every change, because the table is built as a whole."""

MakePair = Callable[[], tuple[bytes, bytes]]


class Router(Actor):
    """``addresses`` are those to listen on; the status names the first of each IP family. ``default_pair`` makes
    certificate and key for hosts without a Secret."""

    def __init__(
        self,
        client: Client,
        informers: Informers,
        recorder: Recorder,
        addresses: Sequence[str],
        default_pair: MakePair,
    ) -> None:
        self._client = client
        self._informers = informers
        self._recorder = recorder
        self._addresses = addresses
        self._default_pair = default_pair
        self._table = Table()
        self._listener: Listener | None = None
        self._forwarder: Forwarder | None = None
        self._certificates: Certificates | None = None
        self._contexts: dict[tuple[str, int], ssl.SSLContext] = {}
        """The TLS context of each certificate, by the Secret's key and revision."""
        self._reported: set[tuple[str, str]] = set()
        """The Ingress and the text of each warning that has already been recorded."""
        self._turn = count()

    async def start(self) -> None:
        ref = self.context.ref
        self._backends = await Backends.follow(self._informers)
        self._classes = await self._informers.subscribe(INGRESSCLASSES, ref, _all, "classes")
        self._secrets = await self._informers.subscribe(SECRETS, ref, _certificates_only, "secrets")
        self._ingresses = await self._informers.subscribe(INGRESSES, ref, _all, "ingresses")
        self.context.task(self._create_class(), "ingress class")

    async def stop(self, exit: Exit) -> None:
        if self._listener is not None:
            await self._listener.close()
        if self._forwarder is not None:
            await self._forwarder.close()

    async def receive(self, message: Enqueue) -> Any:
        await self._update()

    async def _create_class(self) -> None:
        """Create Podium's IngressClass, and mark it as the default unless another class is.

        With several defaults, the newest would take over the Ingresses that name no class.
        """
        classes = await self._informers.synced(INGRESSCLASSES)
        taken = any(view.annotations.get(DEFAULT) == "true" for view in classes.list())
        made: Object = {
            "metadata": {"name": CLASS, "annotations": {DEFAULT: "false" if taken else "true"}},
            "spec": {"controller": CONTROLLER},
        }
        try:
            await self._client.create(INGRESSCLASSES, made)
        except StatusError as refused:
            if refused.code != 409:
                raise

    # The objects

    async def _update(self) -> None:
        """Update the routing table, certificates, listener and statuses to match the current objects."""
        own = [view for view in self._ingresses.list() if not view.deleting and self._is_own(view)]
        self._table = build([view.object for view in own])
        if not own:
            return  # An open listener stays open, because clients already know its ports.
        if self._listener is None:
            await self._listen()
        assert self._certificates is not None
        assert self._listener is not None
        self._certificates.hosts = dict(self._hosts(own))
        self._listener.renew({self._certificates.server, *self._certificates.hosts.values()})
        for view in own:
            await self._write_status(view)

    def _is_own(self, view: View) -> bool:
        name = view.spec.get("ingressClassName") or view.annotations.get(OLD_CLASS)
        if not name:
            return False
        found = self._classes.get_key(name)
        return found.spec.get("controller") == CONTROLLER if found is not None else name == CLASS

    async def _listen(self) -> None:
        self._forwarder = Forwarder()
        pair = await self.context.blocking(self._default_pair)
        self._certificates = Certificates(context_of(*pair))
        self._listener = Listener(self._handle, self._addresses, self._certificates.server)
        await self._listener.open()
        self.context.log.info("serving Ingresses", http=self._listener.http, https=self._listener.https)

    def _hosts(self, own: Sequence[View]) -> Iterator[tuple[str, ssl.SSLContext]]:
        kept, self._contexts = self._contexts, {}
        for view in own:
            for tls in view.spec.get("tls") or ():
                name = tls.get("secretName")
                secret = self._secrets.get_key(f"{view.namespace}/{name}") if name else None
                if secret is None:
                    if name:
                        self._warn(view, f"secret/{name} does not exist; its hosts get another certificate")
                    continue
                key = secret.key, secret.revision
                try:
                    context = kept.get(key) or secret_context(secret.object)
                except ValueError as wrong:
                    self._warn(view, f"secret/{name} cannot be used: {wrong}")
                    continue
                self._contexts[key] = context
                hosts = tls.get("hosts") or [rule.get("host", "") for rule in view.spec.get("rules") or ()]
                yield from ((host.lower(), context) for host in hosts if host)

    def _warn(self, view: View, text: str) -> None:
        if (view.key, text) not in self._reported:
            self._reported.add((view.key, text))
            self._recorder.event(involved(INGRESSES, view), WARNING, "BadCertificate", text, action="Serving")

    async def _write_status(self, view: View) -> None:
        assert self._listener is not None
        ports = [self._listener.http, self._listener.https]
        named = first_of_each(self._addresses)
        wanted: list[Object] = [{"ip": address} for address in named]
        if ports != [80, 443]:
            wanted = [one | {"ports": [{"port": port, "protocol": "TCP"} for port in ports]} for one in wanted]
        if ((view.status.get("loadBalancer") or {}).get("ingress")) == wanted:
            return
        try:
            change = {"status": {"loadBalancer": {"ingress": wanted}}}
            await self._client.patch(INGRESSES, view.name, view.namespace, change, subresource="status")
        except (StatusError, TransportError) as error:
            self.context.log.warning("the status of an Ingress was not written", ingress=view.key, reason=str(error))
            return
        port = "" if ports[0] == 80 else f":{ports[0]}"
        text = f"served at {' and '.join(f'http://{in_url(address)}{port}' for address in named)}"
        self._recorder.event(involved(INGRESSES, view), NORMAL, "Served", text, action="Serving")

    # Requests

    async def _handle(self, request: web.BaseRequest) -> web.StreamResponse:
        backend = self._table.find(host_of(request.host), request.path)
        if backend is None:
            return refusal(request, 404, "No Ingress serves this host and path.")
        found = self._backends.endpoints(backend)
        if not found:
            where = f"service/{backend.service} in {backend.namespace}"
            return refusal(request, 503, f"{where} has no endpoint for port {backend.port}.")
        assert self._forwarder is not None
        http2 = self._backends.speaks_http2(backend, request)
        return await self._forwarder.forward(request, in_turn(found, next(self._turn)), http2=http2)


def first_of_each(addresses: Sequence[str]) -> list[str]:
    """The first address of each IP family, that of IPv4 first."""
    families = ([one for one in addresses if (":" in one) is six] for six in (False, True))
    return [found[0] for found in families if found]


def _all(old: View | None, new: View | None) -> Iterable[str]:
    """Triggers an update unless the spec and annotations are unchanged: the router writes the status itself."""
    if old is None or new is None:
        return ALL
    return () if old.encoded.rest == new.encoded.rest and old.annotations == new.annotations else ALL


def _certificates_only(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    return ALL if view is not None and view.rest.get("type") == "kubernetes.io/tls" else ()
