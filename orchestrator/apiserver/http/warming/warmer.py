"""Chooses what is encoded ahead: pods as informers read them, and each kind and form that was listed.

Only the pods are watched while they are few. Other small kinds are counted again whenever the cluster has grown.
"""

from actors import Context, Ref
from orchestrator.api.schema import Resource
from orchestrator.apiserver.frontend_messages import ServerRequest
from orchestrator.apiserver.http.definitions import CatalogReplica
from orchestrator.apiserver.http.encoding.forms import Form, select_form
from orchestrator.apiserver.http.encoding.negotiation import PROTOBUF, MediaType
from orchestrator.apiserver.http.encoding.object_cache import ObjectCache
from orchestrator.apiserver.http.warming.follower import MIN_OBJECTS, KindFollower, WarmingTools, can_encode_ahead
from orchestrator.apiserver.http.warming.idleness import IdlePacer
from orchestrator.client.protocol import Response, Target

PODS = Target("", "v1", "pods")
INFORMER_MEDIA = (MediaType(PROTOBUF), MediaType(PROTOBUF, {"as": "PartialObjectMetadataList"}))
"""What client-go's informers ask for: whole objects, or their metadata."""
MAX_KINDS = 512
"""The most kinds that are remembered. A further kind replaces the earliest kind that is small."""


class CacheWarmer:
    """``context`` belongs to the HTTP server. ``minor`` is the version of Kubernetes whose messages it writes."""

    def __init__(
        self, context: Context, api: Ref[ServerRequest], definitions: CatalogReplica, cache: ObjectCache, minor: int
    ) -> None:
        self._tools = WarmingTools(context, api, definitions, cache, IdlePacer(), self.note_creations)
        self._minor = minor
        self._followers = {PODS: KindFollower(self._tools, PODS, self._build_pod_forms)}
        self._creations = 0

    def start(self) -> None:
        self._followers[PODS].start()

    def note_list(self, resource: Resource, form: Form, response: Response) -> None:
        """A client has received a list, or the initial objects of a watch."""
        if response.items is None or not can_encode_ahead(resource):
            return
        target = Target(resource.group, resource.version, resource.plural)
        is_new = target not in self._followers
        if is_new and not self._add_follower(target):
            return
        follower = self._followers[target]
        follower.add_form(form)
        is_long = len(response.items) + (response.remaining or 0) >= MIN_OBJECTS
        # A short list may be one namespace of a large kind.
        if is_long or (is_new and any(other.is_encoding for other in self._followers.values())):
            follower.start()

    def note_creations(self, count: int) -> None:
        """Clients have created objects, or anybody has created objects of a followed kind."""
        self._creations += count
        if self._creations >= MIN_OBJECTS:
            self._creations = 0
            for follower in self._followers.values():
                follower.start()

    def _add_follower(self, target: Target) -> bool:
        if len(self._followers) >= MAX_KINDS:
            stopped = next((other for other, follower in self._followers.items() if not follower.is_running), None)
            if stopped is None:
                return False
            del self._followers[stopped]
        self._followers[target] = KindFollower(self._tools, target)
        return True

    def _build_pod_forms(self) -> list[Form]:
        pods = self._tools.definitions.catalog.resource(PODS.group, PODS.version, PODS.resource)
        assert pods is not None
        return [select_form(pods, media, self._minor) for media in INFORMER_MEDIA]
