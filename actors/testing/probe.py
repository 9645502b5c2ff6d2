"""A probe: an actor that records its messages for a test."""

import asyncio
from collections import deque
from typing import Any

from actors.actor import Actor
from actors.clock import Clock
from actors.message import Ask
from actors.ref import Ref
from actors.system import System

MAX_MESSAGES = 4096
"""Messages kept by a probe; beyond that the oldest are dropped."""


class Probe:
    """Create with ``probe = await Probe.spawn(system)``, pass on ``probe.ref``, then ``await probe.get(Type)``."""

    def __init__(self) -> None:
        self.messages: deque[Any] = deque(maxlen=MAX_MESSAGES)
        self.ref: Ref[Any]
        self._clock: Clock
        self._arrived: asyncio.Event = asyncio.Event()

    @classmethod
    async def spawn(cls, system: System, name: str | None = None, reply: Any = None) -> Probe:
        """Create a probe that answers every ask with ``reply``."""
        probe = cls()
        probe._clock = system.clock
        probe.ref = await system.spawn(_ProbeActor, probe, reply, name=name)
        return probe

    async def get[T](self, kind: type[T], seconds: float = 5.0) -> T:
        """Remove and return the oldest message of type ``kind``, waiting for it if necessary.

        Raises ``TimeoutError``, which lists the messages that arrived instead.
        """
        try:
            async with asyncio.timeout(seconds):
                while (message := self._pop_message(kind)) is None:
                    self._arrived.clear()
                    await self._arrived.wait()
        except TimeoutError:
            raise TimeoutError(
                f"expected a {kind.__qualname__} within {seconds:g} s, got {list(self.messages)}"
            ) from None
        return message

    async def nothing(self, seconds: float = 1.0) -> None:
        """Wait ``seconds`` and raise ``AssertionError`` if the probe has any message, including earlier ones."""
        await self._clock.sleep(seconds)
        if self.messages:
            raise AssertionError(f"expected no mail for {seconds:g} s, got {list(self.messages)}")

    async def watch(self, ref: Ref[Any]) -> None:
        """Record the end of the instance at ``ref`` as a ``Down`` message."""
        await self.ref.ask(Watch(ref))

    def _pop_message[T](self, kind: type[T]) -> T | None:
        for message in self.messages:
            if isinstance(message, kind):
                self.messages.remove(message)
                return message
        return None

    def _record_message(self, message: Any) -> None:
        """Record a message."""
        self.messages.append(message)
        self._arrived.set()


class Watch(Ask[None], wire_name="actors.testing.probe.Watch"):
    """To a probe: watch ``ref`` to receive its ``Down``."""

    ref: Ref[Any]


class _ProbeActor(Actor):
    def __init__(self, probe: Probe, reply: Any) -> None:
        self._probe = probe
        self._reply = reply

    async def receive(self, message: Any) -> Any:
        if isinstance(message, Watch):
            self.context.watch(message.ref)
            return None
        self._probe._record_message(message)
        return self._reply
