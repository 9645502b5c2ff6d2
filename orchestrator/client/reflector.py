"""The base of every actor that follows objects of the API server: list them, then watch from the list's revision.

A watch that ends or falls silent is opened again at the last revision seen, so no change is lost or repeated. The
objects are listed again when the server refuses that revision as expired or too new, and after an outage of a server
on the network: its state may have gone back and passed that revision since. Attempts back off.
Changes that turn up when a silent watch is replaced are reported as missed events.

A subclass says which objects it follows (``_build_watch_query``) and what it does with a list (``_replace_objects``)
and with changes (``_apply_watch_events``). This is a base class because a separate helper object would cost memory in
each of thousands of kubelets.
"""

from collections.abc import Awaitable
from typing import Any, NamedTuple, assert_never

from msgspec.structs import replace

from actors import Actor, Down, ReceiveTimeout, Tell
from actors.delays import compute_delay
from actors.exit import Exit
from actors.remote_errors import DISCONNECTED
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.status_error import needs_new_list
from orchestrator.client import requests
from orchestrator.client.client import Client, Listing
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import Kind
from orchestrator.client.transport import Subscription
from orchestrator.client.watch_timeouts import STREAM_ENDED, WATCH_SECONDS
from orchestrator.health import BackgroundWork, report_missed_events
from orchestrator.keepalive import get_keep_alives
from orchestrator.store.protocol import Changes, Event, Refusal, WatchEnded, WatchFrame

CREDIT_FRAMES = 16
"""After handling this many frames, the reflector lets the server send as many more (its credit).

A new watch starts with a credit of 64 frames.
"""
BACKOFF_FIRST_SECONDS = 0.05
BACKOFF_MAX_SECONDS = 30.0
"""The longest delay between list or watch attempts. Half of each delay is random, to spread the clients' retries."""
SILENCE_SECONDS = 90.0
"""A watch without a frame for this long is opened again; the server sends progress every 30 s."""
SILENCE_SLACK_SECONDS = 0.1
"""Tolerance for rounding: a timer of ``SILENCE_SECONDS`` may fire when the clock shows slightly less."""
BACKLOG_SECONDS = 1.0
"""Events that arrive this soon after a watch has been opened are taken to have happened before."""
WATCH = BackgroundWork(
    "watch",
    "a component cannot watch objects, and acts on old data",
    "check that the API server is reachable and permits the component to list and watch these objects",
    min_failures=3,
    min_seconds=30,
)


class OpenWatch(Tell, wire_name="orchestrator.client.reflector.Open"):
    """Open the watch, unless another attempt has begun since number ``attempt``."""

    attempt: int


class WatchQuery(NamedTuple):
    """The objects to follow; ``namespace`` "" is every namespace."""

    kind: Kind
    namespace: str = ""
    labels: str = ""
    fields: str = ""


ReflectorMessage = WatchFrame | OpenWatch | Down | ReceiveTimeout


class Reflector(Actor):
    """Applies every change in order and once. A restarted instance begins with a list."""

    credit_frames: float = CREDIT_FRAMES
    backoff_max_seconds = BACKOFF_MAX_SECONDS
    _replaces_silent_watch = False
    """True from the closing of a silent watch until the next list or frame shows whether it has missed changes."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._watch: Subscription | None = None
        self._attempt = 0
        self._tag = ""
        """The tag on the current watch's frames. The mailbox may still hold frames of an earlier watch or instance."""
        self._failures = 0
        self._listed = False
        self._revision = 0
        self._frames_since_credit = 0
        """The number of frames handled since the last grant of credit."""
        self._last_frame_at = 0.0
        """When the last frame was handled (monotonic)."""

    def _build_watch_query(self) -> WatchQuery:
        raise NotImplementedError

    async def _replace_objects(self, listing: Listing) -> None:
        """Replace all known objects by those in ``listing``."""
        raise NotImplementedError

    def _apply_watch_events(self, events: list[Event]) -> Awaitable[None] | None:
        """Apply the changes of one frame. ``_revision`` is already that of the frame, which may have no events."""
        raise NotImplementedError

    def _differs_from(self, listing: Listing) -> bool:
        """Whether ``listing`` has changes that were not applied. A subclass that can see deletions adds them."""
        return any(item.revision > self._revision for item in listing.items)

    async def start(self) -> None:
        if self._client.transport.may_fall_silent:
            self._start_silence_timer()
        self.context.ref.tell_nowait(OpenWatch(0))

    def _start_silence_timer(self) -> None:
        self.context.receive_timeout(SILENCE_SECONDS)

    async def receive(self, message: ReflectorMessage) -> Any:
        match message:
            case Changes():
                await self._handle_watch_frame(message)
            case OpenWatch(attempt=attempt):
                if attempt == self._attempt:
                    await self._list_and_watch()
            case WatchEnded(reason=Refusal.FUTURE) if message.tag != self._tag:
                # The state has gone back, and the ``Down`` of the server came first, so the watch may have resumed.
                self._listed = False
                await self._reopen_watch(message.message)
            case WatchEnded():
                self._on_watch_ended(message)
            case Down() if message.reason == DISCONNECTED and self.context.system.remoting.gateway is not None:
                pass  # This worker process has lost its daemon, and is about to end.
            case Down():
                await self._reopen_watch(str(message))
            case ReceiveTimeout():
                await self._reopen_if_silent()
            case _:
                assert_never(message)

    async def stop(self, exit: Exit) -> None:
        get_keep_alives(self.context.system).forget(self._start_silence_timer)
        if self._watch is not None:
            await self._watch.close()

    async def _list_and_watch(self) -> None:
        self._attempt += 1
        instance_id = self._tag.partition("/")[0] or f"{self.context.random.getrandbits(32):08x}"
        self._tag = f"{instance_id}/{self._attempt}"
        transport = self._client.transport
        if transport.server is not None:
            self.context.watch(transport.server)
        kind, namespace, labels, fields = self._build_watch_query()
        try:
            if not self._listed:
                listing = await self._client.list(kind, namespace or None, labels=labels, fields=fields)
                if self._replaces_silent_watch:
                    self._judge_silent_watch(has_missed_changes=self._differs_from(listing))
                await self._replace_objects(listing)
                self._listed, self._revision = True, listing.revision
            request = requests.watch(
                kind,
                namespace,
                revision=self._revision,
                labels=labels,
                fields=fields,
                progress=transport.may_fall_silent,
            )
            if transport.server is None:
                request = replace(request, options=replace(request.options, timeout_seconds=WATCH_SECONDS))
            self._watch = await transport.watch(request, self.context.ref, self._tag)
        except TransportError as failure:
            WATCH.report_failure(failure, subject=self.context.path)
            self._distrust_revision()
            self._schedule_watch_retry(str(failure))
        except StatusError as failure:
            if failure.code == 404:  # The kind is not defined, so there are no objects to miss.
                WATCH.report_success(subject=self.context.path)
            else:
                WATCH.report_failure(failure, subject=self.context.path)
            self._on_watch_rejected(failure)
        else:
            WATCH.report_success(subject=self.context.path)
            self._failures = self._frames_since_credit = 0
            self._last_frame_at = self.context.clock.monotonic()

    def _on_watch_rejected(self, failure: StatusError) -> None:
        """Called when the server has refused the list or the watch."""
        self._listed = self._listed and not needs_new_list(failure.status)
        self._schedule_watch_retry(str(failure))

    def _distrust_revision(self) -> None:
        """Called when the server was unreachable. A server that is an actor ends the watch if its state goes back."""
        self._listed = self._listed and self._client.transport.server is not None

    async def _handle_watch_frame(self, message: Changes) -> None:
        if message.tag != self._tag:
            return
        if self._replaces_silent_watch:
            is_backlog = self.context.clock.monotonic() - self._last_frame_at < BACKLOG_SECONDS
            self._judge_silent_watch(has_missed_changes=is_backlog and bool(message.events))
        if message.revision > self._revision:
            self._revision = message.revision
        work = self._apply_watch_events(message.events)
        if work is not None:
            await work
        self._last_frame_at = self.context.clock.monotonic()
        self._frames_since_credit += 1
        if self._frames_since_credit >= self.credit_frames and self._watch is not None:
            await self._watch.credit(self._frames_since_credit)
            self._frames_since_credit = 0

    def _on_watch_ended(self, message: WatchEnded) -> None:
        if message.tag == self._tag:
            self._watch = None
            self._listed = self._listed and message.reason not in (Refusal.COMPACTED, Refusal.FUTURE)
            self._schedule_watch_retry(message.message)

    async def _reopen_if_silent(self) -> None:
        """Open the watch again if no frame came for ``SILENCE_SECONDS``: its connection may be dead."""
        keep_alives = get_keep_alives(self.context.system)
        if keep_alives.is_paused and self._client.transport.may_fall_silent:
            self.context.receive_timeout(None)
            keep_alives.call_on_resume(self._start_silence_timer)
        elif self._is_silent():
            self._replaces_silent_watch = True
            await self._reopen_watch(f"no progress for {SILENCE_SECONDS:.0f} s")

    def _judge_silent_watch(self, *, has_missed_changes: bool) -> None:
        self._replaces_silent_watch = False
        if has_missed_changes:
            kind = self._build_watch_query().kind.label
            report_missed_events(
                "watch", f"{self.context.path} missed changes of {kind} after revision {self._revision}"
            )

    def _is_silent(self) -> bool:
        if self._watch is None or not self._client.transport.may_fall_silent:
            return False
        silent_since = max(self._last_frame_at, get_keep_alives(self.context.system).resumed_at)
        return self.context.clock.monotonic() - silent_since >= SILENCE_SECONDS - SILENCE_SLACK_SECONDS

    async def _reopen_watch(self, reason: str) -> None:
        """Replace the open watch, which may be dead."""
        if self._watch is not None:
            await self._watch.close()
            self._watch = None
            self._distrust_revision()
            self._schedule_watch_retry(reason)

    def _schedule_watch_retry(self, reason: str) -> None:
        delay = self._next_watch_backoff()
        if reason != STREAM_ENDED:
            self.context.log.info("watch opens again", reason=reason, attempt=self._failures)
        self.context.send_after(delay, OpenWatch(self._attempt))

    def _next_watch_backoff(self) -> float:
        """Seconds to wait after one more failure in a row."""
        delay = compute_delay(BACKOFF_FIRST_SECONDS, self.backoff_max_seconds, self._failures)
        self._failures += 1
        jitter: float = self.context.random.random()
        return delay * (0.5 + jitter / 2)
