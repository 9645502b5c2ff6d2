"""The actor of the Ingress router. It owns the listener and the table, and follows the objects."""

import asyncio
import ssl
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import partial
from typing import Any

from actors import Actor, Exit
from orchestrator.api.ingress import (
    BORROWED_CLASSES,
    CONTROLLER,
    INGRESS_CLASS,
    get_class_name,
    is_built_in_class,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.boundary import Guard, ObjectBoundary
from orchestrator.client.client import Client
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import INGRESSCLASSES, INGRESSES, SECRETS
from orchestrator.client.messages import Enqueue
from orchestrator.client.recorder import WARNING, EventRecorder, InvolvedObject, build_involved_object
from orchestrator.client.view import View
from orchestrator.health import BackgroundWork
from orchestrator.network.changes import ChangeLog, replace_entries
from orchestrator.network.classes import ensure_class
from orchestrator.network.ingress.backends import BackendResolver, ClusterNames
from orchestrator.network.ingress.certificates import CertificateSelector, make_server_context
from orchestrator.network.ingress.guard import Network
from orchestrator.network.ingress.host_certificates import SECRET_PREFIX, HostCertificates
from orchestrator.network.ingress.listener import IngressListener, PodEntrance
from orchestrator.network.ingress.requests import RequestHandler
from orchestrator.network.ingress.routing import IngressRouting, compute_routing
from orchestrator.network.ingress.statuses import StatusWriter, choose_published_addresses, find_published_ports
from orchestrator.network.ingress.table import (
    IngressTable,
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
CLASS_PREFIX = "class:"
"""Distinguishes the keys of IngressClasses from the keys of Ingresses."""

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
    ``ingress.fallback``. ``entrance`` is given if pods reach none of ``addresses``.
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
        entrance: PodEntrance | None = None,
    ) -> None:
        self._entrance = entrance
        self._entrance_task: asyncio.Task[None] | None = None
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
        self._served: dict[str, Object] = {}
        self._access_problems: dict[str, str] = {}
        self._listener: IngressListener | None = None
        self._requests: RequestHandler | None = None
        self._selector: CertificateSelector | None = None
        self._context_by_host: dict[str, ssl.SSLContext] = {}
        self._certificates = HostCertificates(self._context_by_host, self._guard, self._warn_once)
        self._reported: dict[str, set[tuple[str, str]]] = {}
        """For each Ingress, its uid and the text of each warning that has already been recorded."""
        self._writes = WriteQueue(INGRESS_STATUS)

    async def start(self) -> None:
        ref, subscribe, wrap_keys = self.context.ref, self._informers.subscribe, self._changes.wrap_keys
        self._boundary = ObjectBoundary(self.context, self._recorder, "the Ingress router", self._retry_ingress)
        self._routes = PartialUpdater[Object](
            UpdateTarget(self._apply_routing, self._compute_routing, self._describe_ingress), self._boundary
        )
        self._backends = await BackendResolver.from_informers(self._informers, self._allowed_networks, self._names)
        self._classes = await subscribe(INGRESSCLASSES, ref, wrap_keys(choose_update_time, CLASS_PREFIX), "classes")
        secret_keys = self._changes.follow_lookups(self._certificates.secrets.values, SECRET_PREFIX, UPDATE_NOW)
        self._secrets = await subscribe(SECRETS, ref, secret_keys, "secrets")
        self._ingresses = await subscribe(INGRESSES, ref, wrap_keys(_choose_ingress_update_time), "ingresses")
        published = choose_published_addresses(self._addresses)
        self._statuses = StatusWriter(
            self.context,
            self._client,
            self._recorder,
            self._ingresses,
            self._writes,
            addresses=self._addresses,
            published=published,
        )
        if not self._is_fallback:
            self.context.task(self._create_ingress_class(), "ingress class")

    async def stop(self, exit: Exit) -> None:
        await self._close_listener()

    async def _close_listener(self) -> None:
        if self._entrance_task is not None:
            self._entrance_task.cancel()
        if self._listener is not None:
            await self._listener.close()
            self._statuses.ports = []
        if self._requests is not None:
            await self._requests.close()
        self._listener = self._requests = None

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
            await self._start_listener(find_published_ports(ingresses.values()) if self._keeps_ports else ())
        self._update_certificates({key: ingresses.get(key) for key in keys})
        writes.update(dict.fromkeys(keys))
        for key, view in ingresses.items():
            writes[key] = guard_write(self._guard(view, "status"), partial(self._statuses.write_status, view))
        if self._is_replaced():
            await self._close_listener()
            writes.update({key: partial(self._statuses.clear_status, key) for key in owned})

    def _is_replaced(self) -> bool:
        return self._is_fallback and any(view.spec.get("controller") != CONTROLLER for view in self._classes.list())

    def _take_changed_keys(self) -> Collection[str]:
        changed = self._changes.take_keys()
        if changed is None or any(key.startswith(CLASS_PREFIX) for key in changed):
            changed = [*self._ingresses.keys(), *self._served]
        keys = [*self._writes.failed_keys]
        for key in changed:
            keys += self._certificates.secrets.get_keys(key) if key.startswith(SECRET_PREFIX) else (key,)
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
        self._requests = RequestHandler(self.context, lambda: self._table, self._backends)
        pair = await self.context.blocking(self._default_pair)
        self._selector = CertificateSelector(make_server_context(*pair), self._default_pair)
        self._selector.hosts = self._context_by_host
        self._listener = IngressListener(self._requests.handle, self._addresses, self._selector.default_context)
        await self._listener.open(self._ports, published_ports)
        if self._entrance is not None:
            self._entrance_task = self.context.task(self._listener.serve_pods(self._entrance), "entrance for pods")
        self._requests.https_port = self._listener.https
        self._statuses.ports = [self._listener.http, self._listener.https]
        for wanted, port in zip(self._ports, self._statuses.ports, strict=True):
            if wanted not in (0, port):
                CONFIGURED_PORTS.report_failure(f"cannot be opened, so {port} is used", subject=f"port {wanted}")
        self.context.log.info("serving Ingresses", http=self._listener.http, https=self._listener.https)

    def _update_certificates(self, ingresses: Mapping[str, View | None]) -> None:
        if self._certificates.update(ingresses, self._secrets) and self._listener and self._selector:
            self._listener.drain_stale_tls_connections(self._selector.list_current_contexts())

    def _warn_once(self, view: View, reason: str, text: str, revision: int = 0) -> None:
        """Repeat the Event for each ``revision`` of its cause, so that ``podium why`` sees that the cause lasts."""
        reported = self._reported.setdefault(view.key, set())
        if (key := (view.uid, f"{revision} {text}")) not in reported:
            reported.add(key)
            self._recorder.event(build_involved_object(INGRESSES, view), WARNING, reason, text, action="Serving")


def _choose_ingress_update_time(old: View | None, new: View | None) -> Iterable[str]:
    """Another address in the status starts no update, because each member has a router with its own address."""
    keys = choose_update_time(old, new)
    if keys == UPDATE_LATER and new is not None and (new.status.get("loadBalancer") or {}).get("ingress"):
        return ()
    return keys
