"""The actor of the Ingress router. It owns the listener and the table, and writes the status of its Ingresses."""

from __future__ import annotations

import ssl
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import count
from typing import Any

from aiohttp import web

from actors import Actor, Exit
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import INGRESSCLASSES, INGRESSES, SECRETS
from orchestrator.client.messages import Enqueue
from orchestrator.client.recorder import NORMAL, WARNING, EventRecorder, build_involved_object
from orchestrator.client.view import View
from orchestrator.health import BackgroundWork
from orchestrator.http.grpc import error_response
from orchestrator.network.ingress.annotations import list_ignored_annotations, select_access_control
from orchestrator.network.ingress.backends import BackendResolver
from orchestrator.network.ingress.certificates import CertificateSelector, context_from_secret, make_server_context
from orchestrator.network.ingress.forwarder import Forwarder, round_robin
from orchestrator.network.ingress.guard import Network
from orchestrator.network.ingress.listener import IngressListener
from orchestrator.network.ingress.table import IngressTable, build_table, parse_host_header
from orchestrator.network.ingress.write_queue import Write, WriteQueue

CONTROLLER = "podium.dev/ingress"
INGRESS_CLASS = "podium"
DEFAULT_CLASS_ANNOTATION = "ingressclass.kubernetes.io/is-default-class"
LEGACY_CLASS_ANNOTATION = "kubernetes.io/ingress.class"
"""The annotation that named the class before ``spec.ingressClassName`` existed."""
UPDATE_ALL = ("all",)
"""The single work queue key for every change, because the table is built as a whole."""

KeyPairFactory = Callable[[], tuple[bytes, bytes]]
INGRESS_STATUS = BackgroundWork(
    "ingress-status", "Ingresses do not show their address", "check the admission webhooks and policies for Ingresses"
)
ACCESS_CONTROL = BackgroundWork(
    "ingress-access-control",
    "an Ingress serves everybody, because the built-in router ignores its annotations for access control",
    "install the controller for which the Ingress was written and set its ingressClassName, or remove the annotations",
    min_failures=1,
    min_seconds=0,
)


class IngressRouter(Actor):
    """The actor that routes the traffic of all Ingresses of its class.

    It listens on ``addresses``; the status names the first of each IP family. ``default_pair`` returns the current
    certificate and key for hosts without a Secret. With ``keeps_ports`` the router first tries the ports in the
    status of the Ingresses, so that the clusters of one machine keep their ports in whatever order they start.
    """

    def __init__(
        self,
        client: Client,
        informers: Informers,
        recorder: EventRecorder,
        addresses: Sequence[str],
        default_pair: KeyPairFactory,
        allowed_networks: Sequence[Network] = (),
        *,
        keeps_ports: bool = False,
    ) -> None:
        self._keeps_ports = keeps_ports
        self._client = client
        self._allowed_networks = allowed_networks
        self._informers = informers
        self._recorder = recorder
        self._addresses = addresses
        self._default_pair = default_pair
        self._table = IngressTable()
        self._listener: IngressListener | None = None
        self._forwarder: Forwarder | None = None
        self._certificates: CertificateSelector | None = None
        self._contexts: dict[tuple[str, int], ssl.SSLContext] = {}
        """The TLS context of each certificate, by the Secret's key and revision."""
        self._reported: set[tuple[str, str]] = set()
        """The Ingress and the text of each warning that has already been recorded."""
        self._round_robin = count()
        self._writes = WriteQueue(INGRESS_STATUS)

    async def start(self) -> None:
        ref = self.context.ref
        self._backends = await BackendResolver.from_informers(self._informers, self._allowed_networks)
        self._classes = await self._informers.subscribe(INGRESSCLASSES, ref, _keys_on_spec_change, "classes")
        self._secrets = await self._informers.subscribe(SECRETS, ref, _keys_on_tls_secret_change, "secrets")
        self._ingresses = await self._informers.subscribe(INGRESSES, ref, _keys_on_spec_change, "ingresses")
        self.context.task(self._create_ingress_class(), "ingress class")

    async def stop(self, exit: Exit) -> None:
        if self._listener is not None:
            await self._listener.close()
        if self._forwarder is not None:
            await self._forwarder.close()

    async def receive(self, message: Enqueue) -> Any:
        with self._writes.track_update(self.context) as writes:
            await self._sync_ingresses(writes)

    async def _create_ingress_class(self) -> None:
        """Create Podium's IngressClass, and mark it as the default unless another class is.

        With several defaults, the newest would take over the Ingresses that name no class.
        """
        classes = await self._informers.synced(INGRESSCLASSES)
        has_default = any(view.annotations.get(DEFAULT_CLASS_ANNOTATION) == "true" for view in classes.list())
        ingress_class: Object = {
            "metadata": {
                "name": INGRESS_CLASS,
                "annotations": {DEFAULT_CLASS_ANNOTATION: "false" if has_default else "true"},
            },
            "spec": {"controller": CONTROLLER},
        }
        try:
            await self._client.create(INGRESSCLASSES, ingress_class)
        except StatusError as error:
            if error.code != 409:
                raise

    # The objects

    async def _sync_ingresses(self, writes: list[Write]) -> None:
        """Update the routing table, certificates, listener and statuses to match the current objects."""
        ingresses = [view for view in self._ingresses.list() if not view.deleting and self._has_our_class(view)]
        self._table = build_table([view.object for view in ingresses])
        self._report_ignored_annotations(ingresses)
        if not ingresses:
            return  # An open listener stays open, because clients already know its ports.
        if self._listener is None:
            await self._start_listener(_find_published_ports(ingresses) if self._keeps_ports else ())
        assert self._certificates is not None
        assert self._listener is not None
        self._certificates.hosts = dict(self._load_host_certificates(ingresses))
        self._listener.drain_stale_tls_connections(self._certificates.list_current_contexts())
        writes.extend(partial(self._write_status, view) for view in ingresses)

    def _has_our_class(self, view: View) -> bool:
        name = view.spec.get("ingressClassName") or view.annotations.get(LEGACY_CLASS_ANNOTATION)
        if not name:
            return False
        ingress_class = self._classes.get_key(name)
        return (
            ingress_class.spec.get("controller") == CONTROLLER if ingress_class is not None else name == INGRESS_CLASS
        )

    async def _start_listener(self, preferred_ports: Sequence[int]) -> None:
        self._forwarder = Forwarder()
        pair = await self.context.blocking(self._default_pair)
        self._certificates = CertificateSelector(make_server_context(*pair), self._default_pair)
        self._listener = IngressListener(self._handle_request, self._addresses, self._certificates.default_context)
        await self._listener.open(preferred_ports)
        self.context.log.info("serving Ingresses", http=self._listener.http, https=self._listener.https)

    def _load_host_certificates(self, ingresses: Sequence[View]) -> Iterator[tuple[str, ssl.SSLContext]]:
        cached, self._contexts = self._contexts, {}
        for view in ingresses:
            for tls in view.spec.get("tls") or ():
                name = tls.get("secretName")
                secret = self._secrets.get_key(f"{view.namespace}/{name}") if name else None
                if secret is None:
                    if name:
                        self._warn_once(
                            view, "BadCertificate", f"secret/{name} does not exist; its hosts get another certificate"
                        )
                    continue
                key = secret.key, secret.revision
                try:
                    context = cached.get(key) or context_from_secret(secret.object)
                except ValueError as error:
                    self._warn_once(view, "BadCertificate", f"secret/{name} cannot be used: {error}")
                    continue
                self._contexts[key] = context
                hosts = tls.get("hosts") or [rule.get("host", "") for rule in view.spec.get("rules") or ()]
                yield from ((host.lower(), context) for host in hosts if host)

    def _report_ignored_annotations(self, ingresses: Sequence[View]) -> None:
        unprotected = []
        for view in ingresses:
            if ignored := list_ignored_annotations(view.annotations):
                self._warn_once(view, "IgnoredAnnotations", f"the built-in router ignores {', '.join(ignored)}")
            if keys := select_access_control(ignored):
                unprotected.append(f"{view.key} has {keys[0]}")
        if unprotected:
            ACCESS_CONTROL.report_failure("; ".join(unprotected))
        else:
            ACCESS_CONTROL.report_success()

    def _warn_once(self, view: View, reason: str, text: str) -> None:
        if (view.key, text) not in self._reported:
            self._reported.add((view.key, text))
            self._recorder.event(build_involved_object(INGRESSES, view), WARNING, reason, text, action="Serving")

    async def _write_status(self, view: View) -> None:
        assert self._listener is not None
        ports = [self._listener.http, self._listener.https]
        published = first_address_per_family(self._addresses)
        wanted: list[Object] = [{"ip": address} for address in published]
        if ports != [80, 443]:
            wanted = [entry | {"ports": [{"port": port, "protocol": "TCP"} for port in ports]} for entry in wanted]
        if ((view.status.get("loadBalancer") or {}).get("ingress")) == wanted:
            return
        try:
            change = {"status": {"loadBalancer": {"ingress": wanted}}}
            await self._client.patch(INGRESSES, view.name, view.namespace, change, subresource="status")
        except (StatusError, TransportError) as error:
            self.context.log.warning("the status of an Ingress was not written", ingress=view.key, reason=str(error))
            self._writes.record_failure(view.key, error)
            return
        port = "" if ports[0] == 80 else f":{ports[0]}"
        text = f"served at {' and '.join(f'http://{format_url_host(address)}{port}' for address in published)}"
        self._recorder.event(build_involved_object(INGRESSES, view), NORMAL, "Served", text, action="Serving")

    # Requests

    async def _handle_request(self, request: web.BaseRequest) -> web.StreamResponse:
        backend = self._table.find(parse_host_header(request.host), request.path)
        if backend is None:
            return error_response(request, 404, "No Ingress serves this host and path.")
        endpoints = await self._backends.resolve_endpoints(backend)
        if not endpoints:
            return error_response(request, 503, self._backends.describe_missing_endpoints(backend))
        assert self._forwarder is not None
        http2 = self._backends.speaks_http2(backend, request)
        return await self._forwarder.forward(request, round_robin(endpoints, next(self._round_robin)), http2=http2)


def _find_published_ports(ingresses: Sequence[View]) -> Sequence[int]:
    """The HTTP port and the HTTPS port in the status of an Ingress; empty if the usual ports were in use."""
    entries = (entry for view in ingresses for entry in (view.status.get("loadBalancer") or {}).get("ingress") or ())
    port_lists = ([port.get("port", 0) for port in entry.get("ports") or ()] for entry in entries)
    return next((ports for ports in port_lists if len(ports) == 2 and all(0 < port < 2**16 for port in ports)), ())


def first_address_per_family(addresses: Sequence[str]) -> list[str]:
    """The first address of each IP family, that of IPv4 first."""
    families = ([address for address in addresses if (":" in address) is is_ipv6] for is_ipv6 in (False, True))
    return [family[0] for family in families if family]


def _keys_on_spec_change(old: View | None, new: View | None) -> Iterable[str]:
    """Triggers an update unless the spec and annotations are unchanged: the router writes the status itself."""
    if old is None or new is None:
        return UPDATE_ALL
    return () if old.encoded.rest == new.encoded.rest and old.annotations == new.annotations else UPDATE_ALL


def _keys_on_tls_secret_change(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    return UPDATE_ALL if view is not None and view.rest.get("type") == "kubernetes.io/tls" else ()
