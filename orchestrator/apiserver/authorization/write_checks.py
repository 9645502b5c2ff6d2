"""Authorizes what only the content of a write shows, such as the role of a binding or the signer of a certificate.

Such checks run in synchronous stages, but a webhook or the node authorizer may have to fetch its decision. The check
then raises ``DecisionPending``. The write leaves the queue until the decision has arrived, and repeats the stage.
"""

from collections.abc import Awaitable, Callable
from functools import partial

from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.offloading import call_on_loop
from orchestrator.apiserver.writes.write import Decisions, Write
from orchestrator.client.protocol import Identity


class DecisionPending(Exception):
    """Interrupts a check, which can be repeated after ``fetch`` has returned."""

    def __init__(self, fetch: Callable[[], Awaitable[None]]) -> None:
        super().__init__("an authorization decision has not been fetched")
        self.fetch = fetch


def is_caller_allowed(authorizer: Authorizer, write: Write, attributes: RequestAttributes) -> bool:
    """Whether the caller of the write has a further permission. Raises ``DecisionPending``."""
    return decide_during_write(authorizer, write, write.call.identity, attributes) is not None


def decide_during_write(
    authorizer: Authorizer, write: Write, identity: Identity, attributes: RequestAttributes
) -> str | None:
    """Like ``Authorizer.allows``, on the loop or in a worker thread. Raises ``DecisionPending``."""
    if not call_on_loop(authorizer.needs_prefetch, identity):
        return call_on_loop(authorizer.allows, identity, attributes)
    if write.decisions is None:
        write.decisions = {}
    if (key := (identity.user, identity.groups, attributes)) not in write.decisions:
        raise DecisionPending(partial(_fetch_decision, authorizer, write.decisions, identity, attributes))
    return write.decisions[key]


async def _fetch_decision(
    authorizer: Authorizer, decisions: Decisions, identity: Identity, attributes: RequestAttributes
) -> None:
    decisions[identity.user, identity.groups, attributes] = await authorizer.prefetch_and_decide(identity, attributes)
