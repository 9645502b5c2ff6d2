"""Asks one authorizer after the other, until one of them allows or denies."""

from collections.abc import Callable, Mapping, Sequence

from actors import Clock
from orchestrator.apiserver.authorization.configuration import Authorizers
from orchestrator.apiserver.authorization.rbac import SUPERUSERS, RequestAttributes
from orchestrator.apiserver.authorization.webhook import NO_OPINION, AuthorizerDecision, WebhookAuthorizer
from orchestrator.apiserver.outbound import OutboundClient
from orchestrator.client.protocol import Identity

Decide = Callable[[Identity, RequestAttributes], str | None]
"""Returns the reason why a request is allowed, or None for no opinion."""


class AuthorizerChain:
    """The configured authorizers in order. ``built_in`` has the functions for the modes ``Node`` and ``RBAC``."""

    def __init__(
        self, authorizers: Authorizers, built_in: Mapping[str, Decide], outbound: OutboundClient, clock: Clock
    ) -> None:
        always: dict[str, Decide] = {"AlwaysAllow": lambda identity, attributes: ""}
        by_mode = {**built_in, **always}
        self._steps: list[WebhookAuthorizer | Decide | None] = [
            by_mode.get(entry) if isinstance(entry, str) else WebhookAuthorizer(entry, outbound, clock)
            for entry in authorizers.chain
        ]
        """The authorizers in their order; None stands for one that denies everything."""

    @property
    def has_webhook(self) -> bool:
        """Whether the chain contains a webhook authorizer."""
        return any(isinstance(step, WebhookAuthorizer) for step in self._steps)

    def decide(self, identity: Identity, attributes: RequestAttributes) -> AuthorizerDecision:
        """The decision, from the responses that ``prefetch_decisions`` has fetched."""
        if SUPERUSERS in identity.groups:
            return AuthorizerDecision(True)
        reasons, error = [], ""
        for step in self._steps:
            opinion = (
                step.get_cached_decision(identity, attributes)
                if isinstance(step, WebhookAuthorizer)
                else _run_builtin_authorizer(step, identity, attributes)
            )
            if opinion.allowed is not None:
                return opinion
            reasons.append(opinion.reason)
            error = error or opinion.error
        return AuthorizerDecision(None, "\n".join(filter(None, reasons)), error)

    async def prefetch_decisions(self, identity: Identity, requests: Sequence[RequestAttributes]) -> None:
        """Ask the webhooks, unless an authorizer before them decides."""
        for attributes in requests if SUPERUSERS not in identity.groups else ():
            for step in self._steps:
                opinion = (
                    await step.fetch_decision(identity, attributes)
                    if isinstance(step, WebhookAuthorizer)
                    else _run_builtin_authorizer(step, identity, attributes)
                )
                if opinion.allowed is not None:
                    break


def _run_builtin_authorizer(
    step: Decide | None, identity: Identity, attributes: RequestAttributes
) -> AuthorizerDecision:
    if step is None:
        return AuthorizerDecision(False, "Everything is forbidden.")
    reason = step(identity, attributes)
    return NO_OPINION if reason is None else AuthorizerDecision(True, reason)
