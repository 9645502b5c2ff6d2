"""An aiohttp server that starts the handlers of chosen GET requests in the callback that has received them.

aiohttp wakes the task of the connection and creates another task for each request, which takes longer than reading an
object from memory. Here a handler that never waits sends its response at once. A handler that has to wait continues in
a task, as if it had started there. In both cases the handler and aiohttp's code around it are the same.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import _enter_task, _leave_task
from collections.abc import Callable, Coroutine, Generator
from contextvars import Context, copy_context
from typing import Any

from aiohttp import EMPTY_PAYLOAD, web
from aiohttp.http import HttpVersion11, RawRequestMessage, StreamWriter

from orchestrator.http.limits.web_server import LimitedConnection, LimitedWebServer
from orchestrator.http.proxying import RequestHandler

_Outcome = tuple[web.StreamResponse, bool]
"""The response that was sent, and whether the client has disconnected."""


class EagerWebServer(LimitedWebServer):
    """``starts_eagerly`` selects, among the GET requests without a body, those whose handlers rarely wait."""

    def __init__(self, handle: RequestHandler, starts_eagerly: Callable[[web.BaseRequest], bool]) -> None:
        super().__init__(handle)
        self.starts_eagerly = starts_eagerly

    def __call__(self) -> Any:
        return EagerConnection(self)

    def _create_request(self, *args: Any) -> web.BaseRequest:
        connection: EagerConnection = args[2]
        return super()._create_request(*args) if connection.started is None else connection.started[0]


class EagerConnection(LimitedConnection):
    """A connection that may serve a request while aiohttp's task for the connection waits for the next request."""

    _server: EagerWebServer

    def __init__(self, server: EagerWebServer) -> None:
        super().__init__(server)
        self.started: tuple[web.BaseRequest, asyncio.Future[_Outcome]] | None = None
        """A request that has started eagerly and that aiohttp's task has yet to take over."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self._context = copy_context()

    def connection_lost(self, exc: BaseException | None) -> None:
        if self.started is not None:
            self.started[1].cancel()
            self.started = None
        super().connection_lost(exc)

    def data_received(self, data: bytes) -> None:
        waiter = self._waiter
        if waiter is None or waiter.done() or self.writing_paused or not data.startswith(b"GET "):
            super().data_received(data)
            return
        self._waiter = None  # aiohttp's task is woken only if a request is left for it.
        try:
            super().data_received(data)
            if len(self._messages) == 1:
                self._start_eagerly(*self._messages[0])
        finally:
            self._waiter = waiter
            if self._messages:
                waiter.set_result(None)

    def _start_eagerly(self, message: Any, body: Any) -> None:
        task, handler = self._task_handler, self._request_handler
        if task is None or handler is None or body is not EMPTY_PAYLOAD or not _keeps_connection(message):
            return
        request = web.BaseRequest(message, body, self, StreamWriter(self, self._loop), task, self._loop)
        if not self._server.starts_eagerly(request) or asyncio.current_task(self._loop) is not None:
            return
        self.begin_request(body)
        steps, context = super()._handle_request(request, None, handler), self._context.copy()
        _enter_task(self._loop, task)  # Timeouts and asks need a current task.
        try:
            awaited = context.run(steps.send, None)
        except StopIteration as finished:
            self._finish_eagerly(request, finished.value)
        except ConnectionError:
            self.force_close()
        else:
            self._continue_in_task(request, _StartedCoroutine(steps, awaited), context)
        finally:
            _leave_task(self._loop, task)

    def _continue_in_task(self, request: web.BaseRequest, steps: _StartedCoroutine, context: Context) -> None:
        self.started = request, self._loop.create_task(steps, context=context)

    def _finish_eagerly(self, request: web.BaseRequest, outcome: _Outcome) -> None:
        response, has_disconnected = outcome
        if has_disconnected or self._close or not response.keep_alive or self._parser is None:
            finished: asyncio.Future[_Outcome] = self._loop.create_future()
            finished.set_result(outcome)
            self.started = request, finished  # aiohttp's task closes the connection.
            return
        self._messages.popleft()
        self._parser.message_consumed()
        self._next_keepalive_close_time = self._loop.time() + self._keepalive_timeout

    def _handle_request(self, *args: Any) -> Coroutine[Any, Any, _Outcome]:
        return super()._handle_request(*args) if self.started is None else self._await_started_request()

    async def _await_started_request(self) -> _Outcome:
        assert self.started is not None, "losing the connection cancels this coroutine"
        outcome, self.started = self.started[1], None
        return await outcome


def _keeps_connection(message: object) -> bool:
    """Whether the request is a valid HTTP/1.1 GET after which the connection goes on with the same protocol."""
    return (
        isinstance(message, RawRequestMessage)
        and message.method == "GET"
        and message.version == HttpVersion11
        and not (message.should_close or message.upgrade)
    )


class _StartedCoroutine(Coroutine[Any, Any, _Outcome]):
    """A coroutine that is suspended on ``awaited``, in a form that a new task can continue."""

    def __init__(self, steps: Coroutine[Any, Any, _Outcome], awaited: asyncio.Future[Any] | None) -> None:
        self._steps = steps
        self._awaited = awaited
        if awaited is not None:
            awaited._asyncio_future_blocking = False  # Another task may await the same future meanwhile.

    def send(self, value: Any) -> Any:
        awaited, self._awaited = self._awaited, None
        if awaited is None:
            return self._steps.send(value)
        awaited._asyncio_future_blocking = True
        return awaited

    def throw(self, *error: Any) -> Any:
        self._awaited = None
        return self._steps.throw(*error)

    def close(self) -> None:
        self._steps.close()

    def __await__(self) -> Generator[Any, Any, _Outcome]:
        raise TypeError("only a task can continue a started coroutine")
