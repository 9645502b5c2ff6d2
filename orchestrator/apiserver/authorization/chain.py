"""Asks one authorizer after the other, until one of them allows or denies."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from actors import Clock
from orchestrator.apiserver.authorization.configuration import Authorizers
from orchestrator.apiserver.authorization.webhook import NONE, Opinion, WebhookAuthorizer
from orchestrator.apiserver.outbound import Outbound
from orchestrator.apiserver.rbac import SUPERUSERS, Attributes
from orchestrator.client.protocol import Identity

Decide = Callable[[Identity, Attributes], str | None]
"""Returns the reason why a request is allowed, or None for no opinion."""


class Chain:
    """The configured authorizers in order. ``built_in`` has the functions for the modes ``Node`` and ``RBAC``."""

    def __init__(
        self, authorizers: Authorizers, built_in: Mapping[str, Decide], outbound: Outbound, clock: Clock
    ) -> None:
        always: dict[str, Decide] = {"AlwaysAllow": lambda who, asked: ""}
        known = {**built_in, **always}
        self._steps: list[WebhookAuthorizer | Decide | None] = [
            known.get(one) if isinstance(one, str) else WebhookAuthorizer(one, outbound, clock)
            for one in authorizers.chain
        ]
        """The authorizers in their order; None stands for one that denies everything."""

    @property
    def asks(self) -> bool:
        """Whether the chain contains a webhook authorizer."""
        return any(isinstance(step, WebhookAuthorizer) for step in self._steps)

    def decide(self, who: Identity, asked: Attributes) -> Opinion:
        """The decision, from the answers that ``prepare`` has fetched."""
        if SUPERUSERS in who.groups:
            return Opinion(True)
        reasons = []
        for step in self._steps:
            opinion = step.known(who, asked) if isinstance(step, WebhookAuthorizer) else _opinion(step, who, asked)
            if opinion.allowed is not None:
                return opinion
            reasons.append(opinion.reason)
        return Opinion(None, "\n".join(filter(None, reasons)))

    async def prepare(self, who: Identity, asked: Sequence[Attributes]) -> None:
        """Ask the webhooks, unless an authorizer before them decides."""
        for one in asked if SUPERUSERS not in who.groups else ():
            for step in self._steps:
                opinion = await step.ask(who, one) if isinstance(step, WebhookAuthorizer) else _opinion(step, who, one)
                if opinion.allowed is not None:
                    break


def _opinion(step: Decide | None, who: Identity, asked: Attributes) -> Opinion:
    if step is None:
        return Opinion(False, "Everything is forbidden.")
    reason = step(who, asked)
    return NONE if reason is None else Opinion(True, reason)
