"""The API server's actor. It never waits for a request, so that a slow one delays no other.

Its only state is a mirror of the kinds that decide about requests, fed by watches of the store. It receives
``ApiRequest`` and ``BatchRequest`` (``orchestrator.client.protocol``); watches are served by the store itself.
"""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, assert_never

from actors import Actor, Context, Exit, Ref
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.usage import UsageProvider
from orchestrator.apimachinery import errors
from orchestrator.apiserver.admission.plugins import Plugin, build_builtin_plugins
from orchestrator.apiserver.admission.policies.plugins import PolicyAdmission
from orchestrator.apiserver.admission.quota import QuotaAdmission
from orchestrator.apiserver.admission.webhooks.client import WebhookClient
from orchestrator.apiserver.admission.webhooks.endpoints import EndpointResolver
from orchestrator.apiserver.admission.webhooks.plugins import WebhookAdmission
from orchestrator.apiserver.aggregation.servers import AggregatedServerRegistry
from orchestrator.apiserver.authentication.authenticator import TokenAuthenticator, TokenReader, TokenReviewer
from orchestrator.apiserver.authentication.bootstrap_tokens import BootstrapTokenReader
from orchestrator.apiserver.authentication.node_recovery import NodeRecoveryAuthenticator
from orchestrator.apiserver.authentication.request_authenticator import RequestAuthenticator
from orchestrator.apiserver.authentication.sessions import SessionRegistry
from orchestrator.apiserver.authentication.tokens import TokenSigner
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.nodes.feed import TAG as NODES_TAG
from orchestrator.apiserver.authorization.nodes.feed import NodeRelationsWatcher
from orchestrator.apiserver.authorization.rbac import RbacAuthorizer, RequestAttributes
from orchestrator.apiserver.bootstrap.default_objects import DefaultObjectReconciler
from orchestrator.apiserver.bootstrap.endpoint_reconciler import RECONCILE_SECONDS, EndpointReconciler
from orchestrator.apiserver.bootstrap.endpoints import ServerAddress
from orchestrator.apiserver.bootstrap.misplaced_objects import remove_misplaced_objects
from orchestrator.apiserver.bootstrap.objects import build_bootstrap_objects
from orchestrator.apiserver.call import Call, error_response
from orchestrator.apiserver.config import ADMISSION_ORDER, ServerConfig, ServerIdentity
from orchestrator.apiserver.conversion.converter import WebhookConverter
from orchestrator.apiserver.conversion.reading import storage_for_reading
from orchestrator.apiserver.flowcontrol.control import FlowControl
from orchestrator.apiserver.flowcontrol.gate import FlowControlGate
from orchestrator.apiserver.flowcontrol.reservations import WriteAuthorizer
from orchestrator.apiserver.frontend_messages import (
    DEFINE_SECONDS,
    Authenticate,
    Authorize,
    AuthorizeResource,
    AuthorizeWrite,
    CloseSession,
    DefinitionsReply,
    FetchServerInfo,
    FindBackend,
    FindRevision,
    FindServer,
    GetDefinitions,
    LocatePod,
    MakeLink,
    OpenSession,
    ReadHistory,
    ReadTimeline,
    ReleaseSeat,
    ReportAuditStage,
    ServerInfo,
    ServerRequest,
)
from orchestrator.apiserver.handler_table import Handler, HandlerTable
from orchestrator.apiserver.listeners import connect_mirror_listeners
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.mirror_feed import PrefixFeed, StampedFeed, StampSlot
from orchestrator.apiserver.offloading import Offloader, is_simulated
from orchestrator.apiserver.outbound import OutboundClient
from orchestrator.apiserver.reads.components import serve_component_statuses
from orchestrator.apiserver.reads.get import get_object
from orchestrator.apiserver.reads.history import read_history
from orchestrator.apiserver.reads.list import list_objects
from orchestrator.apiserver.reads.local import LocalReader
from orchestrator.apiserver.reads.past import VisiblePastStoreClient, find_past_revision
from orchestrator.apiserver.reads.resource_metrics import ResourceMetricsHandler
from orchestrator.apiserver.reads.timeline import read_timeline
from orchestrator.apiserver.reads.visibility import HistoryVisibility
from orchestrator.apiserver.reads.watch import start_watch
from orchestrator.apiserver.registry.allocator import ServiceAllocator
from orchestrator.apiserver.registry.eviction import evict_pod
from orchestrator.apiserver.registry.kinds import KindChecks
from orchestrator.apiserver.registry.reviews import ReviewHandler
from orchestrator.apiserver.registry.scale import get_scale
from orchestrator.apiserver.registry.token import TokenIssuer
from orchestrator.apiserver.resource_lookup import serve_discovery
from orchestrator.apiserver.retention import EventLeases
from orchestrator.apiserver.storage import StoreClient
from orchestrator.apiserver.streaming.backends import ProxyBackendResolver
from orchestrator.apiserver.streaming.locate import PodLocator
from orchestrator.apiserver.uids import new_uid
from orchestrator.apiserver.writes.allocation_guard import AllocationGuard
from orchestrator.apiserver.writes.commit import WriteCommitter
from orchestrator.apiserver.writes.delete_collection import delete_collection
from orchestrator.apiserver.writes.dispatcher import RequestDispatcher
from orchestrator.apiserver.writes.last_value_cache import LastValueCache
from orchestrator.apiserver.writes.no_op_cache import NoOpCache
from orchestrator.apiserver.writes.queue import WriteQueue
from orchestrator.apiserver.writes.stages import WritePipeline
from orchestrator.apiserver.writes.template_cache import WriteTemplateCache
from orchestrator.apiserver.writes.write import Auditor
from orchestrator.client.nodes.requests import NodeRequest
from orchestrator.client.protocol import ApiRequest, BatchReply, BatchRequest, Response, Verb
from orchestrator.health import BackgroundWork
from orchestrator.store.archive.protocol import RecorderRequest
from orchestrator.store.local_access import KeyReader, LocalAccess
from orchestrator.store.protocol import Changes, StoreRequest, Unwatch, WatchCredit, WatchEnded, WatchFrame

if TYPE_CHECKING:
    from orchestrator.apiserver.admission.matching.index import CoverageIndex
    from orchestrator.apiserver.admission.static_manifests import StaticManifests
    from orchestrator.apiserver.audit.audit import RequestAuditor
    from orchestrator.apiserver.authentication.configuration import AuthenticationConfiguration
    from orchestrator.apiserver.authentication.issuer import JwtIssuer
    from orchestrator.apiserver.authorization.configuration import Authorizers

WITHDRAW_SECONDS = 1.0
"""How long a stopping server tries to remove its address from the Service."""
OWN_ENDPOINT = BackgroundWork(
    "api-endpoint",
    "this API server's address is not kept in the Service default/kubernetes",
    "check that the store has a majority and free space",
)


class ApiServer(Actor):
    """The actor that serves the Kubernetes API.

    ``nodes`` finds the kubelet of a node by name; ``tokens`` signs service account tokens (None: none are issued).
    ``measure`` says what pods and nodes use (None: nothing measures them). ``recorder`` has the history beyond the
    store's own (None: nothing records it). ``plugins`` run after the built-in admission plugins, and ``auditors`` are
    called with each write and its response. ``local_store`` reads the store without a message, and
    ``local_reads`` lets an HTTP server of this process do the same with this server. ``data_dir`` receives the objects
    that the start removes from the store (None: a temporary directory). With ``stamp_slot``, a request waits until the
    mirror has the writes of the other servers of this daemon.
    """

    def __init__(
        self,
        store: Ref[StoreRequest],
        config: ServerConfig,
        *,
        tokens: TokenSigner | None = None,
        nodes: Callable[[str], Ref[NodeRequest]] | None = None,
        client_ca: str = "",
        measure: UsageProvider | None = None,
        recorder: Ref[RecorderRequest] | None = None,
        plugins: Sequence[Plugin] = (),
        auditors: Sequence[Auditor] = (),
        local_store: LocalAccess[KeyReader] | None = None,
        local_reads: LocalAccess[LocalReader] | None = None,
        data_dir: Path | None = None,
        create_mirror: Callable[[Context], ObjectMirror] = lambda context: ObjectMirror(),
        stamp_slot: StampSlot | None = None,
    ) -> None:
        self._stamp_slot = stamp_slot
        self._create_mirror = create_mirror
        self._data_dir = data_dir
        self._local_reads = local_reads
        self._storage = StoreClient(store, local_store)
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
        self._offloader: Offloader | None = None
        self._client: WebhookClient | None = None
        """Calls webhooks of admission and conversion."""
        self._audit: RequestAuditor | None = None
        self._outbound: OutboundClient | None = None
        self._entry: FlowControlGate | None = None
        self._issuers: list[JwtIssuer] = []

    async def start(self) -> None:
        config, storage, random = self._config, self._storage, self.context.random
        self._mirror, rbac, self._kinds = (
            self._create_mirror(self.context),
            RbacAuthorizer(),
            ResourceCatalog(config.features.internal_schema, random.getrandbits(48)),
        )
        allocator = ServiceAllocator(config.service_cidr, config.node_port_first, config.node_port_last, random)
        connect_mirror_listeners(self._mirror, rbac, allocator, self._kinds)
        self._stamped = self._stamp_slot and StampedFeed(self.context, storage, self._mirror, self._stamp_slot)
        self._feed = self._stamped or PrefixFeed(self.context, storage, self._mirror)
        self._definition_changed = asyncio.Event()
        self._mirror.add_listener("apiextensions.k8s.io", "customresourcedefinitions", self._on_definition_changed)
        self._nodes_feed = NodeRelationsWatcher(storage, self.context.ref)
        self._authorizer = authorizer = Authorizer(
            rbac, enabled=config.authorize, feed=self._nodes_feed, gates=config.features.gates
        )
        self._outbound = OutboundClient(self.context.clock)
        if config.authorizers is not None:
            self._install_authorizers(config.authorizers)
        readers = self._build_token_readers(config.authentication)
        authenticator = TokenAuthenticator(
            self._tokens, storage, self.context.clock, readers, config.audiences, self._build_token_webhook()
        )
        if config.authentication_file or config.authorization_file:
            self._watch_config_files(authenticator)
        self._request_authenticator = self._build_request_authenticator(authenticator, authorizer)
        stages = self._build_write_path(authorizer, allocator)
        self._requests.handlers = self._build_handlers(stages, authenticator, authorizer)
        if self._flows is not None:
            self._entry = FlowControlGate(self._flows, self._requests, authorizer)
        self._write_authorizer = WriteAuthorizer(authorizer, self._flows)
        self._locator = PodLocator(
            storage, authorizer, stages.admit_without_storing, self._nodes, config.features.gates
        )
        self._backends = ProxyBackendResolver(storage, authorizer, stages.admit_without_storing, self._nodes, random)
        await self._start_cluster_duties()
        await self._feed.watch_added_prefixes()
        self._offer_local_reads()
        if config.identity and "APIServerIdentity" in config.features.gates and not is_simulated(self.context.clock):
            self.context.task(self._publish_identity(config.identity), "identity")

    async def _start_cluster_duties(self) -> None:
        """Start the work that one server does for all processes of a daemon."""
        config, storage = self._config, self._storage
        self._servers = AggregatedServerRegistry(
            self.context,
            storage,
            self._mirror,
            self._authorizer,
            config.front_proxy,
            changed=self._kinds.bump_generation,
            submit=self._requests.serve_request,
        )
        await remove_misplaced_objects(self.context, storage, self._data_dir)
        default_objects = DefaultObjectReconciler(self.context, storage, self._kinds, self._new_uid)
        await default_objects.ensure_objects(build_bootstrap_objects(config, self._client_ca))
        self._mirror.add_listener("", "services", default_objects.make_service_listener(config))
        own_address = ServerAddress(config.advertise_port, config.advertise_address)
        self._endpoints = EndpointReconciler(storage, self.context.clock, own_address, self._new_uid)
        if config.several:
            self.context.task(self._reconcile_endpoints_forever(self._endpoints), "endpoints")
        else:
            await self._endpoints.publish_sole_endpoint()

    async def _publish_identity(self, identity: ServerIdentity) -> None:
        from orchestrator.apiserver.bootstrap.identity_lease import IdentityLease

        await IdentityLease(self.context, self._storage, identity, self._new_uid).renew_forever()

    def _offer_local_reads(self) -> None:
        if self._local_reads is not None:
            handlers, clock = self._requests.handlers, self.context.clock
            reader = LocalReader(
                self._kinds, handlers, self._storage, self._authorizer, self._flows, self._audit, clock
            )
            self.context.task(self._local_reads.offer(reader), "local reads")

    def _install_authorizers(self, authorizers: Authorizers) -> None:
        """Let ``authorizers`` decide about callers over HTTPS."""
        from orchestrator.apiserver.authorization.chain import AuthorizerChain

        assert self._outbound is not None
        built_in = {"Node": self._authorizer.decide_as_node_authorizer, "RBAC": self._authorizer.rbac.allows}
        self._authorizer.chain = AuthorizerChain(authorizers, built_in, self._outbound, self.context.clock)

    def _build_token_readers(self, authentication: AuthenticationConfiguration | None) -> tuple[TokenReader, ...]:
        """The authenticators for bearer tokens that this server did not issue."""
        config, clock, outbound = self._config, self.context.clock, self._outbound
        assert outbound is not None
        readers: list[TokenReader] = [config.static_tokens] if config.static_tokens else []
        if config.bootstrap_tokens:
            readers.append(BootstrapTokenReader(self._storage, clock, on_etcd=config.on_etcd))
        if authentication is not None:
            from orchestrator.apiserver.authentication.issuer import JwtIssuer

            self._issuers = [JwtIssuer(jwt, outbound, clock) for jwt in authentication.jwt]
            readers += self._issuers
        return tuple(readers)

    def _build_token_webhook(self) -> TokenReviewer | None:
        config = self._config
        if config.token_webhook is None:
            return None
        from orchestrator.apiserver.authentication.webhook import TokenWebhook

        assert self._outbound is not None
        return TokenWebhook(*config.token_webhook, config.audiences, self._outbound, self.context.clock)

    def _watch_config_files(self, authenticator: TokenAuthenticator) -> None:
        """Reload the authentication and authorization files whenever they change."""
        from orchestrator.apiserver.reloading import reload_authentication, reload_authorizers, watch_config_file

        config, clock = self._config, self.context.clock

        def replace_token_readers(configuration: AuthenticationConfiguration) -> None:
            authenticator.others = self._build_token_readers(configuration)

        if config.authentication_file and config.authentication is not None:
            read = partial(reload_authentication, first=config.authentication)
            self.context.task(
                watch_config_file(Path(config.authentication_file), read, replace_token_readers, clock),
                "authentication",
            )
        if config.authorization_file and config.authorizers is not None:
            chain = partial(reload_authorizers, first=config.authorizers)
            path = Path(config.authorization_file)
            self.context.task(watch_config_file(path, chain, self._install_authorizers, clock), "authorization")

    def _build_request_authenticator(
        self, authenticator: TokenAuthenticator, authorizer: Authorizer
    ) -> RequestAuthenticator:
        config = self._config
        rule = config.authentication.anonymous if config.authentication else None
        anonymous = config.anonymous if rule is None else rule.enabled
        paths = frozenset(condition.path for condition in rule.conditions) if rule else frozenset()
        sessions = SessionRegistry(
            partial(self._tokens.derive_secret, "web session encryption") if self._tokens else None, self._storage
        )
        return RequestAuthenticator(
            authenticator,
            authorizer,
            sessions,
            self.context.clock,
            config.audiences,
            anonymous=anonymous,
            open_paths=paths,
            node_recovery=NodeRecoveryAuthenticator(config.keys, self._storage, self.context.clock)
            if config.keys
            else None,
        )

    def _build_write_path(self, authorizer: Authorizer, allocator: ServiceAllocator) -> WritePipeline:
        """Build the components of the write path (the package ``writes``)."""
        context, config, storage, mirror = self.context, self._config, self._storage, self._mirror
        last_values = LastValueCache()
        self._offloader = offloader = Offloader(context.clock)
        leases = EventLeases(config.event_ttl_seconds)
        addresses = AllocationGuard(storage, mirror, uses_token=config.joins_updates)
        commits = WriteCommitter(storage, mirror, last_values, leases, addresses, context.clock)
        quotas = None
        if "ResourceQuota" in config.admission:
            quotas = QuotaAdmission(mirror, storage, commits, enforces_spec=config.enforces_quota_spec)
        endpoints = EndpointResolver(storage, mirror, context.clock, context.random)
        self._client = client = WebhookClient(endpoints, context.clock)
        self._converter = converter = WebhookConverter(client, self._kinds, context.random)
        webhooks = WebhookAdmission(
            client, converter, mirror, self._kinds, authorizer, context.random, lambda: stages.forget_plans(), offloader
        )
        policies = PolicyAdmission(mirror, self._kinds, authorizer, lambda: stages.forget_plans())
        dynamic = [
            plugin
            for plugin in (*policies.enabled_plugins, *webhooks.enabled_plugins)
            if plugin.name in config.admission
        ]
        plugins = (*self._build_static_plugins(authorizer), *dynamic, *self._plugins)
        if config.audit is not None:
            from orchestrator.apiserver.audit.audit import RequestAuditor

            assert self._outbound is not None
            self._audit = RequestAuditor(config.audit, context, self._kinds, self._new_uid, self._outbound)
            self._auditors += (self._audit.add_admission_annotations,)
        guards = KindChecks(authorizer, allocator, mirror, self._kinds)
        stages = WritePipeline(
            self._kinds,
            plugins,
            guards,
            quotas,
            commits,
            context.random,
            converter,
            offloader,
            self._auditors,
        )
        for manifests in config.static_admission:
            self._follow_static_manifests(manifests, (webhooks if "Webhook" in manifests.plugin else policies).registry)
        templates = WriteTemplateCache(mirror, context.random, enabled=config.reuse_equal_writes)
        no_ops = NoOpCache(mirror, enabled=config.reuse_equal_writes)
        queue = WriteQueue(
            context, stages, templates, no_ops, last_values, mirror, storage, coalesces_updates=config.joins_updates
        )
        self._flows = FlowControl(mirror, self._feed.watch_added_prefixes, config.seats) if config.seats else None
        self._requests = RequestDispatcher(
            context, self._kinds, authorizer, stages, queue, self._audit, self._flows, config.features
        )
        return stages

    def _follow_static_manifests(self, manifests: StaticManifests, registry: CoverageIndex[Any, Any, Any]) -> None:
        """Put the webhooks or policies of a directory in force, now and after each change of the directory."""
        from orchestrator.apiserver.admission.static_manifests import load_static_manifests
        from orchestrator.apiserver.reloading import watch_config_file

        def install(current: StaticManifests) -> None:
            registry.set_static_objects(current.objects)
            self._mirror.generation += 1  # The templates of earlier writes were admitted by other rules.

        install(manifests)
        load = partial(load_static_manifests, manifests.plugin)
        self.context.task(watch_config_file(manifests.directory, load, install, self.context.clock), manifests.plugin)

    def _build_static_plugins(self, authorizer: Authorizer) -> tuple[Plugin, ...]:
        """Build the default admission plugins, and the optional ones that the configuration turns on."""
        plugins = build_builtin_plugins(self._mirror, self._storage, self._config, authorizer)
        if set(self._config.admission).issubset(ADMISSION_ORDER):
            return plugins
        from orchestrator.apiserver.admission.optional.plugins import build_optional_plugins

        return (*plugins, *build_optional_plugins(self._config.admission, self._mirror, self._kinds, authorizer))

    def _build_handlers(
        self, stages: WritePipeline, authenticator: TokenAuthenticator, authorizer: Authorizer
    ) -> HandlerTable:
        """Build the handlers of the requests that write no object of their own."""
        storage, kinds, requests, audiences = self._storage, self._kinds, self._requests, self._config.audiences

        def wrap_read_handler(handler: Callable[..., Awaitable[Response]], *more: Any) -> Handler:
            """Wrap a read handler, so that it is called with the storage, the arguments ``more`` and the request."""
            return lambda call: handler(
                storage_for_reading(
                    self._get_past_storage(call) if call.options.at else storage,
                    self._converter,
                    call,
                ),
                *more,
                call,
            )

        read = wrap_read_handler(get_object)
        return HandlerTable(
            {
                Verb.GET: read,
                Verb.LIST: wrap_read_handler(list_objects),
                Verb.WATCH: wrap_read_handler(start_watch, self.context.spawn),
                Verb.DELETECOLLECTION: wrap_read_handler(delete_collection, requests.submit_all),
            },
            {
                ("scale", Verb.GET): wrap_read_handler(get_scale),
                ("eviction", Verb.CREATE): partial(
                    evict_pod, storage, kinds, stages.admit_without_storing, requests.submit
                ),
                ("token", Verb.CREATE): self._build_token_handler(stages),
                **{(name, Verb.GET): read for name in ("status", "approval", "ephemeralcontainers", "resize")},
            },
            review=ReviewHandler(stages.admit_without_storing, authenticator, authorizer, audiences).serve_review,
            metrics=ResourceMetricsHandler(storage, kinds, self._measure).serve_metrics,
            components=partial(serve_component_statuses, storage),
        )

    def _build_token_handler(self, stages: WritePipeline) -> Handler:
        admit, audiences = stages.admit_without_storing, self._config.audiences
        return partial(TokenIssuer(admit, self._storage, self._kinds, self._tokens, audiences).issue, self._new_uid)

    def _get_past_storage(self, call: Call) -> StoreClient:
        """The store as it was at the revision of the option ``at``, as far as the caller may see it."""
        visibility = HistoryVisibility(self._storage, self._recorder, self._authorizer, call.identity)
        return VisiblePastStoreClient(self._recorder or self._store, self._storage, visibility, call)

    def _new_uid(self) -> str:
        return new_uid(self.context.random)

    async def receive(self, message: ServerRequest | WatchFrame) -> Any:
        match message:
            case ApiRequest() | BatchRequest() if self._stamped is not None and self._stamped.must_wait():
                return self.context.later(self._serve_after(self._stamped.wait_for_stamp(), message))
            case ApiRequest():
                served = self._serve_request(message)
                return served if isinstance(served, Response) else self.context.later(served)
            case BatchRequest():
                return self.context.later(self._requests.serve_batch_request(message))
            case Changes() if message.tag.startswith(NODES_TAG):
                self._nodes_feed.apply_watch_frame(message)
                await self._store.tell(WatchCredit(message.watch, 1))
            case Changes():
                await self._feed.apply_frame(message)
            case WatchEnded() if message.tag.startswith(NODES_TAG):
                await self._nodes_feed.list_and_watch(message.tag.removeprefix(NODES_TAG))
            case WatchEnded():
                await self._feed.replace_watch(message)
            case WatchCredit() | Unwatch():
                self._store.tell_nowait(message)
            case Authenticate():
                return self.context.later(self._request_authenticator.authenticate(message))
            case Authorize() if self._entry is not None:
                return self.context.later(self._entry.authorize_path(message))
            case Authorize(identity, verb, path):
                return self.context.later(self._authorizer.build_reply(identity, RequestAttributes(verb, path=path)))
            case AuthorizeResource():
                return self.context.later(self._authorizer.build_reply(message.identity, message.attributes))
            case AuthorizeWrite():
                return self.context.later(self._write_authorizer.authorize_write(message))
            case ReleaseSeat():
                self._write_authorizer.release_seat(message.seat)
            case ReadHistory():
                return self.context.later(
                    read_history(self._storage, self._recorder, self._authorizer, self._kinds, message)
                )
            case ReadTimeline():
                return self.context.later(
                    read_timeline(self._storage, self._recorder, self._authorizer, self._kinds, message)
                )
            case FindRevision():
                return self.context.later(find_past_revision(self._recorder, message.text, self.context.clock.time()))
            case MakeLink():
                return self.context.later(self._request_authenticator.issue_login_link(message))
            case OpenSession():
                return self.context.later(self._request_authenticator.open_session(message))
            case CloseSession():
                return self.context.later(self._request_authenticator.close_session(message))
            case LocatePod():
                return self.context.later(self._locator.locate(message))
            case FindBackend():
                return self.context.later(self._backends.find_backend(message))
            case FindServer():
                return self.context.later(self._servers.find_server(message))
            case FetchServerInfo():
                return self.context.later(self._fetch_server_info(message))
            case ReportAuditStage():
                if self._audit is not None:
                    self._audit.record_reported_stage(message)
            case GetDefinitions():
                if message.wait and message.generation == self._kinds.generation:
                    return self.context.later(self._wait_for_definitions(message, self._definition_changed))
                return self._build_definitions_reply(message)
            case _:
                assert_never(message)
        return None

    def _serve_request(
        self, message: ApiRequest
    ) -> Response | Coroutine[Any, Any, Response] | asyncio.Future[Response]:
        if self._entry is not None and self._entry.must_defer(message):
            return self._entry.load_config_and_submit(message)
        if not message.request.target.resource and not message.identity.remote:
            return serve_discovery(self._kinds, message.request)
        return self._requests.serve_request(message)

    async def _serve_after(self, turn: Awaitable[None], message: ApiRequest | BatchRequest) -> Response | BatchReply:
        try:
            await turn
        except errors.StatusError as error:
            if isinstance(message, ApiRequest):
                return error_response(error)
            return BatchReply([[error_response(error)] * len(batch.requests) for batch in message.batches])
        if isinstance(message, BatchRequest):
            return await self._requests.serve_batch_request(message)
        served = self._serve_request(message)
        return served if isinstance(served, Response) else await served

    def _build_definitions_reply(self, message: GetDefinitions) -> DefinitionsReply:
        if message.generation == self._kinds.generation:
            return DefinitionsReply()
        return DefinitionsReply(self._kinds.changes_since(message.generation), self._servers.list_apis())

    async def _wait_for_definitions(self, message: GetDefinitions, changed: asyncio.Event) -> DefinitionsReply:
        """Reply to ``GetDefinitions`` when a definition has changed, or after ``DEFINE_SECONDS`` at the latest."""
        limit = self.context.clock.call_later(DEFINE_SECONDS, self._wake_definition_waiters)
        try:
            await changed.wait()
        finally:
            limit.cancel()
        return self._build_definitions_reply(message)

    def _on_definition_changed(self, key: str, before: Any, after: Any) -> None:
        self._wake_definition_waiters()

    def _wake_definition_waiters(self) -> None:
        """Wake all ``GetDefinitions`` requests that wait for a CustomResourceDefinition to change."""
        self._definition_changed.set()
        self._definition_changed = asyncio.Event()

    async def _fetch_server_info(self, message: FetchServerInfo) -> ServerInfo:
        """What the HTTPS front end needs to know of the server itself."""
        match message.what:
            case "jwks":
                return ServerInfo(self._tokens.jwks() if self._tokens else None)
            case "openid":
                return ServerInfo(self._tokens.discovery_document() if self._tokens else None)
            case "flows":
                return ServerInfo(
                    self._flows.collect_metrics() if self._flows is not None and self._flows.ready else {}
                )
            case "issuers":
                return ServerInfo({"issuers": [issuer.describe_fetches() for issuer in self._issuers]})
            case "ready":
                await self._storage.get(["core/namespaces/default"])
                return ServerInfo({})
        return ServerInfo(None)

    # This server's address in the Service ``default/kubernetes``

    async def _reconcile_endpoints_forever(self, endpoints: EndpointReconciler) -> None:
        while True:
            try:
                await endpoints.reconcile()
                OWN_ENDPOINT.report_success()
            except errors.StatusError as error:
                self.context.log.warning("its address is not kept in default/kubernetes", reason=str(error))
                OWN_ENDPOINT.report_failure(error)
            await self.context.clock.sleep(RECONCILE_SECONDS)

    async def stop(self, exit: Exit) -> None:
        """Close the audit log and the connections to webhooks, and remove this server's address from the Service.

        If the store has no quorum, the address expires with its lease.
        """
        if self._offloader is not None:
            self._offloader.close()
        if self._client is not None:
            await self._client.close()
        if self._audit is not None:
            await self._audit.close()
        if self._outbound is not None:
            await self._outbound.close()
        if self._endpoints is not None:
            with suppress(errors.StatusError, TimeoutError):
                await asyncio.wait_for(self._endpoints.withdraw_own_address(), WITHDRAW_SECONDS)
