"""Messages from ``HttpServer`` to the API server other than API requests, such as authentication and discovery."""

from typing import Any

import msgspec

from actors import Ask, Ref, Tell
from orchestrator.api.custom.catalog import DefinitionChanges
from orchestrator.apiserver.aggregation.definition import AggregatedApi, AggregatedServer
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.client.nodes.requests import NodeRequest
from orchestrator.client.protocol import ClientRequest, Identity, Request, RequestOrigin, Target
from orchestrator.store.archive.protocol import HistoryGap


class Authenticated(msgspec.Struct, frozen=True, array_like=True):
    """The result of authentication. ``identity`` is None if it failed (401).

    ``status`` is the error if impersonation is forbidden (403). ``impersonator`` is the authenticated caller if
    ``identity`` is impersonated. ``seconds`` is how long the result holds for other requests with the same token.
    ``reason`` says why authentication failed; it is for the log, not for the caller.
    """

    identity: Identity | None
    status: dict[str, Any] | None = None
    impersonator: Identity | None = None
    seconds: float = 0.0
    reason: str = ""


class Authenticate(Ask[Authenticated], wire_name="orchestrator.apiserver.door_messages.Authenticate"):
    """Authenticate a caller by the identity in a verified certificate or by a bearer token.

    ``as_*`` are the impersonation headers.
    """

    certificate: Identity | None = None
    token: str = ""
    as_user: str = ""
    as_groups: tuple[str, ...] = ()
    as_uid: str = ""
    as_extra: dict[str, list[str]] = msgspec.field(default_factory=dict)
    path: str = ""
    """The path of the URL: callers without credentials may be served on some paths only."""
    action: RequestAttributes | None = None
    """What the request does. Without an action, constrained impersonation permits nothing."""


class PastVersion(msgspec.Struct, frozen=True, array_like=True):
    """One version in the history of an object.

    ``by``: the user or component that wrote the version. ``at``: when, in Unix seconds; 0 if not recorded. ``deleted``:
    this change deleted the object, and ``object`` is its last state. ``cause``: the revision of the change to which the
    writer reacted; 0 for none. ``created``: the revision that created the object.
    """

    revision: int
    by: str
    object: dict[str, Any]
    at: float = 0.0
    deleted: bool = False
    cause: int = 0
    created: int = 0


class History(msgspec.Struct, frozen=True, array_like=True):
    """An object's ``versions``, the oldest first; or ``status``, the error response.

    Older versions may exist before the revision ``next``; 0 means that there are none. ``withheld`` says why the values
    of a Secret are masked, if they are. ``gaps`` are all gaps of the history in which the object may have changed.
    """

    versions: list[PastVersion] = []
    exists: bool = False
    status: dict[str, Any] | None = None
    next: int = 0
    withheld: str = ""
    gaps: list[HistoryGap] = []


class ReadHistory(Ask[History], wire_name="orchestrator.apiserver.door_messages.ReadHistory"):
    """Read the newest ``limit`` versions of an object, which may be deleted."""

    identity: Identity
    target: Target
    limit: int = 50
    status: bool = True
    """Whether versions in which only the status changed are included."""
    before: int = 0
    """Only versions before this revision are returned; 0 returns all."""


class PastChange(msgspec.Struct, frozen=True, array_like=True):
    """One change without its contents. ``verb``: created, changed or deleted. For the other fields see
    ``PastVersion``."""

    revision: int
    at: float
    by: str
    verb: str
    kind: str
    target: Target


class Timeline(msgspec.Struct, frozen=True, array_like=True):
    """A page of past changes, the newest first. Older changes may exist before the revision ``next``; 0 means none
    do."""

    changes: list[PastChange]
    next: int = 0
    is_restricted: bool = False
    """Whether the caller may not list every resource. It does not reveal whether hidden changes exist."""
    gaps: list[HistoryGap] = []
    """The gaps of the history among the revisions that this page covers."""
    has_expired: bool = False
    """Whether the page ends because older changes are no longer recorded."""


class ReadTimeline(Ask[Timeline], wire_name="orchestrator.apiserver.door_messages.ReadTimeline"):
    """Read the newest ``limit`` changes between the revisions ``after`` and ``before`` (0: now), both excluded.

    The reply covers only objects that ``identity`` may list. An empty ``namespace`` selects all objects. If
    ``components`` is false, the writes of controllers, the scheduler and kubelets are left out.
    """

    identity: Identity
    namespace: str = ""
    after: int = 0
    before: int = 0
    limit: int = 100
    components: bool = True


class FoundRevision(msgspec.Struct, frozen=True, array_like=True):
    """The state at ``revision``, at the time ``at`` in Unix seconds; or ``status``, the error response."""

    revision: int = 0
    at: float = 0.0
    status: dict[str, Any] | None = None


class FindRevision(Ask[FoundRevision], wire_name="orchestrator.apiserver.door_messages.FindPast"):
    """Find the revision of an earlier point in time: a revision, a time in RFC 3339, or how long ago."""

    text: str


class LinkMade(msgspec.Struct, frozen=True, array_like=True):
    """The one-time ``code`` of a login link; or ``status``, the error response."""

    code: str
    status: dict[str, Any] | None = None


class MakeLink(Ask[LinkMade], wire_name="orchestrator.apiserver.door_messages.MakeLink"):
    """Make a code that logs ``identity`` in to the web page, for as long as ``credential`` authenticates it."""

    identity: Identity
    credential: Authenticate | None = None
    """None: the sender vouches for ``identity``."""
    valid_seconds: float | None = None
    """The remaining validity of the certificate in ``credential``."""


class SessionOpened(msgspec.Struct, frozen=True, array_like=True):
    """The reply to ``OpenSession``. If the login is refused, ``token`` is "" and ``reason`` is for the log."""

    token: str = ""
    user: str = ""
    expires: float = 0.0
    reason: str = ""


class OpenSession(Ask[SessionOpened], wire_name="orchestrator.apiserver.door_messages.OpenSession"):
    """Exchange the one-time code of a login link for a token. ``tab`` is passed to ``LoginLinks.redeem_code``."""

    code: str
    tab: str = ""


class CloseSession(Ask[None], wire_name="orchestrator.apiserver.frontend_messages.CloseSession"):
    """End the session of the web page that has this token."""

    token: str


class AccessDecision(msgspec.Struct, frozen=True, array_like=True):
    """What the authorizers decided about a request, for the audit log."""

    allowed: bool
    reason: str = ""


class Authorized(msgspec.Struct, frozen=True, array_like=True):
    """The reply to ``Authorize``. ``status`` is the error response, or None if the caller is authorized. ``flow`` is as
    in ``Response``."""

    status: dict[str, Any] | None
    flow: tuple[str, str] | None = None
    decision: AccessDecision | None = None


class Authorize(Ask[Authorized], wire_name="orchestrator.apiserver.door_messages.Authorize"):
    """Check whether the caller may access a non-resource path."""

    identity: Identity
    verb: str
    path: str


class AuthorizeResource(Ask[Authorized], wire_name="orchestrator.apiserver.frontend_messages.AuthorizeResource"):
    """Check whether the caller may send a request for a resource, which need not be served."""

    identity: Identity
    attributes: RequestAttributes


class AuthorizeWrite(Ask[Authorized], wire_name="orchestrator.apiserver.frontend_messages.AuthorizeWrite"):
    """Check whether the caller may send the body that ``request`` still lacks.

    If ``seat`` is not 0, the reply also waits for a concurrency slot, which is held under that number until
    ``ReleaseSeat``.
    """

    identity: Identity
    request: Request
    seat: int = 0


class ReleaseSeat(Tell, wire_name="orchestrator.apiserver.frontend_messages.ReleaseSeat"):
    """Release the concurrency slot of an ``AuthorizeWrite``."""

    seat: int


class ReportAuditStage(Tell, wire_name="orchestrator.apiserver.door_messages.Report"):
    """Record a stage of an HTTPS request that the server does not answer itself: a path, a stream, or a request that
    was refused before it got there. ``path`` is "" for a resource.
    """

    origin: RequestOrigin
    identity: Identity | None
    verb: str
    target: Target | None
    path: str
    stage: str
    code: int = 0
    status: dict[str, Any] | None = None
    decision: AccessDecision | None = None


class ServerInfo(msgspec.Struct, frozen=True, array_like=True):
    body: dict[str, Any] | None


class FetchServerInfo(Ask[ServerInfo], wire_name="orchestrator.apiserver.door_messages.Fetch"):
    """Fetch the document ``jwks`` or ``openid`` of the token issuer, the readiness (``ready``), or the metrics of the
    priority levels (``flows``) or of the OpenID Connect issuers (``issuers``). The reply to ``started`` is empty."""

    what: str


DEFINE_SECONDS = 600.0
"""How long a ``GetDefinitions`` waits for a change."""


class DefinitionsReply(msgspec.Struct, frozen=True, array_like=True):
    """The CustomResourceDefinitions that changed since the requested generation; None if nothing did."""

    definitions: DefinitionChanges | None = None
    aggregated: list[AggregatedApi] = []


class GetDefinitions(Ask[DefinitionsReply], wire_name="orchestrator.apiserver.door_messages.Define"):
    """Get the CustomResourceDefinitions and aggregated APIs if they are newer than ``generation``.

    ``wait``: reply when they are, or after ``DEFINE_SECONDS``.
    """

    generation: int = 0
    wait: bool = False


class PodLocation(msgspec.Struct, frozen=True, array_like=True):
    """The kubelet's ref, the pod's uid and the container; or ``status``, the error response."""

    node: Ref[NodeRequest] | None = None
    pod_uid: str = ""
    container: str = ""
    status: dict[str, Any] | None = None
    node_name: str = ""
    is_pending: bool = False


class LocatePod(Ask[PodLocation], wire_name="orchestrator.apiserver.door_messages.Locate"):
    """Find the kubelet of a pod and check that the caller may access the pod's ``subresource``.

    ``options``: the other fields of the connection's object, such as ``PodExecOptions``, for admission.
    """

    identity: Identity
    verb: str
    namespace: str
    name: str
    subresource: str
    container: str = ""
    options: dict[str, Any] = msgspec.field(default_factory=dict)


class Backend(msgspec.Struct, frozen=True, array_like=True):
    """The address for a proxied request, or ``node`` and its ``kubelet``; or ``status``, the error response."""

    scheme: str = ""
    host: str = ""
    port: int = 0
    node: str = ""
    kubelet: Ref[NodeRequest] | None = None
    status: dict[str, Any] | None = None
    pod_node: str = ""
    """The node of the pod that has the address."""


class FindBackend(Ask[Backend], wire_name="orchestrator.apiserver.door_messages.FindBackend"):
    """Find the backend of a ``proxy`` subresource and check that the caller may access it.

    ``name`` may contain a scheme and a port, as in ``https:web:8443``. ``path`` is the part of the URL after ``proxy``.
    """

    identity: Identity
    verb: str
    resource: str
    namespace: str
    name: str
    path: str


class FoundServer(msgspec.Struct, frozen=True, array_like=True):
    """The address of the server of an aggregated API; or ``status``, the error response."""

    host: str = ""
    port: int = 0
    server: AggregatedServer | None = None
    status: dict[str, Any] | None = None


class FindServer(Ask[FoundServer], wire_name="orchestrator.apiserver.door_messages.FindServer"):
    """Find the server of an aggregated API. If the target has a resource, check that the caller may access it."""

    identity: Identity
    verb: str
    target: Target


AccessRequest = (
    Authenticate | Authorize | AuthorizeResource | AuthorizeWrite | ReleaseSeat | MakeLink | OpenSession | CloseSession
)
HistoryRequest = ReadHistory | ReadTimeline | FindRevision
RoutingRequest = LocatePod | FindBackend | FindServer
ServerRequest = (
    ClientRequest
    | AccessRequest
    | HistoryRequest
    | RoutingRequest
    | FetchServerInfo
    | GetDefinitions
    | ReportAuditStage
)
"""The messages that clients and the HTTP server send to the API server's actor."""
