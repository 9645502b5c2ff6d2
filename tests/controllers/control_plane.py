"""Built-in controllers in front of the real API server, with the rights that they have in a cluster."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

from actors import child
from orchestrator.apiserver.authentication.tokens import TokenSigner
from orchestrator.controllers.registry import CONTROLLERS
from orchestrator.pki.certificates import key_pem, new_key
from tests.apiserver.harness import ApiServerHarness


class ControlPlaneHarness(ApiServerHarness):
    SETTLE_SECONDS = 5.0


@asynccontextmanager
async def start_control_plane(*names: str, tokens: bool = True, **options: Any) -> AsyncIterator[ControlPlaneHarness]:
    """Run the ``CONTROLLERS`` with these names. ``options`` are passed to the constructors that take them."""
    signer = TokenSigner(key_pem(new_key()), "https://issuer") if tokens else None
    async with ControlPlaneHarness.start(tokens=signer) as harness:
        informers = harness.create_informers()
        for entry in CONTROLLERS:
            if entry.name in names:
                arguments = {name: options[name] for name in entry.options if name in options}
                factory = partial(entry.controller, harness.client_of(entry.identity), informers, **arguments)
                await harness.system.spawn(child(factory), name=entry.name)
        yield harness
