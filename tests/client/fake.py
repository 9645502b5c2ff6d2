"""A small API server for tests of components: CRUD, batches and watches over a dict.

It has no authorization and no validation. It has what clients rely on: growing revisions, optimistic concurrency,
``generation``, a separate status, finalizers, ``generateName`` and watches from a revision.
"""

from typing import Any, assert_never

import msgspec

from actors import Actor, Ref, Tell
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject, Object, decode_part, encode, encode_part
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.meta import generate_name
from orchestrator.apimachinery.patch import json_patch, merge_patch
from orchestrator.apimachinery.selectors import Selector, parse_label_selector
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.protocol import (
    ApiRequest,
    BatchReply,
    BatchRequest,
    ClientRequest,
    Options,
    PatchType,
    Request,
    Response,
    ResponseDetail,
    Target,
    Verb,
)
from orchestrator.store.protocol import Changes, Event, Refusal, Unwatch, Value, WatchCredit, WatchEnded, WatchFrame

MAX_HISTORY_EVENTS = 10_000
"""The most events that are kept for watches that start at an earlier revision."""
PROGRESS_SECONDS = 10.0
FINALIZER_BY_POLICY = {"Foreground": "foregroundDeletion", "Orphan": "orphan"}


class _Watcher(msgspec.Struct):
    subscriber: Ref[WatchFrame]
    tag: str
    prefix: str
    selector: Selector
    fields: dict[str, str]


class SendProgress(Tell, wire_name="orchestrator.client.fake.Progress"):
    """Send the current revision to every watcher."""


class FakeApi(Actor):
    """Holds all objects in memory. ``requests`` counts the requests by verb and resource."""

    def __init__(self) -> None:
        self.objects: dict[str, EncodedObject] = {}
        self.requests: dict[str, int] = {}
        self.revision = 1
        self._history: list[Event] = []
        self._compacted_revision = 0
        self._watchers: dict[int, _Watcher] = {}
        self._last_watch_id = 0
        self._pending_events: list[Event] = []
        self._progress_scheduled = False

    async def receive(self, message: ClientRequest | SendProgress) -> Any:
        match message:
            case SendProgress():
                self._progress_scheduled = False
                for number, watcher in self._watchers.items():
                    watcher.subscriber.tell_nowait(Changes.of(number, watcher.tag, self.revision, []))
                return None
            case ApiRequest():
                reply: Any = (
                    self._start_watch(message)
                    if message.request.verb == Verb.WATCH
                    else self._serve_request(message.request)
                )
            case BatchRequest():
                reply = BatchReply(
                    [[self._serve_request(request) for request in batch.requests] for batch in message.batches]
                )
            case Unwatch(watch=watch):
                return self._watchers.pop(watch, None) and None
            case WatchCredit(watch=watch, frames=frames):
                if not frames and (watcher := self._watchers.get(watch)):  # A credit of 0 requests progress.
                    watcher.subscriber.tell_nowait(Changes.of(watch, watcher.tag, self.revision, []))
                return None
            case _:
                assert_never(message)
        self._publish_events()
        return reply

    def end_watches(self, reason: Refusal) -> None:
        """End all watches, as a store does when it stops or drops slow watchers."""
        for number, watcher in self._watchers.items():
            watcher.subscriber.tell_nowait(WatchEnded(number, watcher.tag, reason, "ended by the fake"))
        self._watchers.clear()

    def roll_back(self, objects: dict[str, EncodedObject], revision: int) -> None:
        """Go back to an earlier copy of ``objects``, and continue at ``revision``."""
        self.objects, self.revision = dict(objects), revision
        self.forget_history()
        self.end_watches(Refusal.FUTURE)

    def forget_history(self) -> None:
        """Compact all revisions up to now: a watch can no longer start at an earlier revision."""
        self._history.clear()
        self._compacted_revision = self.revision

    def _serve_request(self, request: Request) -> Response:
        target = request.target
        label = f"{request.verb} {target.resource}{'/' + target.subresource if target.subresource else ''}"
        self.requests[label] = self.requests.get(label, 0) + 1
        try:
            return self._dispatch_verb(request, _build_key(target))
        except StatusError as error:
            return Response(error.code, self.revision, body=encode_part(error.status))

    def _dispatch_verb(self, request: Request, key: str) -> Response:
        match request.verb:
            case Verb.GET:
                return Response(200, self.revision, self._get_existing(request.target, key))
            case Verb.LIST:
                return self._list_objects(request)
            case Verb.CREATE:
                return self._create_object(request)
            case Verb.UPDATE:
                return self._update_object(request, key, decode_part(request.body))
            case Verb.PATCH:
                return self._patch_object(request, key)
            case Verb.DELETE:
                return self._delete_object(request, key)
            case _:
                for item in self._list_objects(request).items or []:
                    meta = item.decode_metadata()
                    namespace_prefix = f"{meta['namespace']}/" if "namespace" in meta else ""
                    resource_prefix = _build_key_prefix(msgspec.structs.replace(request.target, namespace=""))
                    self._delete_object(request, f"{resource_prefix}{namespace_prefix}{meta['name']}")
                return Response(200, self.revision)

    def _list_objects(self, request: Request) -> Response:
        options, prefix = request.options, _build_key_prefix(request.target)
        selector, fields = parse_label_selector(options.label_selector), _parse_field_selector(options)
        matches = [
            (key, item)
            for key, item in sorted(self.objects.items())
            if key.startswith(prefix)
            and key > prefix + options.continue_token
            and _matches_selectors(item, selector, fields)
        ]
        page = matches[: options.limit] if options.limit else matches
        token = page[-1][0].removeprefix(prefix) if len(page) < len(matches) else ""
        return Response(200, self.revision, items=[item for _, item in page], continue_token=token)

    def _create_object(self, request: Request) -> Response:
        obj = decode_part(request.body)
        target = request.target
        if target.subresource == "binding":
            return self._bind_pod(request, obj)
        meta = obj.setdefault("metadata", {})
        if not meta.get("name"):
            meta["name"] = self._generate_free_name(target, meta.get("generateName", ""))
        if target.namespace:
            meta["namespace"] = target.namespace
        meta["uid"] = f"{self.context.random.getrandbits(128):032x}"
        meta["creationTimestamp"] = rfc3339(self.context.clock.time())
        meta.setdefault("generation", 1)
        key = _build_key_prefix(target) + (f"{meta['name']}")
        if key in self.objects:
            raise errors.already_exists(target.group, target.resource, meta["name"])
        return self._build_write_response(request, self._commit_object(key, obj, created=True), 201)

    def _generate_free_name(self, target: Target, base: str) -> str:
        while True:
            name = generate_name(base, self.context.random)
            if _build_key_prefix(target) + name not in self.objects:
                return name

    def _bind_pod(self, request: Request, binding: Object) -> Response:
        target = request.target
        key = _build_key(target)
        obj = self._get_existing(target, key).decode()
        obj["spec"] = {**obj.get("spec", {}), "nodeName": binding["target"]["name"]}
        return self._build_write_response(request, self._commit_object(key, obj), 201)

    def _update_object(self, request: Request, key: str, obj: Object) -> Response:
        target = request.target
        stored = self._get_existing(target, key)
        old = stored.decode()
        meta = obj.get("metadata", {})
        requested_version, uid = meta.get("resourceVersion"), old["metadata"]["uid"]
        if (requested_version and requested_version != str(stored.revision)) or meta.get("uid", uid) != uid:
            raise errors.conflict(target.group, target.resource, target.name)
        return self._build_write_response(
            request, self._merge_and_store(key, stored, old, obj, target.subresource), 200
        )

    def _patch_object(self, request: Request, key: str) -> Response:
        document = decode_part(request.body)
        if request.patch_type == PatchType.APPLY and key not in self.objects:
            return self._create_object(request)
        stored = self._get_existing(request.target, key)
        patched = _apply_patch(stored.decode(), document, request.patch_type)
        return self._update_object(request, key, patched)

    def _merge_and_store(
        self, key: str, stored: EncodedObject, old: Object, obj: Object, subresource: str
    ) -> EncodedObject:
        if subresource == "status":
            annotations = {"annotations": obj["metadata"]["annotations"]} if "annotations" in obj["metadata"] else {}
            new = {**old, "metadata": {**old["metadata"], **annotations}, "status": obj.get("status", {})}
        else:
            meta = {**old["metadata"], **obj["metadata"], "uid": old["metadata"]["uid"]}
            for name in ("finalizers", "labels", "annotations", "ownerReferences"):
                if name not in obj["metadata"]:
                    meta.pop(name, None)
            new = {name: value for name, value in obj.items() if name != "status"} | {"metadata": meta}
            if "status" in old:
                new["status"] = old["status"]
            if new.get("spec") != old.get("spec"):
                meta["generation"] = old["metadata"].get("generation", 0) + 1
        if _strip_resource_version(new) == _strip_resource_version(old):
            return stored
        meta = new["metadata"]
        if meta.get("deletionTimestamp") and not meta.get("finalizers"):
            return self._remove_object(key, new)
        return self._commit_object(key, new)

    def _delete_object(self, request: Request, key: str) -> Response:
        options = request.options
        stored = self._get_existing(request.target, key)
        obj = stored.decode()
        meta = dict(obj["metadata"])
        if options.precondition_uid not in ("", meta["uid"]) or options.precondition_resource_version not in (
            "",
            meta["resourceVersion"],
        ):
            raise errors.conflict(request.target.group, request.target.resource, meta["name"])
        finalizer = FINALIZER_BY_POLICY.get(options.propagation_policy)
        if finalizer is not None and finalizer not in meta.get("finalizers", ()):
            meta["finalizers"] = [*meta.get("finalizers", ()), finalizer]
        if not meta.get("finalizers"):
            return Response(200, self._remove_object(key, obj).revision)
        if meta.get("deletionTimestamp"):
            return self._build_write_response(request, stored, 200)
        meta["deletionTimestamp"] = rfc3339(self.context.clock.time())
        return self._build_write_response(request, self._commit_object(key, {**obj, "metadata": meta}), 200)

    def _get_existing(self, target: Target, key: str) -> EncodedObject:
        stored = self.objects.get(key)
        if stored is None:
            raise errors.not_found(target.group, target.resource, target.name)
        return stored

    def _commit_object(self, key: str, obj: Object, *, created: bool = False) -> EncodedObject:
        self.revision += 1
        stored = self.objects[key] = encode(obj, self.revision)
        self._pending_events.append(Event(False, created, Value(key, stored.parts(), self.revision, 0, 0)))
        return stored

    def _remove_object(self, key: str, obj: Object) -> EncodedObject:
        self.revision += 1
        del self.objects[key]
        final_state = encode(obj, self.revision)
        self._pending_events.append(Event(True, False, Value(key, final_state.parts(), self.revision, 0, 0)))
        return final_state

    def _build_write_response(self, request: Request, stored: EncodedObject, code: int) -> Response:
        return Response(code, stored.revision, stored if request.want == ResponseDetail.OBJECT else None)

    def _start_watch(self, message: ApiRequest) -> Response:
        options = message.request.options
        since = int(options.resource_version or self.revision)
        if since < self._compacted_revision:
            return Response(410, body=encode_part(errors.expired(f"too old resource version: {since}").status))
        assert message.subscriber is not None
        self._last_watch_id += 1
        watcher = _Watcher(
            message.subscriber,
            message.tag,
            _build_key_prefix(message.request.target),
            parse_label_selector(options.label_selector),
            _parse_field_selector(options),
        )
        self._watchers[self._last_watch_id] = watcher
        past = [event for event in self._history if event.value.mod_revision > since]
        self._send_events(self._last_watch_id, watcher, past)
        return Response(200, self.revision, watch=self._last_watch_id)

    def _publish_events(self) -> None:
        events, self._pending_events = self._pending_events, []
        if not events:
            return
        if not self._progress_scheduled:
            self._progress_scheduled = True
            self.context.send_after(PROGRESS_SECONDS, SendProgress())
        self._history += events
        if len(self._history) > MAX_HISTORY_EVENTS:
            self._compacted_revision = self._history[-MAX_HISTORY_EVENTS].value.mod_revision
            del self._history[:-MAX_HISTORY_EVENTS]
        for number, watcher in list(self._watchers.items()):
            self._send_events(number, watcher, events)

    def _send_events(self, number: int, watcher: _Watcher, events: list[Event]) -> None:
        matching = [event for event in events if _matches_watcher(watcher, event.value)]
        if matching:
            watcher.subscriber.tell_nowait(Changes.of(number, watcher.tag, self.revision, matching))


def _build_key_prefix(target: Target) -> str:
    folder = f"{target.group or 'core'}/{target.resource}/"
    return f"{folder}{target.namespace}/" if target.namespace else folder


def _build_key(target: Target) -> str:
    return _build_key_prefix(target) + target.name


def _apply_patch(obj: Object, document: Any, patch_type: PatchType | None) -> Any:
    if patch_type != PatchType.JSON:
        return merge_patch.apply(obj, document)
    try:
        return json_patch.apply(obj, document)
    except json_patch.PatchError as error:
        raise errors.status(422, "Invalid", str(error), {}) from error


def _strip_resource_version(obj: Object) -> Object:
    return {**obj, "metadata": {name: value for name, value in obj["metadata"].items() if name != "resourceVersion"}}


def _parse_field_selector(options: Options) -> dict[str, str]:
    terms = [term.split("=", 1) for term in options.field_selector.split(",") if term]
    return {name: value.lstrip("=") for name, value in terms}


def _matches_selectors(item: EncodedObject, selector: Selector, fields: dict[str, str]) -> bool:
    if fields and any(_get_field(item.decode(), path) != value for path, value in fields.items()):
        return False
    return selector.empty or selector.matches(item.decode_metadata().get("labels"))


def _matches_watcher(watcher: _Watcher, value: Value) -> bool:
    if not value.key.startswith(watcher.prefix):
        return False
    metadata, status, rest = value.parts
    return _matches_selectors(EncodedObject(metadata, status, rest), watcher.selector, watcher.fields)


def _get_field(obj: Any, path: str) -> Any:
    for name in path.split("."):
        obj = obj.get(name, "") if isinstance(obj, dict) else ""
    return obj
