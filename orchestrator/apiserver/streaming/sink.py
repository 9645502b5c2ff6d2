"""The API server's end of a session with a kubelet: queues output and limits input by flow control."""

import asyncio
from typing import Any, assert_never

from actors import Actor, Ask, AskTimeout, Down, Mailbox, MailboxFull, Ref, Refused, Tell, temporary
from orchestrator.apimachinery import errors
from orchestrator.apiserver.streaming.control import STREAM_CONTROL
from orchestrator.client.nodes.images import LoadImages
from orchestrator.client.nodes.requests import NodeRequest
from orchestrator.client.nodes.sessions import (
    INPUT_CREDIT,
    MAX_FRAME_BYTES,
    OUTPUT_CREDIT,
    Credit,
    Hangup,
    Input,
    InputEnd,
    OpenAttach,
    OpenExec,
    OpenLog,
    OpenPort,
    OpenSystemLog,
    Output,
    Resize,
    SessionFinished,
    SessionInput,
    SessionOpened,
    SessionOutput,
)

OPEN_SECONDS = 30.0
MAILBOX_FRAMES = OUTPUT_CREDIT * 2
Open = OpenLog | OpenExec | OpenAttach | OpenPort


class MonitorSession(Ask[None], wire_name="orchestrator.apiserver.streaming.sink.Follow"):
    """Monitor this session's actor and end with it."""

    session: Ref[SessionInput]


class _SessionEnded(Tell, wire_name="orchestrator.apiserver.streaming.sink._Gone"):
    """The session's actor ended, and all its messages have been processed."""


class SessionSink(Actor):
    """Puts received frames into a queue. The granted credit bounds its length."""

    def __init__(
        self, frames: asyncio.Queue[Output | SessionFinished], credit: asyncio.Semaphore, ended: asyncio.Event
    ) -> None:
        self._frames = frames
        self._credit = credit
        self._ended = ended

    async def receive(self, message: SessionOutput | MonitorSession | Down | _SessionEnded) -> Any:
        match message:
            case Output():
                self._frames.put_nowait(message)
            case SessionFinished():
                self._ended.set()
                self._frames.put_nowait(message)
            case Credit(frames=frames):
                for _ in range(frames):
                    self._credit.release()
            case MonitorSession(session=session):
                self.context.watch(session)
            case Down():
                self._ended.set()
                # Signals overtake messages, so the session's last output may still be in the mailbox.
                self.context.ref.tell_nowait(_SessionEnded())
            case _SessionEnded():
                self._frames.put_nowait(SessionFinished(None, "the session's node went away"))
            case _:
                assert_never(message)
        return None


class KubeletSession:
    """A session with a kubelet, to be used with ``async with``; leaving the block closes it."""

    def __init__(self, actor: Actor) -> None:
        self._actor = actor
        self._control = STREAM_CONTROL.get()
        self.frames: asyncio.Queue[Output | SessionFinished] = asyncio.Queue()
        self._credit = asyncio.Semaphore(INPUT_CREDIT)
        self._consumed_frames = 0
        self._ended = asyncio.Event()
        self._sink: Ref[MonitorSession | SessionOutput] | None = None
        self._session: Ref[SessionInput] | None = None

    async def __aenter__(self) -> KubeletSession:
        context = self._actor.context
        mailbox = Mailbox(MAILBOX_FRAMES)
        self._sink = await context.spawn(
            SessionSink, self.frames, self._credit, self._ended, restart=temporary, mailbox=mailbox
        )
        return self

    async def __aexit__(self, *exit: object) -> None:
        if self._session is not None:
            self._session.tell_nowait(Hangup())
        if self._sink is not None:
            await self._actor.context.stop_child(self._sink)
        while not self.frames.empty():  # The stopped actor keeps the queue until the garbage collector's next pass.
            self.frames.get_nowait()

    @property
    def sink(self) -> Ref[MonitorSession | SessionOutput]:
        assert self._sink is not None
        return self._sink

    async def open(self, node: Ref[NodeRequest], message: Open | OpenSystemLog | LoadImages) -> None:
        """Open the session. Raises ``StatusError`` if the kubelet refuses or does not answer."""
        try:
            opened: SessionOpened = await node.ask(message, OPEN_SECONDS)
        except Refused as refused:
            raise translate_kubelet_error(refused) from refused
        except (AskTimeout, Down, MailboxFull) as error:
            raise errors.service_unavailable(f"the pod's kubelet does not answer: {error}") from error
        self._session = opened.session
        # Awaited, because a short session may end, and stop the sink, before a message is received.
        await self.sink.ask(MonitorSession(opened.session), OPEN_SECONDS)
        if self._control is not None:
            self._control.hang_up = lambda: self._hang_up(opened.session)

    def _hang_up(self, session: Ref[SessionInput]) -> None:
        session.tell_nowait(Hangup())
        self.frames.put_nowait(SessionFinished(None))

    async def next_frame(self) -> Output | SessionFinished:
        """The next frame of output. While the session runs, the sender's credit is renewed whenever half of it is
        used."""
        frame = await self.frames.get()
        if self._control is not None and self._control.is_silent:
            await asyncio.Event().wait()  # until the client disconnects
        if isinstance(frame, SessionFinished):
            self._session = None
        elif self._session is not None and not self._ended.is_set():
            self._consumed_frames += 1
            if self._consumed_frames >= OUTPUT_CREDIT // 2:
                self._session.tell_nowait(Credit(self._consumed_frames))
                self._consumed_frames = 0
        return frame

    async def write(self, data: bytes) -> None:
        """Send input. Waits while the receiver grants no credit."""
        if self._control is not None and self._control.is_silent:
            return
        for start in range(0, len(data), MAX_FRAME_BYTES):
            await self._credit.acquire()
            if self._session is None:
                return
            await self._session.tell(Input(data[start : start + MAX_FRAME_BYTES]))

    async def end_input(self) -> None:
        if self._session is not None:
            await self._session.tell(InputEnd())

    async def resize(self, columns: int, rows: int) -> None:
        if self._session is not None:
            await self._session.tell(Resize(columns, rows))


def translate_kubelet_error(refused: Refused) -> errors.StatusError:
    match refused.code:
        case "not-found":
            return errors.status(404, "NotFound", refused.message)
        case "not-running" | "invalid":
            return errors.bad_request(refused.message)
        case "disabled":
            return errors.status(405, "MethodNotAllowed", refused.message)
    return errors.internal(refused.message or refused.code)
