"""Whether a user may do something: the node authorizer, then RBAC."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

import msgspec

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.field_selectors import parse_fields
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.selectors import SelectorError
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.nodes.feed import Feed
from orchestrator.apiserver.nodes.rules import any_node_may, decide
from orchestrator.apiserver.rbac import SUPERUSERS, Attributes, Rbac, nameless
from orchestrator.client.joining import REMOVED
from orchestrator.client.protocol import Identity, Request, Target, Verb

if TYPE_CHECKING:
    from orchestrator.apiserver.authorization.chain import Chain

NODES = "system:nodes"
NODE_USER = "system:node:"

OWNED_BY_NODES = frozenset(("nodes", "leases", "csinodes"))
"""Resources of which a node writes only its own object."""
COLLECTIONS = (Verb.LIST, Verb.WATCH, Verb.DELETECOLLECTION)


class Authorizer:
    """Authorizes requests; if ``enabled`` is false, it allows everything.

    ``feed`` knows which objects the pods of a node need. Without it, nodes that connect over HTTPS are denied those
    objects.
    """

    def __init__(self, rbac: Rbac, *, enabled: bool, feed: Feed | None = None) -> None:
        self.rbac = rbac
        self.enabled = enabled
        self._feed = feed
        self.chain: Chain | None = None
        """The configured authorizers for callers over HTTPS; None means the node authorizer and RBAC."""

    def allows(self, who: Identity, asked: Attributes) -> str | None:
        """The reason why the request is allowed, or None. If ``waits(who)`` is true, call ``prepare`` first."""
        if not self.enabled:
            return ""
        if self._is_removed(who):
            return None
        if self.chain is not None and who.remote:
            opinion = self.chain.decide(who, asked)
            return opinion.reason if opinion.allowed else None
        if NODES in who.groups and self.node_allows(who, asked) is not None:
            return ""
        return self.rbac.allows(who, asked)

    def _is_removed(self, who: Identity) -> bool:
        """Whether ``who`` is a node that somebody has deleted. Neither RBAC nor a webhook allows it anything then."""
        node = node_of(who) if who.remote and self._feed is not None else ""
        return bool(node) and self._feed is not None and self._feed.relations.is_removed(node, who.since)

    def node_allows(self, who: Identity, asked: Attributes) -> str | None:
        """The decision of the node authorizer."""
        return "" if node_of(who) and self._against_node(who, asked) is None else None

    def _against_node(self, who: Identity, asked: Attributes) -> str | None:
        """The reason why the node authorizer does not allow a node's request, or None."""
        if not who.remote:
            return None if trusted_node_may(who, asked) else ""
        return "" if self._feed is None else decide(self._feed.relations, node_of(who), asked)

    def waits(self, who: Identity) -> bool:
        """Whether decisions about ``who`` need facts that have to be fetched first."""
        if not who.remote or not self.enabled:
            return False
        return (self.chain is not None and self.chain.asks) or (self._feed is not None and bool(node_of(who)))

    async def prepare(self, who: Identity, asked: Sequence[Attributes]) -> None:
        """Fetch what ``allows`` needs to decide about these requests of ``who``."""
        if self._feed is not None and (node := node_of(who)):
            await self._feed.prepare(node, asked)
        if self.chain is not None:
            await self.chain.prepare(who, asked)

    async def decide(self, who: Identity, asked: Attributes) -> str | None:
        """Like ``allows``, but calls ``prepare`` first if necessary."""
        if self.waits(who):
            await self.prepare(who, [asked])
        return self.allows(who, asked)

    async def demand(self, who: Identity, asked: Attributes) -> None:
        """Raises Forbidden."""
        if await self.decide(who, asked) is None:
            raise self.denied(who, asked)

    def check(self, call: Call) -> None:
        """Raises Forbidden."""
        asked = attributes_of(call.request)
        if self.allows(call.identity, asked) is None:
            raise self.denied(call.identity, asked)

    def denied(self, who: Identity, asked: Attributes) -> errors.StatusError:
        """The Forbidden error for a request that ``allows`` refused."""
        return errors.forbidden(asked.group, asked.resource, asked.name, self.why_not(who, asked))

    def why_not(self, who: Identity, asked: Attributes) -> str:
        """Kubernetes' message for a forbidden request, with the reason from the node authorizer or a webhook."""
        reason = self.reason_against(who, asked)
        return sentence(who, asked) + (f": {reason}" if reason else "")

    def reason_against(self, who: Identity, asked: Attributes) -> str:
        """What the node authorizer or a webhook says about a refused request; "" if they say nothing."""
        if self._is_removed(who):
            return f"node {quote(node_of(who))} {REMOVED}: it can join again with a new token"
        said = [self._against_node(who, asked) or ""] if node_of(who) else []
        if self.chain is not None and who.remote:
            said.append(self.chain.decide(who, asked).reason)
        return "\n".join(filter(None, said))

    def allows_any_name(self, who: Identity, request: Request) -> bool:
        """Whether ``who`` may do this to every object of the target's kind and namespace.

        False: each name has to be authorized by itself.
        """
        target = request.target
        if target.resource == "namespaces" or self.waits(who):
            return False
        if NODES in who.groups and (who.remote or target.resource in OWNED_BY_NODES):
            return False
        return self.allows(who, nameless(attributes_of_target(request.verb, target))) is not None

    def trusts(self, who: Identity) -> bool:
        """Whether ``who`` may grant any permission."""
        return not self.enabled or SUPERUSERS in who.groups


def node_of(who: Identity) -> str:
    """The name of the node whose kubelet ``who`` is; "" for anybody else."""
    return who.user.removeprefix(NODE_USER) if NODES in who.groups and who.user.startswith(NODE_USER) else ""


def is_restricted(who: Identity) -> bool:
    """Whether NodeRestriction applies: to kubelets that connect over HTTPS."""
    return who.remote and NODES in who.groups


def attributes_of(request: Request) -> Attributes:
    asked = attributes_of_target(request.verb, request.target)
    text = request.options.field_selector
    return selecting(asked, text) if text and request.verb in COLLECTIONS else asked


def attributes_of_target(verb: str, target: Target) -> Attributes:
    namespace = target.name if target.resource == "namespaces" and not target.group else target.namespace
    return Attributes(verb, target.group, target.version, target.resource, target.subresource, namespace, target.name)


def selecting(asked: Attributes, text: str) -> Attributes:
    """Adds the field selector ``text`` to ``asked``. A list or watch that selects one name is authorized by that
    name."""
    try:
        exact = parse_fields(text).exact()
    except SelectorError:  # the verb's handler reports the invalid selector later
        return asked
    change = partial(msgspec.structs.replace, asked, fields=tuple(exact.items()))
    name = exact.get("metadata.name", "")
    return change(name=name) if name and not asked.name and asked.verb in ("list", "watch") else change()


def trusted_node_may(who: Identity, asked: Attributes) -> bool:
    """The permissions of Podium's own nodes: those of every node, without writes to another node's Node, Lease or
    CSINode."""
    own = asked.resource not in OWNED_BY_NODES or asked.verb in ("get", "list", "watch")
    if not own and asked.name and asked.name != who.user.removeprefix(NODE_USER):
        return False
    return any_node_may(asked.verb, asked.group, asked.resource, asked.subresource)


def sentence(who: Identity, asked: Attributes) -> str:
    """As Kubernetes says it: User "u" cannot list resource "pods" in API group "" in the namespace "n"."""
    if asked.path:
        return f"User {quote(who.user)} cannot {asked.verb} path {quote(asked.path)}"
    where = f"in the namespace {quote(asked.namespace)}" if asked.namespace else "at the cluster scope"
    what = f"resource {quote(asked.full_resource)} in API group {quote(asked.group)}"
    return f"User {quote(who.user)} cannot {asked.verb} {what} {where}"
