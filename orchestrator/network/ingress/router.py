"""The actor of the Ingress router. It owns the listener and the table, and writes the status of its Ingresses."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from ipaddress import ip_address
from itertools import count
from typing import Any
from urllib.parse import quote
from weakref import WeakValueDictionary

from aiohttp import web
from multidict import CIMultiDict

from actors import Actor, Exit
from orchestrator.api.ingress import (
    BORROWED_CLASSES,
    CONTROLLER,
    INGRESS_CLASS,
    get_class_name,
    is_built_in_class,
)
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.boundary import Guard, ObjectBoundary
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import INGRESSCLASSES, INGRESSES, SECRETS
from orchestrator.client.messages import Enqueue
from orchestrator.client.recorder import NORMAL, WARNING, EventRecorder, InvolvedObject, build_involved_object
from orchestrator.client.view import View
from orchestrator.health import BackgroundWork
from orchestrator.http.grpc import error_response
from orchestrator.network.changes import ChangeLog, Relation, replace_entries
from orchestrator.network.classes import ensure_class
from orchestrator.network.ingress.actions import build_cors_headers, find_redirect, rewrite_target
from orchestrator.network.ingress.backends import BackendResolver, ClusterNames
from orchestrator.network.ingress.certificates import CertificateSelector, context_from_secret, make_server_context
from orchestrator.network.ingress.cors import is_preflight
from orchestrator.network.ingress.forwarder import Forwarder, ForwardingChanges, round_robin
from orchestrator.network.ingress.guard import Network
from orchestrator.network.ingress.listener import IngressListener
from orchestrator.network.ingress.routing import IngressRouting, compute_routing
from orchestrator.network.ingress.table import (
    IngressTable,
    PathMatch,
    is_acme_challenge,
    normalize_path,
    parse_host_header,
)
from orchestrator.network.ingress.table_update import TablePlanner
from orchestrator.network.ingress.write_queue import (
    UPDATE_LATER,
    UPDATE_NOW,
    WriteQueue,
    Writes,
    choose_update_time,
    guard_write,
    request_update,
)
from orchestrator.network.partial_update import PartialUpdater, UpdateTarget

DEFAULT_CLASS_ANNOTATION = "ingressclass.kubernetes.io/is-default-class"
MAX_INLINE_STEPS = 200_000
"""If the regular expressions may need more steps for a request, they run in a thread instead of the event loop."""
CLASS_PREFIX, SECRET_PREFIX = "class:", "secret:"
"""Distinguish the keys of IngressClasses and Secrets from the keys of Ingresses."""

KeyPairFactory = Callable[[], tuple[bytes, bytes]]
INGRESS_STATUS = BackgroundWork(
    "ingress-status", "Ingresses do not show their address", "check the admission webhooks and policies for Ingresses"
)
ACCESS_CONTROL = BackgroundWork(
    "ingress-access-control",
    "the built-in router lacks the access control that an Ingress asks for",
    "install the controller for which the Ingress was written and set its ingressClassName, or remove the annotations",
    min_failures=1,
    min_seconds=0,
)
CONFIGURED_PORTS = BackgroundWork(
    "ingress-ports",
    "Ingresses are not served at the ports of the setting ingress",
    "free the port or choose one that this user may open, then restart the cluster",
    min_failures=1,
    min_seconds=0,
)


class IngressRouter(Actor):
    """The actor that routes the traffic of all Ingresses of its class.

    It listens on ``addresses``; the status names the first of each IP family. ``default_pair`` returns the current
    certificate and key for hosts without a Secret. With ``keeps_ports`` the router first tries the ports in the
    status of the Ingresses, so that the clusters of one machine keep their ports in whatever order they start.
    ``ports`` are the HTTP port and the HTTPS port that the user has chosen, or 0. ``is_fallback`` is the setting
    ``ingress.fallback``.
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
        ports: tuple[int, int] = (0, 0),
        names: ClusterNames | None = None,
        is_fallback: bool = False,
    ) -> None:
        self._is_fallback = is_fallback
        self._names = names
        self._ports = ports
        self._keeps_ports = keeps_ports
        self._client = client
        self._allowed_networks = allowed_networks
        self._informers = informers
        self._recorder = recorder
        self._addresses = addresses
        self._default_pair = default_pair
        self._table = IngressTable()
        self._planner = TablePlanner()
        self._changes = ChangeLog()
        self._dependencies = Relation[str, str]()
        """The Secrets that each Ingress names."""
        self._served: dict[str, Object] = {}
        self._access_problems: dict[str, str] = {}
        self._listener: IngressListener | None = None
        self._forwarder: Forwarder | None = None
        self._certificates: CertificateSelector | None = None
        self._contexts = WeakValueDictionary[tuple[str, int], ssl.SSLContext]()
        """The TLS context of each certificate, by the Secret's key and revision."""
        self._host_certificates: dict[str, dict[str, ssl.SSLContext]] = {}
        """The TLS context of each host, by the key of its Ingress."""
        self._tls_hosts = Relation[str, str]()
        self._context_by_host: dict[str, ssl.SSLContext] = {}
        self._reported: dict[str, set[tuple[str, str]]] = {}
        """For each Ingress, its uid and the text of each warning that has already been recorded."""
        self._round_robin = count()
        self._matching_lock = asyncio.Lock()
        """Keeps costly requests from occupying more than one thread of the shared pool."""
        self._writes = WriteQueue(INGRESS_STATUS)

    async def start(self) -> None:
        ref, subscribe, wrap_keys = self.context.ref, self._informers.subscribe, self._changes.wrap_keys
        self._boundary = ObjectBoundary(self.context, self._recorder, "the Ingress router", self._retry_ingress)
        self._routes = PartialUpdater[Object](
            UpdateTarget(self._apply_routing, self._compute_routing, self._describe_ingress), self._boundary
        )
        self._backends = await BackendResolver.from_informers(self._informers, self._allowed_networks, self._names)
        self._classes = await subscribe(INGRESSCLASSES, ref, wrap_keys(choose_update_time, CLASS_PREFIX), "classes")
        secret_keys = self._changes.follow_lookups(self._dependencies.values, SECRET_PREFIX, UPDATE_NOW)
        self._secrets = await subscribe(SECRETS, ref, secret_keys, "secrets")
        self._ingresses = await subscribe(INGRESSES, ref, wrap_keys(_choose_ingress_update_time), "ingresses")
        if not self._is_fallback:
            self.context.task(self._create_ingress_class(), "ingress class")

    async def stop(self, exit: Exit) -> None:
        await self._close_listener()

    async def _close_listener(self) -> None:
        if self._listener is not None:
            await self._listener.close()
        if self._forwarder is not None:
            await self._forwarder.close()
        self._listener = self._forwarder = None

    async def receive(self, message: Enqueue) -> Any:
        if tuple(message.keys) == UPDATE_LATER:
            self._writes.request_later_update(self.context)
        elif all(cache.synced for cache in (self._classes, self._secrets, self._ingresses)):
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
        await ensure_class(self._client, INGRESSCLASSES, ingress_class, self.context.clock)

    # The objects

    async def _sync_ingresses(self, writes: Writes) -> None:
        """Update the routing table, certificates, listener and statuses to match the current objects."""
        keys = self._take_changed_keys()
        owned = {key for key in keys if key in self._served}.union(self._writes.failed_keys)
        views = {key: view for key in keys if (view := self._read_ingress(key)) is not None}
        self._boundary.retain(
            {key for key in self._boundary.suspended if key in self._served or self._has_unknown_class(key)}
        )
        await self._routes.update(self._served, keys)
        ingresses = {key: view for key, view in views.items() if key in self._routes.applied}
        # An open listener stays open, because clients already know its ports.
        if ingresses and self._listener is None:
            await self._start_listener(_find_published_ports(ingresses.values()) if self._keeps_ports else ())
        self._update_certificates({key: ingresses.get(key) for key in keys})
        writes.update(dict.fromkeys(keys))
        for key, view in ingresses.items():
            writes[key] = guard_write(self._guard(view, "status"), partial(self._write_status, view))
        if self._is_replaced():
            await self._close_listener()
            writes.update({key: partial(self._clear_status, key) for key in owned})

    def _is_replaced(self) -> bool:
        return self._is_fallback and any(view.spec.get("controller") != CONTROLLER for view in self._classes.list())

    def _take_changed_keys(self) -> Collection[str]:
        changed = self._changes.take_keys()
        if changed is None or any(key.startswith(CLASS_PREFIX) for key in changed):
            changed = [*self._ingresses.keys(), *self._served]
        keys = [*self._writes.failed_keys]
        for key in changed:
            keys += self._dependencies.get_keys(key) if key.startswith(SECRET_PREFIX) else (key,)
        return dict.fromkeys(keys)

    def _read_ingress(self, key: str) -> View | None:
        """Returns the Ingress if this router serves it."""
        view = self._ingresses.get_key(key)
        if view is None or view.deleting or not self._is_served(view):
            self._served.pop(key, None)
            self._reported.pop(key, None)
            return None
        self._served[key] = view.object
        return view

    def _retry_ingress(self, key: str) -> None:
        self._routes.allow_retry(key)
        self._changes.add_key(key)
        request_update(self.context)

    def _describe_ingress(self, key: str) -> InvolvedObject | None:
        view = self._ingresses.get_key(key)
        return None if view is None else build_involved_object(INGRESSES, view)

    def _guard(self, view: View, step: str) -> Guard:
        return self._boundary.guard(view.key, build_involved_object(INGRESSES, view), step)

    def _is_served(self, view: View) -> bool:
        with self._guard(view, "class"):
            name = get_class_name(view.object)
            if self._is_replaced():
                return False
            if self._is_fallback and name in ("", *BORROWED_CLASSES):
                return True
            ingress_class = self._classes.get_key(name)
            return is_built_in_class(name, None if ingress_class is None else ingress_class.object)
        return view.key in self._routes.applied

    def _has_unknown_class(self, key: str) -> bool:
        return key in self._ingresses and self._boundary.has_failed(key, "class")

    async def _compute_routing(self, ingresses: Mapping[str, Object]) -> IngressRouting:
        # Compiling many regular expressions would stall the event loop.
        return await self.context.blocking(compute_routing, ingresses) if ingresses else compute_routing({})

    async def _apply_routing(self, ingresses: Mapping[str, Object], keys: Collection[str] | None) -> None:
        if keys is None:
            self._planner = TablePlanner()
        changes = {key: ingresses.get(key) for key in keys or ingresses}
        plan = self._planner.plan_update
        update = await self.context.blocking(plan, changes) if changes else plan({})
        if keys is None:
            self._table = IngressTable()
        update.apply_to(self._table)
        replace_entries(self._access_problems, update.routing.access_problems, keys)
        for key, reason, text in update.routing.warnings:
            if (view := self._ingresses.get_key(key)) is not None:
                self._warn_once(view, reason, text)
        if self._access_problems:
            ACCESS_CONTROL.report_failure("; ".join(self._access_problems.values()))
        else:
            ACCESS_CONTROL.report_success()

    async def _start_listener(self, published_ports: Sequence[int]) -> None:
        self._forwarder = Forwarder()
        pair = await self.context.blocking(self._default_pair)
        self._certificates = CertificateSelector(make_server_context(*pair), self._default_pair)
        self._certificates.hosts = self._context_by_host
        self._listener = IngressListener(self._handle_request, self._addresses, self._certificates.default_context)
        await self._listener.open(self._ports, published_ports)
        for wanted, port in zip(self._ports, (self._listener.http, self._listener.https), strict=True):
            if wanted not in (0, port):
                CONFIGURED_PORTS.report_failure(f"cannot be opened, so {port} is used", subject=f"port {wanted}")
        self.context.log.info("serving Ingresses", http=self._listener.http, https=self._listener.https)

    def _update_certificates(self, ingresses: Mapping[str, View | None]) -> None:
        hosts = {host for key, view in ingresses.items() for host in self._load_certificates(key, view)}
        previous = {host: self._context_by_host.pop(host) for host in hosts if host in self._context_by_host}
        for host in hosts:
            if keys := self._tls_hosts.get_keys(host):
                self._context_by_host[host] = self._host_certificates[max(keys, key=self._rank_by_age)][host]
        if not previous.items() <= self._context_by_host.items():
            assert self._certificates is not None
            assert self._listener is not None
            self._listener.drain_stale_tls_connections(self._certificates.list_current_contexts())

    def _rank_by_age(self, key: str) -> tuple[str, str]:
        """The newest Ingress decides the certificate of a host."""
        return self._served[key]["metadata"].get("creationTimestamp") or "", key

    def _load_certificates(self, key: str, view: View | None) -> Iterable[str]:
        """Returns the old and new hosts of an Ingress. After an exception, the Ingress keeps its certificates."""
        if view is None:
            self._dependencies.set_values(key, ())
            self._host_certificates.pop(key, None)
        else:
            with self._guard(view, "certificates"):
                names = (tls.get("secretName") for tls in view.spec.get("tls") or ())
                self._dependencies.set_values(key, (f"{SECRET_PREFIX}{view.namespace}/{name}" for name in names))
                self._host_certificates[key] = dict(self._load_host_certificates(view))
        return self._tls_hosts.set_values(key, self._host_certificates.get(key, ()))

    def _load_host_certificates(self, view: View) -> Iterator[tuple[str, ssl.SSLContext]]:
        for tls in view.spec.get("tls") or ():
            if not (name := tls.get("secretName")):
                continue
            secret = self._secrets.get_key(f"{view.namespace}/{name}")
            if secret is None:
                text = f"secret/{name} does not exist; its hosts get another certificate"
                self._warn_once(view, "BadCertificate", text)
                continue
            key = secret.key, secret.revision
            try:
                context = self._contexts.get(key) or context_from_secret(secret.object)
            except ValueError as error:
                self._warn_once(view, "BadCertificate", f"secret/{name} cannot be used: {error}", secret.revision)
                continue
            self._contexts[key] = context
            hosts = tls.get("hosts") or [rule.get("host", "") for rule in view.spec.get("rules") or ()]
            yield from ((host.lower(), context) for host in hosts if host)

    def _warn_once(self, view: View, reason: str, text: str, revision: int = 0) -> None:
        """Repeat the Event for each ``revision`` of its cause, so that ``podium why`` sees that the cause lasts."""
        reported = self._reported.setdefault(view.key, set())
        if (key := (view.uid, f"{revision} {text}")) not in reported:
            reported.add(key)
            self._recorder.event(build_involved_object(INGRESSES, view), WARNING, reason, text, action="Serving")

    async def _write_status(self, view: View) -> None:
        if self._listener is None:
            return  # Another controller has taken over.
        ports = [self._listener.http, self._listener.https]
        published = choose_published_addresses(self._addresses)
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

    async def _clear_status(self, key: str) -> None:
        """Remove this router's address, so that a script that waits for an address waits for the new controller."""
        view = self._ingresses.get_key(key)
        entries = () if view is None else (view.status.get("loadBalancer") or {}).get("ingress") or ()
        if view is not None and any(entry.get("ip") in self._addresses for entry in entries):
            change = {"status": {"loadBalancer": {"ingress": None}}}
            try:
                await self._client.patch(INGRESSES, view.name, view.namespace, change, subresource="status")
            except (StatusError, TransportError) as error:
                self._writes.record_failure(key, error)

    # Requests

    async def _handle_request(self, request: web.BaseRequest) -> web.StreamResponse:
        table, host, path = self._table, parse_host_header(request.host), normalize_path(request.path)
        if is_acme_challenge(path):
            host = table.redirected_hosts.get(host, host)
        elif host in table.redirected_hosts:
            port = "".join(request.host.partition(":")[1:])
            return _redirect(308, f"{request.scheme}://{table.redirected_hosts[host]}{port}{request.raw_path}")
        rules = table.select_rules(host, path)
        if rules.count_steps() > MAX_INLINE_STEPS:
            async with self._matching_lock:
                match = await self.context.blocking(rules.find_match)
        else:
            match = rules.find_match()
        if match is None:
            return error_response(request, 404, "No Ingress serves this host and path.")
        if (response := self._answer_without_backend(request, match, host, path)) is not None:
            return response
        return await self._forward_request(request, match, path)

    async def _forward_request(self, request: web.BaseRequest, match: PathMatch, path: str) -> web.StreamResponse:
        backend = match.rule.backend
        endpoints = await self._backends.resolve_endpoints(backend)
        if not endpoints:
            return error_response(request, 503, self._backends.describe_missing_endpoints(backend))
        assert self._forwarder is not None
        http2 = self._backends.speaks_http2(backend, request)
        tls = self._backends.speaks_tls(backend, match.rule.options.values.get("backend-protocol", ""))
        candidates = round_robin(endpoints, next(self._round_robin))
        return await self._forwarder.forward(
            request, candidates, _build_changes(request, match, path), http2=http2, tls=tls
        )

    def _answer_without_backend(
        self, request: web.BaseRequest, match: PathMatch, host: str, path: str
    ) -> web.StreamResponse | None:
        rule = match.rule
        if rule.options.is_denied:
            return error_response(request, 403, "This Ingress asks for access control that Podium lacks.")
        if not (rule.options.values or rule.tls_hosts) or is_acme_challenge(path):
            return None
        if not request.secure and rule.requires_https(host):
            assert self._listener is not None
            port = "" if self._listener.https == 443 else f":{self._listener.https}"
            return _redirect(308, f"https://{format_url_host(host)}{port}{request.raw_path}")
        if rule.cors is not None and is_preflight(request.method, request.headers):
            return web.Response(status=204, headers=build_cors_headers(rule.cors, request.headers, is_preflight=True))
        redirect = find_redirect(rule.options, path, match.groups, request.raw_path)
        return None if redirect is None else _redirect(*redirect)


def _redirect(code: int, location: str) -> web.Response:
    return web.Response(status=code, headers={"Location": location})


def _build_changes(request: web.BaseRequest, match: PathMatch, path: str) -> ForwardingChanges | None:
    rule, target = match.rule, request.raw_path
    if path != request.path and is_acme_challenge(path):  # The backend must get the path that escaped the redirects.
        target = quote(path) + "".join(target.partition("?")[1:])
    template = rule.options.values.get("rewrite-target", rule.path)
    if template != rule.path:
        target = rewrite_target(template, match.groups, target)
    elif rule.cors is None and target == request.raw_path:
        return None

    def add_cors_headers(headers: CIMultiDict[str]) -> None:
        if rule.cors is not None:
            vary = ", ".join([*headers.getall("Vary", ()), "Origin"])
            headers.update(build_cors_headers(rule.cors, request.headers, is_preflight=False) | {"Vary": vary})

    return ForwardingChanges(target, lambda headers: None, add_cors_headers)


def _find_published_ports(ingresses: Iterable[View]) -> Sequence[int]:
    """The HTTP port and the HTTPS port in the status of an Ingress; empty if the usual ports were in use."""
    entries = (entry for view in ingresses for entry in (view.status.get("loadBalancer") or {}).get("ingress") or ())
    port_lists = ([port.get("port", 0) for port in entry.get("ports") or ()] for entry in entries)
    return next((ports for ports in port_lists if len(ports) == 2 and all(0 < port < 2**16 for port in ports)), ())


def choose_published_addresses(addresses: Sequence[str]) -> list[str]:
    """The first address of each IP family, that of IPv4 first. A loopback address is not published beside another."""
    families = ([address for address in addresses if (":" in address) is is_ipv6] for is_ipv6 in (False, True))
    first = [family[0] for family in families if family]
    return [address for address in first if not ip_address(address).is_loopback] or first


def _choose_ingress_update_time(old: View | None, new: View | None) -> Iterable[str]:
    """Another address in the status starts no update, because each member has a router with its own address."""
    keys = choose_update_time(old, new)
    if keys == UPDATE_LATER and new is not None and (new.status.get("loadBalancer") or {}).get("ingress"):
        return ()
    return keys
