"""The changes of all objects, or of those in a namespace, as far back as they are recorded."""

from actors import Ref
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.frontend_messages import PastChange, ReadTimeline, Timeline
from orchestrator.apiserver.keys import resource_prefix, split_key
from orchestrator.apiserver.reads.history import get_writer_and_cause, list_gaps, query_history
from orchestrator.apiserver.reads.visibility import HistoryVisibility, fits_scope
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.client.protocol import Target, Verb
from orchestrator.store.archive.protocol import RecorderRequest
from orchestrator.store.protocol import CommittedChange, GetChangesUntil, GetKeyChanges

MAX_CHANGES = 1_000
MAX_SEARCHED = 20_000
"""The maximum number of changes that one request examines. The response then gives the revision to continue from."""
LEFT_OUT = (resource_prefix("", "events"), resource_prefix("coordination.k8s.io", "leases"))
"""The key prefixes of Events and Leases. The timeline omits them, because they would outnumber all other changes."""
COMPONENTS = (
    "control-plane/",
    "system:node:",
    "system:kube-",
    "system:serviceaccount:kube-system:",
    "system:apiserver",
)
"""The user name prefixes of the cluster's own components."""
SERVER = ("bootstrap", "endpoint-reconciler", "quota", "")
"""The names under which the API server writes by itself."""
OBJECT_PARTS = 3
"""The number of parts of an encoded object. Stored values with fewer parts are the server's internal records."""


async def read_timeline(
    storage: StoreClient,
    recorder: Ref[RecorderRequest] | None,
    authorizer: Authorizer,
    kinds: ResourceCatalog,
    request: ReadTimeline,
) -> Timeline:
    """Read the timeline. It includes only changes of objects that the caller may list now."""
    resources = {
        resource_prefix(resource_info.group, resource_info.plural): resource_info
        for resource_info in reversed(kinds.resources)
    }
    newest = (await storage.get([])).revision
    last = min(request.before - 1, newest) if request.before else newest
    gaps = [gap for gap in await list_gaps(recorder) if request.after < gap.until and gap.after < last]
    changes: list[PastChange] = []
    searched = 0
    visibility = HistoryVisibility(storage, recorder, authorizer, request.identity)
    list_everything = RequestAttributes(Verb.LIST, "*", "*", "*", "", request.namespace)
    is_restricted = await authorizer.prefetch_and_decide(request.identity, list_everything) is None
    while last > request.after and (
        page := await query_history(storage.store, recorder, GetChangesUntil(last, request.after))
    ):
        for change in page:
            full = len(changes) >= min(request.limit, MAX_CHANGES) or searched >= MAX_SEARCHED
            if full and change.revision <= last:
                covered_gaps = [gap for gap in gaps if gap.after >= change.revision]
                return Timeline(changes, change.revision + 1, is_restricted, covered_gaps)
            last, searched = change.revision - 1, searched + 1
            if not _matches_timeline_request(change, request):
                continue
            group, plural, namespace, name = split_key(change.value.key)
            resource = resources.get(resource_prefix(group, plural))
            # The kind's CustomResourceDefinition may have been deleted.
            if resource is None or not fits_scope(resource, change.value.key):
                continue
            target = Target(group, resource.version, plural, namespace, name)
            attributes = RequestAttributes(Verb.LIST, group, resource.version, plural, "", namespace, name)
            is_allowed = await authorizer.prefetch_and_decide(request.identity, attributes) is not None
            if is_allowed and change.revision >= await visibility.find_first_revision(attributes):
                by, _ = get_writer_and_cause(change)
                verb = await _find_change_verb(storage, recorder, change)
                changes.append(PastChange(change.revision, change.at / 1000, by, verb, resource.kind, target))
    return Timeline(changes, is_restricted=is_restricted, gaps=gaps, has_expired=last > max(request.after, 1))


def _matches_timeline_request(change: CommittedChange, request: ReadTimeline) -> bool:
    key = change.value.key
    if len(change.value.parts) != OBJECT_PARTS or key.startswith(LEFT_OUT):
        return False
    if request.namespace and split_key(key)[2] != request.namespace:
        return False
    by, _ = get_writer_and_cause(change)
    return request.components or not (by in SERVER or by.startswith(COMPONENTS))


async def _find_change_verb(
    storage: StoreClient, recorder: Ref[RecorderRequest] | None, change: CommittedChange
) -> str:
    """The write that begins a graceful deletion counts as a deletion, as does the later removal."""
    if change.deleted:
        return "deleted"
    if change.value.create_revision == change.revision:
        return "created"
    if not _is_terminating(change):
        return "changed"
    earlier = await query_history(storage.store, recorder, GetKeyChanges(change.value.key, change.revision, 1))
    return "changed" if any(map(_is_terminating, earlier)) else "deleted"


def _is_terminating(change: CommittedChange) -> bool:
    return "deletionTimestamp" in to_encoded_object(change.value).decode_metadata()
