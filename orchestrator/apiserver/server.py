"""The API server's actor. It never waits for a request, so that a slow one delays no other.

Its only state is a mirror of the kinds that decide about requests, fed by watches of the store. It receives
``ApiRequest`` and ``BatchRequest`` (``orchestrator.client.protocol``); watches are served by the store itself.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, assert_never

from actors import Actor, Exit, Ref
from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.schema import schema
from orchestrator.api.usage import Measure
from orchestrator.apimachinery import errors
from orchestrator.apiserver.admission.plugins import Plugin, built_in
from orchestrator.apiserver.admission.policies.plugins import Policies
from orchestrator.apiserver.admission.quota import Quotas
from orchestrator.apiserver.admission.webhooks.client import WebhookClient
from orchestrator.apiserver.admission.webhooks.endpoints import Endpoints
from orchestrator.apiserver.admission.webhooks.plugins import Webhooks
from orchestrator.apiserver.aggregation.servers import Servers
from orchestrator.apiserver.authentication.bootstrap_tokens import BootstrapTokens
from orchestrator.apiserver.authentication.sessions import Sessions
from orchestrator.apiserver.authn import Authenticator, TokenReader
from orchestrator.apiserver.authorizer import Authorizer
from orchestrator.apiserver.bootstrap.endpoints import Server
from orchestrator.apiserver.bootstrap.objects import bootstrap_objects
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.conversion.converter import Converter
from orchestrator.apiserver.conversion.reading import reader
from orchestrator.apiserver.dispatch import Handler, Handlers
from orchestrator.apiserver.door_messages import (
    DEFINE_SECONDS,
    Authenticate,
    Authorize,
    Define,
    Defined,
    Fetch,
    Fetched,
    FindBackend,
    FindPast,
    FindServer,
    Locate,
    MakeLink,
    OpenSession,
    ReadHistory,
    ReadTimeline,
    Report,
    ServerRequest,
)
from orchestrator.apiserver.endpoint_reconciler import RECONCILE_SECONDS, EndpointReconciler
from orchestrator.apiserver.first_objects import FirstObjects
from orchestrator.apiserver.flowcontrol.control import FlowControl
from orchestrator.apiserver.flowcontrol.entry import Entry
from orchestrator.apiserver.gatekeeper import Gatekeeper
from orchestrator.apiserver.listeners import connect
from orchestrator.apiserver.mirror import Mirror
from orchestrator.apiserver.nodes.feed import TAG as NODES_TAG
from orchestrator.apiserver.nodes.feed import Feed
from orchestrator.apiserver.outbound import Outbound
from orchestrator.apiserver.rbac import Rbac
from orchestrator.apiserver.reads.components import component_statuses
from orchestrator.apiserver.reads.get import get
from orchestrator.apiserver.reads.history import read_history
from orchestrator.apiserver.reads.list import list_objects
from orchestrator.apiserver.reads.measured import Measurements
from orchestrator.apiserver.reads.past import PastStorage, find_moment
from orchestrator.apiserver.reads.timeline import read_timeline
from orchestrator.apiserver.reads.watch import watch
from orchestrator.apiserver.retention import EventLeases
from orchestrator.apiserver.special.allocator import Allocator
from orchestrator.apiserver.special.eviction import evict
from orchestrator.apiserver.special.kinds import Guards
from orchestrator.apiserver.special.reviews import Reviews
from orchestrator.apiserver.special.scale import get_scale
from orchestrator.apiserver.special.token import TokenIssuer
from orchestrator.apiserver.storage import Storage
from orchestrator.apiserver.streaming.backends import Backends
from orchestrator.apiserver.streaming.locate import Locator
from orchestrator.apiserver.tokens import Tokens
from orchestrator.apiserver.uids import new_uid
from orchestrator.apiserver.writes.cache import EqualWrites
from orchestrator.apiserver.writes.collection import delete_collection
from orchestrator.apiserver.writes.commit import Commits
from orchestrator.apiserver.writes.known import Known
from orchestrator.apiserver.writes.queue import Queue
from orchestrator.apiserver.writes.requests import Requests
from orchestrator.apiserver.writes.stages import Stages
from orchestrator.apiserver.writes.write import Auditor
from orchestrator.client.node_requests import NodeRequest
from orchestrator.client.protocol import ApiRequest, BatchRequest, Response, Verb
from orchestrator.store.archive.protocol import RecorderRequest
from orchestrator.store.protocol import Changes, StoreRequest, Unwatch, Watch, WatchCredit, WatchEnded, WatchFrame

if TYPE_CHECKING:
    from orchestrator.apiserver.audit.audit import Audit
    from orchestrator.apiserver.authentication.configuration import AuthenticationConfiguration
    from orchestrator.apiserver.authorization.configuration import Authorizers

WITHDRAW_SECONDS = 1.0
"""How long a stopping server tries to remove its address from the Service."""


class ApiServer(Actor):
    """``nodes`` finds the kubelet of a node by name; ``tokens`` signs service account tokens (None: none are issued).

    ``measure`` says what pods and nodes use (None: nothing measures them). ``recorder`` has the history beyond the
    store's own (None: nothing records it). ``plugins`` run after the built-in admission plugins, ``auditors`` are
    called with each write and its response.
    """

    def __init__(
        self,
        store: Ref[StoreRequest],
        config: ServerConfig,
        *,
        tokens: Tokens | None = None,
        nodes: Callable[[str], Ref[NodeRequest]] | None = None,
        client_ca: str = "",
        measure: Measure | None = None,
        recorder: Ref[RecorderRequest] | None = None,
        plugins: Sequence[Plugin] = (),
        auditors: Sequence[Auditor] = (),
    ) -> None:
        self._storage = Storage(store)
        self._store = store
        self._config = config
        self._tokens = tokens
        self._nodes = nodes
        self._client_ca = client_ca
        self._measure = measure
        self._recorder = recorder
        self._plugins = tuple(plugins)
        self._auditors = tuple(auditors)
        self._endpoints: EndpointReconciler | None = None
        self._client: WebhookClient | None = None
        """Calls webhooks of admission and conversion."""
        self._audit: Audit | None = None
        self._outbound: Outbound | None = None
        self._entry: Entry | None = None
        self._followed: set[str] = set()
        """The mirrored prefixes that are watched."""

    async def start(self) -> None:
        config, storage, random = self._config, self._storage, self.context.random
        self._mirror, rbac, self._kinds = Mirror(), Rbac(), Catalog(schema(), random.getrandbits(48))
        allocator = Allocator(config.service_cidr, config.node_port_first, config.node_port_last, random)
        connect(self._mirror, rbac, allocator, self._kinds)
        self._definition_changed = asyncio.Event()
        self._mirror.listen("apiextensions.k8s.io", "customresourcedefinitions", self._note_definition)
        self._nodes_feed = Feed(storage, self.context.ref)
        self._authorizer = authorizer = Authorizer(rbac, enabled=config.authorize, feed=self._nodes_feed)
        self._outbound = Outbound(self.context.clock)
        if config.authorizers is not None:
            self._choose_authorizers(config.authorizers)
        readers = self._token_readers(config.authentication)
        authenticator = Authenticator(self._tokens, storage, self.context.clock, readers, config.audiences)
        if config.authentication_file or config.authorization_file:
            self._follow_files(authenticator)
        self._gatekeeper = self._gate(authenticator, authorizer)
        stages = self._write_path(authorizer, allocator)
        self._requests.handlers = self._handlers(stages, authenticator, authorizer)
        if self._flows is not None:
            self._entry = Entry(self._flows, self._requests, self._gatekeeper)
        self._locator = Locator(storage, authorizer, stages.admitted, self._nodes)
        self._servers = Servers(
            self.context,
            storage,
            self._mirror,
            authorizer,
            config.front_proxy,
            changed=self._kinds.renew,
            submit=self._requests.one,
        )
        self._backends = Backends(storage, authorizer, stages.admitted, self._nodes, random)
        firsts = FirstObjects(self.context, storage, self._kinds, self._new_uid)
        await firsts.create(bootstrap_objects(config, self._client_ca))
        self._mirror.listen("", "services", firsts.keep_service(config))
        own = Server(config.advertise_port, config.advertise_address)
        self._endpoints = EndpointReconciler(storage, self.context.clock, own, self._new_uid)
        if config.several:
            self.context.task(self._keep_endpoints(self._endpoints), "endpoints")
        else:
            await self._endpoints.alone()
        await self._follow_added()

    def _choose_authorizers(self, authorizers: Authorizers) -> None:
        """Let ``authorizers`` decide about callers over HTTPS."""
        from orchestrator.apiserver.authorization.chain import Chain

        assert self._outbound is not None
        built_in = {"Node": self._authorizer.node_allows, "RBAC": self._authorizer.rbac.allows}
        self._authorizer.chain = Chain(authorizers, built_in, self._outbound, self.context.clock)

    def _token_readers(self, authentication: AuthenticationConfiguration | None) -> tuple[TokenReader, ...]:
        """The authenticators for bearer tokens that this server did not issue."""
        config, clock, outbound = self._config, self.context.clock, self._outbound
        assert outbound is not None
        readers: list[TokenReader] = []
        if config.bootstrap_tokens:
            readers.append(BootstrapTokens(self._storage, clock))
        if authentication is not None:
            from orchestrator.apiserver.authentication.issuer import JwtIssuer

            readers += [JwtIssuer(jwt, outbound, clock) for jwt in authentication.jwt]
        if config.token_webhook is not None:
            from orchestrator.apiserver.authentication.webhook import TokenWebhook

            readers.append(TokenWebhook(*config.token_webhook, outbound, clock))
        return tuple(readers)

    def _follow_files(self, authenticator: Authenticator) -> None:
        """Reload the authentication and authorization files whenever they change."""
        from orchestrator.apiserver.reloading import follow, load_authentication, load_authorizers

        config, clock = self._config, self.context.clock

        def authenticate(found: AuthenticationConfiguration) -> None:
            authenticator.others = self._token_readers(found)

        if config.authentication_file and config.authentication is not None:
            read = partial(load_authentication, first=config.authentication)
            self.context.task(follow(Path(config.authentication_file), read, authenticate, clock), "authentication")
        if config.authorization_file and config.authorizers is not None:
            chain = partial(load_authorizers, first=config.authorizers)
            path = Path(config.authorization_file)
            self.context.task(follow(path, chain, self._choose_authorizers, clock), "authorization")

    def _gate(self, authenticator: Authenticator, authorizer: Authorizer) -> Gatekeeper:
        config = self._config
        rule = config.authentication.anonymous if config.authentication else None
        anonymous = config.anonymous if rule is None else rule.enabled
        paths = frozenset(one.path for one in rule.conditions) if rule else frozenset()
        sessions = Sessions(self._tokens.derived_secret("sessions of the web page") if self._tokens else None)
        return Gatekeeper(
            authenticator,
            authorizer,
            sessions,
            self.context.clock,
            config.audiences,
            anonymous=anonymous,
            open_paths=paths,
        )

    def _write_path(self, authorizer: Authorizer, allocator: Allocator) -> Stages:
        """Build the components of the write path (the package ``writes``)."""
        context, config, storage, mirror = self.context, self._config, self._storage, self._mirror
        known = Known()
        leases = EventLeases(config.event_ttl_seconds)
        commits = Commits(storage, mirror, known, leases, context.clock)
        quotas = Quotas(mirror, partial(commits.put, actor="quota")) if "ResourceQuota" in config.admission else None
        endpoints = Endpoints(storage, mirror, context.clock, context.random)
        self._client = client = WebhookClient(endpoints, context.clock)
        self._converter = converter = Converter(client, self._kinds, context.random)
        webhooks = Webhooks(
            client, converter, mirror, self._kinds, authorizer, context.random, lambda: stages.forget_plans()
        )
        policies = Policies(mirror, self._kinds, authorizer, lambda: stages.forget_plans())
        dynamic = [plugin for plugin in (*policies.plugins, *webhooks.plugins) if plugin.name in config.admission]
        plugins = (*built_in(mirror, storage, config, authorizer), *dynamic, *self._plugins)
        if config.audit is not None:
            from orchestrator.apiserver.audit.audit import Audit

            assert self._outbound is not None
            self._audit = Audit(config.audit, context, self._kinds, authorizer, self._new_uid, self._outbound)
            self._auditors += (self._audit.annotate,)
        guards = Guards(authorizer, allocator, mirror)
        stages = Stages(self._kinds, known, plugins, guards, quotas, commits, context.random, converter, self._auditors)
        equal = EqualWrites(mirror, context.random, enabled=config.reuse_equal_writes)
        queue = Queue(context, stages, equal, known, mirror, storage, joins=config.joins_updates)
        self._flows = FlowControl(mirror, self._follow_added, config.seats) if config.seats else None
        self._requests = Requests(context, self._kinds, authorizer, stages, queue, self._audit, self._flows)
        return stages

    def _handlers(self, stages: Stages, authenticator: Authenticator, authorizer: Authorizer) -> Handlers:
        """Build the handlers of the requests that write no object of their own."""
        storage, kinds, requests, audiences = self._storage, self._kinds, self._requests, self._config.audiences

        def reads(handler: Callable[..., Awaitable[Response]], *more: Any) -> Handler:
            """Wrap a read handler, so that it is called with the storage, the arguments ``more`` and the request."""
            return lambda call: handler(
                reader(self._at(call.options.at) if call.options.at else storage, self._converter, call.resource),
                *more,
                call,
            )

        read = reads(get)
        issuer = TokenIssuer(stages.admitted, storage, kinds, self._tokens, audiences)
        return Handlers(
            {
                Verb.GET: read,
                Verb.LIST: reads(list_objects),
                Verb.WATCH: reads(watch, self.context.spawn),
                Verb.DELETECOLLECTION: reads(delete_collection, requests.submit_all),
            },
            {
                ("scale", Verb.GET): reads(get_scale),
                ("eviction", Verb.CREATE): partial(evict, storage, kinds, stages.admitted, requests.submit),
                ("token", Verb.CREATE): partial(issuer.issue, self._new_uid),
                **{(name, Verb.GET): read for name in ("status", "approval", "ephemeralcontainers", "resize")},
            },
            review=Reviews(stages.admitted, authenticator, authorizer, audiences).answer,
            measured=Measurements(storage, kinds, self._measure).answer,
            components=partial(component_statuses, storage),
        )

    def _at(self, revision: int) -> Storage:
        """The store as it was at ``revision``."""
        return PastStorage(self._recorder or self._store, revision)

    def _new_uid(self) -> str:
        return new_uid(self.context.random)

    async def receive(self, message: ServerRequest | WatchFrame) -> Any:
        match message:
            case ApiRequest() if self._entry is not None and self._entry.defers(message):
                return self.context.later(self._entry.first(message))
            case ApiRequest():
                return self.context.later(self._requests.one(message))
            case BatchRequest():
                return self.context.later(self._requests.many(message))
            case Changes() if message.tag.startswith(NODES_TAG):
                self._nodes_feed.apply(message)
                await self._store.tell(WatchCredit(message.watch, 1))
            case Changes():
                self._mirror.apply(message.revision, message.events)
                await self._follow_added()
                await self._store.tell(WatchCredit(message.watch, 1))
            case WatchEnded():
                if message.tag.startswith(NODES_TAG):
                    await self._nodes_feed.follow(message.tag.removeprefix(NODES_TAG))
                # An unknown tag belongs to a watch from before this actor's restart.
                elif message.tag in self._followed:
                    await self._follow(message.tag)
            case WatchCredit() | Unwatch():
                self._store.tell_nowait(message)
            case Authenticate():
                return self.context.later(self._gatekeeper.authenticate(message))
            case Authorize():
                return self.context.later((self._entry or self._gatekeeper).authorize_path(message))
            case ReadHistory():
                return self.context.later(
                    read_history(self._storage, self._recorder, self._authorizer, self._kinds, message)
                )
            case ReadTimeline():
                return self.context.later(
                    read_timeline(self._storage, self._recorder, self._authorizer, self._kinds, message)
                )
            case FindPast():
                return self.context.later(find_moment(self._recorder, message.text, self.context.clock.time()))
            case MakeLink():
                return self._gatekeeper.make_link(message)
            case OpenSession():
                return self._gatekeeper.open_session(message)
            case Locate():
                return self.context.later(self._locator.locate(message))
            case FindBackend():
                return self.context.later(self._backends.find(message))
            case FindServer():
                return self.context.later(self._servers.find(message))
            case Fetch():
                return self.context.later(self._fetch(message))
            case Report():
                if self._audit is not None:
                    self._audit.report(message)
            case Define():
                if message.wait and message.generation == self._kinds.generation:
                    return self.context.later(self._redefined(message, self._definition_changed))
                return self._defined(message)
            case _:
                assert_never(message)
        return None

    def _defined(self, message: Define) -> Defined:
        if message.generation == self._kinds.generation:
            return Defined()
        return Defined(self._kinds.since(message.generation), self._servers.apis())

    async def _redefined(self, message: Define, changed: asyncio.Event) -> Defined:
        """Answer a ``Define`` when a definition has changed, or after ``DEFINE_SECONDS`` at the latest."""
        limit = self.context.clock.call_later(DEFINE_SECONDS, self._answer_waiting)
        try:
            await changed.wait()
        finally:
            limit.cancel()
        return self._defined(message)

    def _note_definition(self, key: str, before: Any, after: Any) -> None:
        self._answer_waiting()

    def _answer_waiting(self) -> None:
        """Wake all ``Define`` requests that wait for a CustomResourceDefinition to change."""
        self._definition_changed.set()
        self._definition_changed = asyncio.Event()

    async def _fetch(self, message: Fetch) -> Fetched:
        """What the HTTPS front end needs to know of the server itself."""
        match message.what:
            case "jwks":
                return Fetched(self._tokens.jwks() if self._tokens else None)
            case "openid":
                return Fetched(self._tokens.discovery() if self._tokens else None)
            case "flows":
                return Fetched(self._flows.figures() if self._flows is not None and self._flows.ready else {})
            case "ready":
                await self._storage.get(["core/namespaces/default"])
                return Fetched({})
        return Fetched(None)

    # This server's address in the Service ``default/kubernetes``

    async def _keep_endpoints(self, endpoints: EndpointReconciler) -> None:
        while True:
            try:
                await endpoints.reconcile()
            except errors.StatusError as error:
                self.context.log.warning("its address is not kept in default/kubernetes", reason=str(error))
            await self.context.clock.sleep(RECONCILE_SECONDS)

    async def stop(self, exit: Exit) -> None:
        """Close the audit log and the connections to webhooks, and remove this server's address from the Service.

        If the store has no quorum, the address expires with its lease.
        """
        if self._client is not None:
            await self._client.close()
        if self._audit is not None:
            await self._audit.close()
        if self._outbound is not None:
            await self._outbound.close()
        if self._endpoints is not None:
            with suppress(errors.StatusError, TimeoutError):
                await asyncio.wait_for(self._endpoints.withdraw(), WITHDRAW_SECONDS)

    # The mirror of the objects that authorization and admission need

    async def _follow_added(self) -> None:
        """Follow the prefixes that are mirrored, but not watched yet."""
        while added := [prefix for prefix in self._mirror.prefixes if prefix not in self._followed]:
            self._followed.update(added)
            for prefix in added:
                await self._follow(prefix)

    async def _follow(self, prefix: str) -> None:
        """List a mirrored prefix and watch it from there."""
        mirror = self._mirror
        reply = await self._storage.range(prefix)
        for value in reply.values:
            mirror.put(value.key, value.parts, value.mod_revision)
        mirror.keep_only(prefix, {value.key for value in reply.values}, reply.revision)
        await self._storage.watch(Watch(self.context.ref, prefix, revision=reply.revision, tag=prefix))
