"""Built-in controllers in front of the real API server, with the rights that they have in a cluster."""

from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any, Self

from actors import child
from orchestrator.apiserver.authentication.tokens import TokenSigner
from orchestrator.client.client import Client
from orchestrator.client.recorder import EventRecorder, EventWriter
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.registry import CONTROLLERS
from orchestrator.pki.certificates import key_pem, new_key
from tests.apiserver.harness import ApiServerHarness
from tests.controllers.checked_transport import CheckedTransport


class ControlPlaneHarness(ApiServerHarness):
    """Fails the test if a controller lacks a permission or writes an invalid object.

    ``faults`` has the server's messages; a test that provokes one checks it and clears the list. ``requests`` counts
    the controllers' requests under labels such as ``create pods`` and ``update pods/status``.
    """

    SETTLE_SECONDS = 5.0

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self.faults: list[str] = []
        self.requests: Counter[str] = Counter()

    @classmethod
    @asynccontextmanager
    async def start(cls, *args: Any, **options: Any) -> AsyncIterator[Self]:
        async with super().start(*args, **options) as harness:
            try:
                yield harness
            finally:  # A fault is also the likely cause of a test's own failure.
                assert not harness.faults, "\n".join(dict.fromkeys(harness.faults))

    def create_controller_client(self, controller: type[Controller]) -> Client:
        """A client with the ServiceAccount of the nearest built-in class; an administrator if there is none."""
        identities = {entry.class_path: entry.identity for entry in CONTROLLERS}
        paths = (
            f"{base.__module__.removeprefix('orchestrator.controllers.')}:{base.__name__}"
            for base in controller.__mro__
        )
        identity = next((identities[path] for path in paths if path in identities), self.identity)
        return Client(CheckedTransport(self.api, identity, self.requests, self.faults))


@asynccontextmanager
async def start_control_plane(*names: str, tokens: bool = True, **options: Any) -> AsyncIterator[ControlPlaneHarness]:
    """Run the ``CONTROLLERS`` with these names. ``options`` are passed to the constructors that take them."""
    signer = TokenSigner(key_pem(new_key()), "https://issuer") if tokens else None
    async with ControlPlaneHarness.start(tokens=signer) as harness:
        informers = harness.create_informers()
        for entry in CONTROLLERS:
            if entry.name in names:
                arguments = {name: options[name] for name in entry.options if name in options}
                client = harness.create_controller_client(entry.controller)
                writer = await harness.system.spawn(child(EventWriter, client, entry.event_source))
                recorder = EventRecorder(writer)
                factory = partial(entry.controller, client, informers, recorder, **arguments)
                await harness.system.spawn(child(factory), name=entry.name)
        yield harness
