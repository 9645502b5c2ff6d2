"""The faults that hit only HTTPS clients: one particular write, held watches and old lists."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from fnmatch import fnmatchcase
from typing import Any, NamedTuple
from urllib.parse import unquote

import msgspec
from msgspec.structs import replace

from actors import Clock
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.errors import TransportError
from orchestrator.client.protocol import ApiRequest, Request, Response, Target, Verb
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.embedding.faults import FailWrite, HoldWatch, OldList
from orchestrator.embedding.injection.active_faults import READ_VERBS, ActiveFaults, ClientCall

FIELD_DEPTH = 3
"""Changed fields are named down to this depth, as in ``metadata.labels.app``."""
BOOKKEEPING_FIELDS = ("metadata.resourceVersion", "metadata.generation", "metadata.managedFields")
SCALE = "scale"
RESPONSE_DELAY_SECONDS = 1.0
"""How long the effect "delay" holds back a response: enough for a client to handle the write's watch event."""
Send = Callable[[ApiRequest], Awaitable[Response]]


class ClientWrite(NamedTuple):
    """A write that changes something. ``fields`` are those that an update or a patch changes."""

    verb: str
    target: Target
    fields: tuple[str, ...]
    result: Object | None


class ClientFaults:
    """Applies these faults to requests. ``touch`` gives an object a new resource version."""

    def __init__(
        self, faults: ActiveFaults, counts: Counter[str], touch: Callable[[Target], Awaitable[object]], clock: Clock
    ) -> None:
        self._clock = clock
        self._faults = faults
        self._counts = counts
        self._touch = touch
        self._on_heal: list[Callable[[], object]] = []
        self.observe_write: Callable[[ClientCall, ClientWrite, str], None] | None = None
        """Is called before the response to each write, with the effect of the fault that has hit it, or ""."""

    def release(self) -> None:
        """Deliver the held events, and break the connections that wait for a withheld response."""
        callbacks, self._on_heal = self._on_heal, []
        for callback in callbacks:
            callback()

    def hold_events(self, call: ClientCall, deliver: Callable[[], object]) -> bool:
        """Whether the events of the watch ``call`` are held. If so, ``release`` calls ``deliver``."""
        if not self._faults.find_matching(HoldWatch, call):
            return False
        self._counts["watch held"] += 1
        self._on_heal.append(deliver)
        return True

    async def perform(self, call: ClientCall, message: ApiRequest, send: Send) -> Response:
        """Let ``send`` perform a request. Raises ``StatusError`` or ``TransportError`` if a fault hits it."""
        request = message.request
        if request.verb is Verb.LIST:
            return await self._perform_list(call, message, send)
        if request.verb in READ_VERBS or request.options.dry_run or not (self._faults or self.observe_write):
            return await send(message)
        return await self._perform_write(call, message, send)

    async def _perform_list(self, call: ClientCall, message: ApiRequest, send: Send) -> Response:
        options = message.request.options
        accepts_any_version = options.resource_version == "0" and not options.continue_token
        for fault, _ in self._faults.find_matching(OldList, call) if accepts_any_version else ():
            old = replace(options, resource_version=str(fault.revision), resource_version_match="Exact", limit=0)
            response = await send(replace(message, request=replace(message.request, options=old)))
            self._counts["old list served"] += response.code < 400
            return response
        return await send(message)

    async def _perform_write(self, call: ClientCall, message: ApiRequest, send: Send) -> Response:
        request = message.request
        metadata = _read_metadata(request)
        name = request.target.name or str(metadata.get("name") or metadata.get("generateName") or "")
        target = replace(request.target, name=name)
        armed = self._faults.list_candidates(FailWrite, call._replace(requests=(Request(request.verb, target),)))
        if not armed and self.observe_write is None:
            return await send(message)
        before = None
        if request.verb in (Verb.UPDATE, Verb.PATCH):
            source = target if target.subresource == SCALE else replace(target, subresource="")
            before = _read_content(target, await send(ApiRequest(ADMIN_IDENTITY, Request(Verb.GET, source))))
        # Only a dry run tells whether a write that must not be applied is the one that the fault means.
        is_trial = any(fault.effect == "reject" and active.left == 1 for fault, active in armed)
        trial = replace(message, request=replace(request, options=replace(request.options, dry_run=True)))
        response = await send(trial if is_trial else message)
        write = _describe_write(request.verb, target, before, response)
        effect = ""
        for fault, active in armed:
            if write is not None and active.left > 0 and has_fields(write.fields, fault.fields):
                if active.left == 1:
                    active.record_match(call)
                self._faults.record_hit(active)
                effect = effect or (fault.effect if active.left == 0 else "")
        if is_trial and effect != "reject":
            response = await send(message)
            write = _describe_write(request.verb, target, before, response)
        if write is not None and self.observe_write is not None:
            self.observe_write(call, write, effect)
        if effect == "delay":
            self._counts["response delayed"] += 1
            await (call.clock or self._clock).sleep(RESPONSE_DELAY_SECONDS)
        elif effect:
            await self._fail_write(effect, target, is_conditional=bool(metadata.get("resourceVersion") and before))
        return response

    async def _fail_write(self, effect: str, target: Target, *, is_conditional: bool) -> None:
        self._counts["write failed"] += 1
        if effect == "withhold":
            healed = asyncio.Event()
            self._on_heal.append(healed.set)
            await healed.wait()
            raise TransportError(unquote(target.path), "the response was withheld")
        if effect == "lose":
            raise errors.timeout("request did not complete within the allotted timeout")
        if not is_conditional:
            raise errors.internal("injected fault")
        await self._touch(target)  # A real conflict comes with a watch event, on which a client may rely.
        raise errors.status(409, "Conflict", f"{target.resource} {target.name}: the object has been modified")


def has_fields(changed: tuple[str, ...], patterns: tuple[str, ...]) -> bool:
    """Whether each pattern matches a changed field or one of its parents."""
    return all(
        any(fnmatchcase(field, pattern) or field.startswith(f"{pattern}.") for field in changed) for pattern in patterns
    )


def _read_metadata(request: Request) -> Object:
    body = msgspec.msgpack.decode(request.body) if request.body else None
    metadata = body.get("metadata") if isinstance(body, dict) else None
    return metadata if isinstance(metadata, dict) else {}


def _read_content(target: Target, response: Response) -> Object | None:
    """The object as its client sees it. A Scale is no stored object, so it is in the body."""
    if target.subresource == SCALE and response.code < 400 and response.body:
        scale: Object = msgspec.msgpack.decode(response.body)
        return {"spec": {"replicas": (scale.get("spec") or {}).get("replicas", 0)}}
    return response.object.decode() if response.object else None


def _describe_write(verb: Verb, target: Target, before: Object | None, response: Response) -> ClientWrite | None:
    """None if the request has failed or changed nothing."""
    after = _read_content(target, response)
    result = None if target.subresource == SCALE else after
    if response.code >= 400 or target.resource.endswith("reviews") or target.subresource == "token":
        return None
    if before is None or after is None:
        return ClientWrite(verb.value, target, (), result)
    fields = tuple(
        field
        for field in _list_changed_fields(before, after, ())
        if not field.startswith(BOOKKEEPING_FIELDS) and (target.subresource != "status" or field.startswith("status"))
    )
    return ClientWrite(verb.value, target, fields, result) if fields else None


def _list_changed_fields(before: Any, after: Any, path: tuple[str, ...]) -> Iterator[str]:
    if before == after:
        return
    if len(path) == FIELD_DEPTH or not all(isinstance(side, dict | None) for side in (before, after)):
        yield ".".join(path)
        return
    before, after = before or {}, after or {}
    for name in sorted({*before, *after}):
        yield from _list_changed_fields(before.get(name), after.get(name), (*path, name))
