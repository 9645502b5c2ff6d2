"""Which part of the history a caller sees.

A permission in a namespace was granted for the present namespace. An earlier namespace of the same name may have
belonged to somebody else, so its history needs the permission in the whole cluster.

A Secret is changed or deleted so that its value is gone. Former values therefore need ``get`` on ``secrets/history``.
"""

from msgspec.structs import replace

from actors import Ref, Refused
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import decode_part
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.keys import object_key, split_key
from orchestrator.apiserver.storage import STORE_SECONDS, StoreClient
from orchestrator.client.protocol import Identity, Verb
from orchestrator.store.archive.protocol import NOT_KEPT, UNUSABLE, RecorderRequest
from orchestrator.store.protocol import CommittedChange, Get, GetKeyChanges, Value

NEVER = 2**63
"""A revision after all real revisions."""
MAX_NAMESPACE_VERSIONS = 200
"""The most versions of a Namespace that one request examines. The history before these versions is hidden."""
SECRETS = ("", "secrets")
"""The group and the resource whose former values need a permission of their own."""


class HistoryVisibility:
    """Limits the reads of one request. It remembers namespaces, so it must not outlive the request."""

    def __init__(
        self, storage: StoreClient, recorder: Ref[RecorderRequest] | None, authorizer: Authorizer, identity: Identity
    ) -> None:
        self._storage = storage
        self._recorder = recorder
        self._authorizer = authorizer
        self._identity = identity
        self._namespace_starts: dict[str, int] = {}

    async def find_first_revision(self, attributes: RequestAttributes) -> int:
        """The oldest revision that an authorized read may see. It is ``NEVER`` if the caller's namespace is gone."""
        is_namespace = (attributes.group, attributes.resource) == ("", "namespaces")
        namespace = attributes.name if is_namespace else attributes.namespace
        cluster_wide = replace(attributes, namespace="", name="")
        if not namespace or await self._authorizer.prefetch_and_decide(self._identity, cluster_wide) is not None:
            return 0
        if namespace not in self._namespace_starts:
            self._namespace_starts[namespace] = await self._find_namespace_start(namespace)
        return self._namespace_starts[namespace]

    async def explain_hidden_values(self, attributes: RequestAttributes, revision: int) -> str:
        """Why an authorized read may not see former values from ``revision`` on; "" if it may."""
        if (attributes.group, attributes.resource) != SECRETS:
            return ""
        needed = replace(attributes, verb=Verb.GET, subresource="history", fields=())
        if await self._authorizer.prefetch_and_decide(self._identity, needed) is not None:
            if revision >= await self.find_first_revision(needed):
                return ""
            needed = replace(needed, namespace="")
        denial = self._authorizer.format_denial(self._identity, needed)
        return f"the values of old and deleted Secrets need the permission to get secrets/history: {denial}"

    async def _find_namespace_start(self, name: str) -> int:
        reply = await self._storage.get([object_key("", "namespaces", "", name)])
        (namespace,) = reply.values
        if namespace is None:
            return NEVER
        if self._recorder is not None:
            try:
                return await _find_recorded_start(self._recorder, namespace, reply.revision)
            except Refused as refused:
                if refused.code != UNUSABLE:
                    raise
        return namespace.create_revision


async def _find_recorded_start(recorder: Ref[RecorderRequest], namespace: Value, newest: int) -> int:
    """The revision since which the name has belonged to ``namespace`` without interruption.

    That is its creation, unless a restored snapshot has brought it back: the record may then include a successor.
    """
    query, uid = GetKeyChanges(namespace.key, 0, MAX_NAMESPACE_VERSIONS), _read_uid(namespace)
    changes: list[CommittedChange] = await recorder.ask(query, STORE_SECONDS)
    other = next((change for change in changes if _read_uid(change.value) != uid), None)
    if other is None:
        return changes[-1].revision if len(changes) == MAX_NAMESPACE_VERSIONS else namespace.create_revision
    if other.deleted and other.revision < namespace.create_revision:
        return namespace.create_revision
    low, high = other.revision, newest
    while high - low > 1:  # No change marks a restore, so its revision is found by bisection.
        middle = (low + high) // 2
        low, high = (low, middle) if await _fetch_uid(recorder, namespace.key, middle) == uid else (middle, high)
    return high


async def _fetch_uid(recorder: Ref[RecorderRequest], key: str, revision: int) -> str | None:
    """The uid of an object at ``revision``; None if the object did not exist or the revision is not recorded."""
    try:
        (value,) = (await recorder.ask(Get([key], revision), STORE_SECONDS)).values
    except Refused as refused:
        if refused.code != NOT_KEPT:
            raise
        return None
    return None if value is None else _read_uid(value)


def _read_uid(value: Value) -> str:
    return str(decode_part(value.parts[0])["uid"])


def fits_scope(resource: Resource, key: str) -> bool:
    """Whether the key has a namespace exactly if the resource is namespaced.

    The history can hold other keys, for example from a CustomResourceDefinition that had the other scope.
    """
    return bool(split_key(key)[2]) == resource.namespaced
