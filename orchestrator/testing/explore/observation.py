"""Records what happens in the cluster of a run: the changes of the store, and the requests of the operator."""

from __future__ import annotations

import re
import time
from collections import defaultdict
from collections.abc import Sequence
from typing import Any
from urllib.parse import unquote

from aiohttp import web

from actors import Actor
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.http.routing import Exchange, Handler
from orchestrator.apiserver.keys import split_key
from orchestrator.client.protocol import Request, Target, Verb
from orchestrator.embedding.forks.stored import OBJECT_PARTS, decode_value
from orchestrator.embedding.https_server import STREAMING_SUBRESOURCES, EmbeddedServer, describe_call
from orchestrator.embedding.injection.client_faults import ClientWrite
from orchestrator.store.protocol import Changes, Event, WatchFrame
from orchestrator.testing.explore.masking import Masker, format_title, is_ignored
from orchestrator.testing.explore.records import Fields, RunResult, StepRecord, Write
from orchestrator.testing.explore.reference import OWN_DELETION

UNRECORDED = ("events.", "events.events.k8s.io", "leases.coordination.k8s.io")
DERIVED = (
    *("endpoints.", "endpointslices.discovery.k8s.io", "ipaddresses.networking.k8s.io", "persistentvolumes."),
    *("replicasets.apps", "controllerrevisions.apps"),
)
"""Resources that follow from others, or keep their history. Only objects that the operator writes are compared."""
LOCK_ANNOTATION = "control-plane.alpha.kubernetes.io/leader"
RBAC_REFUSAL = re.compile(r"forbidden: User .* cannot |attempting to grant RBAC permissions")


class Journal:
    """Fills ``result``. ``activity`` grows with each change of an object and each new watch of the operator."""

    def __init__(self, result: RunResult, ignore: Sequence[str]) -> None:
        self.masker = Masker()
        self.activity = 0
        self.revision = 0
        self.objects: dict[str, Object] = {}
        """The objects that have changed since the start, by their keys."""
        self.deletion_revisions: dict[tuple[int, str], int] = {}
        """By step and resource: the first revision at which an object waits for its deletion."""
        self.write_times: dict[str, list[float]] = defaultdict(list)
        """When the operator has written each object in this step."""
        self.locks: set[Target] = set()
        self.watches: set[str] = set()
        """The resources that the current process of the operator has begun to watch."""
        self.has_requests = False
        self.open_requests = 0
        self.refusals: dict[str, float] = {}
        """The permissions that the operator lacks, each with the time of its first refusal."""
        self._result = result
        self._ignore = ignore
        self._originals: dict[str, Object] = {}
        """The first state of the changed objects that are older than the operator."""
        self._masked: dict[str, Fields] = {}
        self._kinds: dict[str, str] = {}
        """The kind of each resource, for responses without an object."""
        self._written_titles: set[str] = set()
        self._deleted_uids: set[str] = set()
        self._record = StepRecord()

    def begin_step(self) -> None:
        if not self._result.steps:  # The setup is not compared.
            self._originals = dict(self.objects)
        self._record = StepRecord()
        self._result.steps.append(self._record)
        self.write_times.clear()

    def record_event(self, event: Event) -> None:
        key, self.revision = event.value.key, event.value.mod_revision
        if len(event.value.parts) != OBJECT_PARTS:
            return
        group, plural, _, _ = split_key(key)
        if (resource := f"{plural}.{group}") in UNRECORDED or _is_lock(obj := decode_value(event.value)):
            return
        self.activity += 1
        self._masked.pop(key, None)
        self._record.changed.add(resource)
        if key not in self.objects:
            self.masker.learn(obj)
            self._kinds[resource] = obj["kind"]
            if not event.created and event.previous is not None:
                self._originals.setdefault(key, decode_value(event.previous))
        self.objects[key] = obj
        if (event.created or event.deleted) and self._is_compared(key, obj):
            self._record.lifecycle.append((self.masker.format_title(obj), "deleted" if event.deleted else "created"))
        if event.deleted:
            del self.objects[key]
        elif "deletionTimestamp" in obj["metadata"]:
            self._record.terminating.add(resource)
            self.deletion_revisions.setdefault((len(self._result.steps) - 1, resource), self.revision)

    def record_write(self, write: ClientWrite, effect: str) -> None:
        target, obj = write.target, write.result
        if target.resource == "leases" or (obj is not None and _is_lock(obj)):
            self.locks.add(target)
        if f"{target.resource}.{target.group}" in UNRECORDED or target in self.locks:
            return
        is_generated = write.verb == "create" and obj is not None and obj["metadata"].get("name") != target.name
        name = target.name + "*" * is_generated
        kind = obj["kind"] if obj else self._kinds.get(f"{target.resource}.{target.group}", target.resource)
        title = self.masker.mask_text(format_title(kind, name, target.namespace))
        path = re.sub("<.*?>", "*", self.masker.mask_text(unquote(target.path) + "*" * is_generated))
        fields = tuple(re.sub("<.*?>", "*", self.masker.mask_text(field)) for field in write.fields)
        shown = title + f" {target.subresource}" * (target.subresource not in ("", "status"))
        self._result.writes.append(Write(len(self._result.steps) - 1, write.verb, path, shown, fields, effect))
        self._written_titles.add(title)
        self.write_times[title].append(time.monotonic())
        uid = obj["metadata"].get("uid", "") if obj else ""
        if write.verb == "delete" and effect != "reject" and not (uid and uid in self._deleted_uids):
            self._deleted_uids.add(uid)
            if not is_ignored(self._ignore, title, ""):
                self._record.lifecycle.append((title, OWN_DELETION))

    def record_request(self, request: Request, resource_version: str | None) -> None:
        resource = f"{request.target.resource}.{request.target.group}"
        self.has_requests = True
        if request.verb is Verb.LIST and resource_version == "0":
            self._result.cached_lists.add(resource)
        if request.verb is Verb.WATCH and resource not in self.watches:
            self.activity += 1
            self.watches.add(resource)
            self._result.watches.add(resource)

    def record_refusal(self, request: Request, message: str) -> None:
        target = request.target
        resource = ".".join(filter(None, (target.resource, target.group))) + f"/{target.subresource}".rstrip("/")
        permission = f"{'escalate' if 'attempting to grant' in message else request.verb} {resource}"
        if resource and RBAC_REFUSAL.search(message) and not is_ignored(self._ignore, "rbac", permission):
            self.refusals.setdefault(permission, time.monotonic())

    def update_snapshot(self) -> bool:
        """Put the present objects into the record of the step. Returns whether a compared field has changed."""
        snapshot = []
        for key in sorted(self.objects.keys() | self._originals.keys()):
            obj, original = self.objects.get(key), self._originals.get(key)
            if obj is not original and self._is_compared(key, latest := obj or self._originals[key]):
                if key not in self._masked:
                    fields = self._mask_object(obj) if obj else {"deleted": "true"}
                    self._masked[key] = {} if original and fields == self._mask_object(original) else fields
                if self._masked[key]:
                    snapshot.append((self.masker.format_title(latest), self._masked[key]))
        has_changed, self._record.objects = snapshot != self._record.objects, snapshot
        return has_changed

    def _mask_object(self, obj: Object) -> Fields:
        title, fields = self.masker.format_title(obj), self.masker.mask_object(obj)
        return {path: value for path, value in fields.items() if not is_ignored(self._ignore, title, path)}

    def _is_compared(self, key: str, obj: Object) -> bool:
        (group, plural, _, _), title = split_key(key), self.masker.format_title(obj)
        is_derived = f"{plural}.{group}" in DERIVED and title not in self._written_titles
        return not is_derived and not is_ignored(self._ignore, title, "")


def _is_lock(obj: Object) -> bool:
    return LOCK_ANNOTATION in (obj["metadata"].get("annotations") or {})


class StoreWatcher(Actor):
    """Passes the changes of the store to a journal."""

    def __init__(self, journal: Journal) -> None:
        self._journal = journal

    async def receive(self, message: WatchFrame) -> None:
        assert isinstance(message, Changes), "the store of a run does not stop"
        for event in message.events:
            self._journal.record_event(event)


def build_server_type(journal: Journal, user: str) -> type[EmbeddedServer]:
    """An HTTPS server that records the requests of ``user``."""

    class ObservingServer(EmbeddedServer):
        async def intercept_request(self, call_next: Handler, exchange: Exchange) -> web.StreamResponse:
            if exchange.user.user != user:
                return await super().intercept_request(call_next, exchange)
            [request] = describe_call(exchange.request, exchange.user, None).requests
            journal.record_request(request, exchange.request.query.get("resourceVersion"))
            is_short = request.verb is not Verb.WATCH and request.target.subresource not in STREAMING_SUBRESOURCES
            journal.open_requests += is_short
            try:
                response = await super().intercept_request(call_next, exchange)
            except StatusError as error:
                journal.record_refusal(request, str(error))
                raise
            finally:
                journal.open_requests -= is_short
            body: Any = getattr(response, "body", None)
            if response.status == 403 and isinstance(body, bytes):
                journal.record_refusal(request, body.decode(errors="replace"))
            return response

    return ObservingServer
