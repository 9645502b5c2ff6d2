"""Uses the compiled part of the library, the extension module ``native``, where the installation has one.

A wheel contains it if it was built with a C compiler. The functions of ``native.c`` implement the common case of
message delivery, and call the Python code for all other cases, so that behaviour is the same with and without the
extension. ``PODIUM_PURE=1`` in the environment turns it off.
"""

from __future__ import annotations

import os
import types
from collections import deque
from collections.abc import Coroutine, Generator
from typing import Any

import msgspec

from actors import current
from actors.call import PLAIN, decode_call
from actors.cell import Cell
from actors.codec import Codec, Route, Routes
from actors.errors import MailboxFull, Refused
from actors.mailbox import Box
from actors.owned import ELSEWHERE, Later
from actors.ref import Ref
from actors.runtime import Runtime
from actors.worker import Workers

try:
    import actors.native as native
except ImportError:
    IN_USE = False
else:
    IN_USE = not os.environ.get("PODIUM_PURE")
"""Whether this process uses the compiled part."""

_tell, _tell_nowait, _handle_batch = Ref.tell, Ref.tell_nowait, Workers._handle_batch


async def tell(self: Ref[Any], message: Any, *, urgent: bool = False) -> None:
    if urgent or not native.enqueue(self, message):
        await _tell(self, message, urgent=urgent)


def tell_nowait(self: Ref[Any], message: Any, *, urgent: bool = False) -> bool:
    return (not urgent and native.enqueue(self, message)) or _tell_nowait(self, message, urgent=urgent)


async def handle_batch(self: Workers, cell: Cell, routes: Routes, count: int) -> bool:
    while count > 0:
        before = cell.handled
        begun: Any
        try:
            begun = native.handle(cell, routes, count, self._monotonic)
        except (Refused, MailboxFull) as refusal:
            begun = _raised(refusal)
        count -= cell.handled - before
        if begun is False:
            return False
        if begun is not None:
            frame = cell.frame
            assert frame is not None, "its handler has begun"
            await self._handle_call(cell, frame[1], frame, None, begun)
        elif count > 0:
            if not await _handle_batch(self, cell, routes, 1):
                return False
            count -= 1
    return True


async def returned(result: Any) -> Any:
    """A coroutine that takes the place of a handler which has already returned ``result``."""
    return result


async def _raised(error: Exception) -> Any:
    raise error


@types.coroutine
def resumed(handler: Coroutine[Any, Any, Any], awaited: Any) -> Generator[Any, Any, Any]:
    """Continue ``handler``, which has already run up to its first suspension and now waits for ``awaited``."""
    thrown: BaseException | None
    while True:
        try:
            yield awaited
        except GeneratorExit:
            handler.close()
            raise
        except BaseException as error:
            thrown = error
        else:
            return (yield from handler)
        try:
            awaited = handler.throw(thrown)
        except StopIteration as end:
            return end.value
        finally:
            thrown = None  # Avoids a reference cycle: the exception's traceback refers to this frame.


def _encoder(encoder: msgspec.msgpack.Encoder) -> Any:
    return native.encoder(encoder.encode_into)


def use() -> None:
    """Let the library's classes call the compiled functions."""
    values = {
        **{type_.__name__: type_ for type_ in (Box, Cell, Later, Ref, Route, Runtime, deque)},
        **{method.__name__: method for method in (deque.append, deque.appendleft, deque.popleft)},
        "actor": current.actor,
        "cause": current.cause,
        "decode_call": decode_call,
        "ELSEWHERE": ELSEWHERE,
        "PLAIN": PLAIN,
        "resumed": resumed,
        "returned": returned,
    }
    native.bind(values)
    for own, replaced in ((tell, Ref.tell), (tell_nowait, Ref.tell_nowait)):
        own.__doc__, own.__qualname__ = replaced.__doc__, replaced.__qualname__
    Ref.tell, Ref.tell_nowait = tell, tell_nowait  # type: ignore[method-assign]
    Workers._handle_batch = handle_batch  # type: ignore[method-assign]
    Codec.encoder = staticmethod(_encoder)


if IN_USE:
    use()
