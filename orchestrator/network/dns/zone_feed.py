"""Keeps the zone up to date with the informers' caches. An object that fails keeps its previous records."""

from collections.abc import Iterable

from actors import Context
from orchestrator.client.boundary import ObjectBoundary
from orchestrator.client.cache import Cache
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import ENDPOINTSLICES, NAMESPACES, SERVICES
from orchestrator.client.messages import Enqueue
from orchestrator.client.recorder import EventRecorder, build_involved_object
from orchestrator.client.view import View
from orchestrator.network.dns.zone import SERVICE_LABEL, Zone, is_dns_name, parse_endpoints, parse_service

KINDS = {kind.label: kind for kind in (SERVICES, ENDPOINTSLICES, NAMESPACES)}
ANSWER_STEP = "answer"


class ZoneFeed:
    """Works for the actor with ``context``, which passes its ``Enqueue`` messages to ``update_zone``."""

    def __init__(self, zone: Zone, context: Context, recorder: EventRecorder) -> None:
        self._zone = zone
        self._ref = context.ref
        self._boundary = ObjectBoundary(context, recorder, "cluster DNS", self._retry_object)
        self._caches: dict[str, Cache] = {}
        self._incomplete_kinds = set(KINDS)

    @property
    def is_complete(self) -> bool:
        """Whether the zone has all objects, so that a name which it lacks does not exist."""
        return not self._incomplete_kinds

    async def subscribe(self, informers: Informers) -> None:
        for label, kind in KINDS.items():
            self._caches[label] = await informers.subscribe(kind, self._ref, _changed_keys)

    def update_zone(self, message: Enqueue) -> None:
        kind, cache = KINDS[message.kind], self._caches[message.kind]
        for key in message.keys:
            view, subject = cache.get_key(key), f"{kind.label} {key}"
            if view is None:
                self._drop_object(kind.label, key)
                self._boundary.forget(subject)
                continue
            with self._boundary.guard(subject, build_involved_object(kind, view)):
                self._put_object(kind.label, view)
            if not self._boundary.has_failed(subject):
                self._boundary.report_success(subject, ANSWER_STEP)  # Only the next query can tell.
        if cache.synced:
            self._incomplete_kinds.discard(kind.label)

    def report_query_exception(self, name: str, error: Exception) -> bool:
        """Suspend the Service that has ``name``, which lacks the cluster's domain. Returns whether there is one."""
        *rest, kind = name.split(".")
        service = self._caches[SERVICES.label].get(rest[-1], rest[-2]) if kind == "svc" and len(rest) > 1 else None
        if service is not None:
            about = build_involved_object(SERVICES, service)
            self._boundary.report_exception(f"{SERVICES.label} {service.key}", about, error, ANSWER_STEP)
        return service is not None

    def _retry_object(self, subject: str) -> None:
        label, _, key = subject.partition(" ")
        self._ref.tell_nowait(Enqueue(label, [key], [[]], 0))

    def _put_object(self, label: str, view: View) -> None:
        if label == NAMESPACES.label:
            self._zone.namespaces.add(view.name)
        elif label == SERVICES.label:
            self._zone.put_service(parse_service(view.namespace, view.name, view.spec))
        elif is_dns_name(service := view.labels.get(SERVICE_LABEL, "")):
            self._zone.put_slice(view.key, (view.namespace, service), parse_endpoints(view.rest))
        else:
            self._zone.drop_slice(view.key)

    def _drop_object(self, label: str, key: str) -> None:
        if label == NAMESPACES.label:
            self._zone.namespaces.discard(key)
        elif label == SERVICES.label:
            self._zone.drop_service(*key.split("/"))
        else:
            self._zone.drop_slice(key)


def _changed_keys(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    return (view.key,) if view is not None else ()
