"""The messages to the API server's mailbox: the same requests as over HTTPS, with objects in MessagePack in place of
JSON.

A request goes through the same authorization, admission and validation, whether it arrives by mailbox or over HTTPS.
Watches are granted by the API server and served by the store: the subscriber gets
``orchestrator.store.protocol.Changes`` frames.
"""

from enum import StrEnum

import msgspec

from actors import Ask, Ref
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.client.target import Target as Target
from orchestrator.store.protocol import WatchControl, WatchFrame

MAX_BATCH_REQUESTS = 512
"""The maximum number of requests in one ``BatchRequest``. A caller with more must split them."""


class Verb(StrEnum):
    GET = "get"
    LIST = "list"
    WATCH = "watch"
    CREATE = "create"
    UPDATE = "update"
    PATCH = "patch"
    DELETE = "delete"
    DELETECOLLECTION = "deletecollection"


class PatchType(StrEnum):
    """The media type of a patch body, without ``application/``."""

    JSON = "json-patch+json"
    MERGE = "merge-patch+json"
    STRATEGIC = "strategic-merge-patch+json"
    APPLY = "apply-patch+yaml"


class ResponseDetail(StrEnum):
    """How much of the written object the response should contain. Callers of batched creates rarely read it."""

    OBJECT = "object"
    REVISION = "revision"


class Options(msgspec.Struct, frozen=True, omit_defaults=True, gc=False):
    """The query parameters of the Kubernetes API that apply to the verb; an empty value means not set."""

    label_selector: str = ""
    field_selector: str = ""
    limit: int = 0
    continue_token: str = ""
    resource_version: str = ""
    resource_version_match: str = ""
    send_initial_events: bool | None = None
    allow_bookmarks: bool = False
    timeout_seconds: int = 0
    dry_run: bool = False
    field_manager: str = ""
    field_validation: str = ""
    force: bool = False
    grace_period_seconds: int | None = None
    propagation_policy: str = ""
    precondition_uid: str = ""
    precondition_resource_version: str = ""
    at: int = 0
    """Read from the recorded history at this revision. Not a parameter of the Kubernetes API."""
    unless: tuple[int, int] | None = None
    """The ``stamp`` of an earlier list: if it is unchanged, the response omits the items. Not in the Kubernetes API."""
    max_bytes: int = 0
    """A list whose objects are larger fails with 413 before all of them are read. Not in the Kubernetes API."""
    metadata_only: bool = False
    """The items of a list may lack everything but their metadata. Not in the Kubernetes API."""


class Identity(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The caller of a request. Components in the daemon's process get their identity from ``orchestrator.cluster``."""

    user: str
    groups: tuple[str, ...] = ()
    uid: str = ""
    extra: dict[str, list[str]] = {}
    remote: bool = False
    """Whether the caller connects over HTTPS. Components in the cluster's own processes are trusted more."""
    since: float = 0.0
    """For a node with a certificate: the start of the certificate's validity (Unix seconds)."""

    def build_user_info(self) -> Object:
        """The ``UserInfo`` of reviews, admission requests and audit events."""
        parts = {"username": self.user, "uid": self.uid, "groups": list(self.groups), "extra": self.extra}
        return {key: value for key, value in parts.items() if value}


class Cause(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The cause of a component's write: the object to which the component reacted, and that object's revision."""

    key: str
    revision: int


class Request(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One API request. ``body`` is MessagePack: the object, the patch, DeleteOptions or the subresource's body."""

    verb: Verb
    target: Target
    body: bytes = b""
    patch_type: PatchType | None = None
    options: Options = Options()
    want: ResponseDetail = ResponseDetail.OBJECT
    problems: tuple[str, ...] = ()
    """Errors for strict field validation that only the parser of the body's text can find (duplicate fields)."""
    cause: Cause | None = None
    """The cause of this write, if the writes of a batch have different causes. If None, the message's trace is used."""
    order: tuple[str, ...] = ()
    """The strict validation errors that the body could cause, in the order of its text
    (``api.codec.jsontext.list_strict_errors_in_order``).

    It is set only together with ``problems``.
    """


class Response(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The response to a request. ``code`` is the HTTP code.

    Below 400 one of ``object``, ``items`` or ``body`` is filled; from 400 on ``body`` is a ``Status``.
    """

    code: int
    revision: int = 0
    object: EncodedObject | None = None
    items: list[EncodedObject] | None = None
    continue_token: str = ""
    remaining: int | None = None
    body: bytes = b""
    """MessagePack of a response that is not a stored object: a ``Status``, a Scale, a review, a TokenRequest."""
    watch: int = 0
    """The id of a granted watch (``Changes.watch``)."""
    warnings: tuple[str, ...] = ()
    flow: tuple[str, str] | None = None
    """For a request over HTTPS: the uids of its FlowSchema and its PriorityLevelConfiguration."""
    stamp: tuple[int, int] | None = None
    """For a complete list at the current revision: a value that changes whenever its items do."""
    changed_nothing: bool = False
    """For a write over HTTPS: whether the object already was as requested, so that nothing was stored."""


class RequestOrigin(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """Where an HTTPS request comes from, for the audit log."""

    audit_id: str
    uri: str
    addresses: tuple[str, ...] = ()
    agent: str = ""
    impersonator: Identity | None = None
    """The authenticated user, if the request impersonates another user."""
    received: float = 0.0


class ItemSlice(Ask[bool], wire_name="orchestrator.client.protocol.ItemSlice"):
    """The next items of a long list, sent before the response. The reply is False if the receiver no longer waits."""

    tag: str
    items: list[EncodedObject]


class ApiRequest(Ask[Response], wire_name="orchestrator.client.protocol.ApiRequest"):
    identity: Identity
    request: Request
    subscriber: Ref[WatchFrame] | None = None
    """Who gets the ``Changes`` of a watch."""
    tag: str = ""
    origin: RequestOrigin | None = None
    """Set by the HTTPS front end of a server that keeps an audit log."""
    item_receiver: tuple[Ref[ItemSlice], str] | None = None
    """The actor that accepts a long list in slices, and the tag of these slices (``apiserver.reads.item_slices``)."""


class Batch(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """Independent requests of one client, in order."""

    identity: Identity
    requests: list[Request]
    actor: str = ""
    """The path of the sending actor, which is recorded with each change. If it is "", the user is recorded instead."""


class BatchReply(msgspec.Struct, frozen=True, array_like=True, gc=False):
    replies: list[list[Response]]
    """The responses of each batch, in the order of its requests."""


class BatchRequest(Ask[BatchReply], wire_name="orchestrator.client.protocol.BatchRequest"):
    """The batches of one or many clients, at most ``MAX_BATCH_REQUESTS`` requests in all.

    Their writes are one proposal to the store. Each request is authorized, admitted and answered as if it had come
    alone; the reply waits for the last of them.
    """

    batches: list[Batch]


ClientRequest = ApiRequest | BatchRequest | WatchControl
"""The messages that a client sends to the API server's actor."""
