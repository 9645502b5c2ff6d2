"""A request together with its resource (``Call``), and helpers that build the responses of handlers."""

from typing import Any

import msgspec

from actors import Ref
from orchestrator.api.schema import Resource, Subresource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apiserver.keys import list_prefix, object_key
from orchestrator.client.protocol import Identity, Options, Request, Response, Verb
from orchestrator.store.protocol import WatchFrame

_decode = msgspec.msgpack.Decoder().decode
_encode = msgspec.msgpack.Encoder().encode


MANAGERS = (
    ("system:node:", "kubelet"),
    ("system:serviceaccount:kube-system:", "kube-controller-manager"),
    ("system:kube-scheduler", "kube-scheduler"),
    ("system:admin", "podium"),
)
"""Field managers of the cluster's own components, by the prefix of the user name."""
MAX_USERS = 4096
"""The most user names whose field manager is cached."""


class Call:
    """A request with its resource. ``warnings`` and ``now`` belong to this request alone."""

    __slots__ = (
        "identity",
        "name",
        "namespace",
        "now",
        "options",
        "record",
        "request",
        "resource",
        "subresource",
        "subscriber",
        "tag",
        "verb",
        "warnings",
    )

    def __init__(
        self,
        identity: Identity,
        request: Request,
        resource: Resource,
        now: float,
        subscriber: Ref[WatchFrame] | None = None,
        tag: str = "",
    ) -> None:
        self.identity = identity
        self.request = request
        self.resource = resource
        """The resource, in the version that the request names."""
        self.now = now
        self.subscriber = subscriber
        self.tag = tag
        self.warnings: list[str] = []
        self.record: Any = None
        """The request in the audit log (``audit.event.AuditRecord``); None: it is not recorded."""
        self.verb: Verb = request.verb
        self.options: Options = request.options
        target = request.target
        self.namespace = target.namespace
        self.name = target.name
        self.subresource = target.subresource

    def for_resource(self, resource: Resource, request: Request) -> Call:
        """The same caller's request for another resource. Both calls share one list of warnings."""
        call = Call(self.identity, request, resource, self.now, self.subscriber, self.tag)
        call.warnings, call.record = self.warnings, self.record
        return call

    def replace_options(self, options: Options) -> None:
        """Replace the options from the query with ``options``, which also include those from the request body."""
        self.request = msgspec.structs.replace(self.request, options=options)
        self.options = options

    @property
    def subresource_info(self) -> Subresource | None:
        return self.resource.subresources.get(self.subresource)

    @property
    def key(self) -> str:
        return object_key(self.resource.group, self.resource.plural, self.namespace, self.name)

    @property
    def prefix(self) -> str:
        return list_prefix(self.resource.group, self.resource.plural, self.namespace)

    @property
    def manager(self) -> str:
        """The field manager that will own what this call changes."""
        return self.options.field_manager or default_field_manager(self.identity.user)

    def decode_body(self) -> Any:
        """The decoded body, a new value at each call; None when there is none."""
        return _decode(self.request.body) if self.request.body else None

    def not_found(self, name: str = "") -> errors.StatusError:
        return errors.not_found(self.resource.group, self.resource.plural, name or self.name)

    def conflict(self, name: str = "") -> errors.StatusError:
        return errors.conflict(self.resource.group, self.resource.plural, name or self.name)

    def forbidden(self, reason: str, name: str = "") -> errors.StatusError:
        return errors.forbidden(self.resource.group, self.resource.plural, name or self.name, reason)


@bounded_cache(MAX_USERS)
def default_field_manager(user: str) -> str:
    """The field manager of a request that names none: upstream's name for the component with this user name.

    Tools rely on these names (``managedFieldsManagers``)."""
    for prefix, name in MANAGERS:
        if user.startswith(prefix):
            return name
    return "unknown"


def error_response(error: errors.StatusError, warnings: list[str] | None = None) -> Response:
    """The response to a refused request."""
    return Response(error.code, body=_encode(error.status), warnings=tuple(warnings or ()))


def body_response(obj: Object, code: int = 200, warnings: list[str] | None = None) -> Response:
    """A response whose body is not a stored object."""
    return Response(code, body=_encode(obj), warnings=tuple(warnings or ()))


def stored_object_response(encoded: EncodedObject, code: int = 200, warnings: list[str] | None = None) -> Response:
    return Response(code, encoded.revision, encoded, warnings=tuple(warnings or ()))
