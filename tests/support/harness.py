"""The base of the test harnesses: an actor system with an API server, and a client of that server.

``async with SomeHarness.start() as harness`` runs a harness. A subclass adds the component under test and the helpers
that its tests need. ``FakeApiHarness`` has the fake API server; ``tests.apiserver.harness`` has the real server.
"""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any, Self

from actors import Ref, System, child
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.client import Client
from orchestrator.client.informer import Informer
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import Kind
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import Identity
from orchestrator.client.recorder import EventRecorder, EventWriter
from tests.client.fake import FakeApi


class Harness:
    """An actor system with the API server ``api``. ``client`` sends requests as ``identity``."""

    SETTLE_SECONDS = 1.0

    def __init__(self, system: System, api: Ref[Any], identity: Identity) -> None:
        self.system = system
        self.api = api
        self.identity = identity
        self.client = self.client_of(identity)

    def client_of(self, identity: Identity) -> Client:
        return Client(MailboxTransport(self.api, identity))

    def create_informers(self, wrap: Callable[[Informer], Informer] = lambda informer: informer) -> Informers:
        """Shared caches on ``client``. ``wrap`` may change each informer before the informer starts."""

        async def spawn_informer(factory: Callable[[], Informer], name: str) -> Ref[Any]:
            return await self.system.spawn(child(lambda: wrap(factory())), name=name)

        return Informers(self.client, spawn_informer)

    async def start_recorder(self, component: str) -> EventRecorder:
        """A recorder whose Events name ``component`` as their source."""
        return EventRecorder(await self.system.spawn(child(EventWriter, self.client, component), name="events"))

    async def settle(self, seconds: float | None = None) -> None:
        """Advance the clock, by default by ``SETTLE_SECONDS``. Everything that is due in this time runs."""
        await self.system.clock.sleep(self.SETTLE_SECONDS if seconds is None else seconds)

    async def objects(self, kind: Kind, namespace: str | None = None) -> list[Object]:
        return (await self.client.list(kind, namespace)).objects()


class FakeApiHarness(Harness):
    """A harness with the fake API server, which neither validates nor authorizes."""

    IDENTITY = Identity("test")
    fake_api: FakeApi

    @classmethod
    @asynccontextmanager
    async def start(cls) -> AsyncIterator[Self]:
        async with System(seed=1) as system:
            fake_api = FakeApi()
            harness = cls(system, await system.spawn(lambda: fake_api, name="api"), cls.IDENTITY)
            harness.fake_api = fake_api
            yield harness


class InformerHarness(FakeApiHarness):
    """A fake API server with informers and an event recorder."""

    informers: Informers
    recorder: EventRecorder

    @classmethod
    @asynccontextmanager
    async def start(cls) -> AsyncIterator[Self]:
        async with super().start() as harness:
            harness.recorder = await harness.start_recorder("test")
            harness.informers = harness.create_informers()
            yield harness
