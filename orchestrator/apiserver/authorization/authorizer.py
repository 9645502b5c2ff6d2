"""Whether a user may do something: the node authorizer, then RBAC."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

import msgspec

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.field_selectors import FieldTerm, parse_field_selector
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.selectors import SelectorError
from orchestrator.apiserver.authorization.components import collect_gated_permissions, is_allowed_for_controller
from orchestrator.apiserver.authorization.nodes.feed import NodeRelationsWatcher
from orchestrator.apiserver.authorization.nodes.rules import authorize_node_request, is_allowed_for_all_nodes
from orchestrator.apiserver.authorization.rbac import SUPERUSERS, RbacAuthorizer, RequestAttributes
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.frontend_messages import AccessDecision, Authorized
from orchestrator.client.nodes.joining import NODE_REMOVED_MESSAGE
from orchestrator.client.protocol import Identity, Request, Target, Verb

if TYPE_CHECKING:
    from orchestrator.apiserver.authorization.chain import AuthorizerChain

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

    def __init__(
        self, rbac: RbacAuthorizer, *, enabled: bool, feed: NodeRelationsWatcher | None = None, gates: frozenset[str]
    ) -> None:
        self.rbac = rbac
        self._gated_permissions = collect_gated_permissions(gates)
        self.enabled = enabled
        self._feed = feed
        self.chain: AuthorizerChain | None = None
        """The configured authorizers for callers over HTTPS; None means the node authorizer and RBAC."""

    def allows(self, identity: Identity, attributes: RequestAttributes) -> str | None:
        """The reason why the request is allowed, or None. If ``needs_prefetch(identity)`` is true, call
        ``prefetch_decisions`` first."""
        if not self.enabled:
            return ""
        if self._is_removed_node(identity):
            return None
        if self.chain is not None and identity.remote:
            opinion = self.chain.decide(identity, attributes)
            return opinion.reason if opinion.allowed else None
        if NODES in identity.groups and self.decide_as_node_authorizer(identity, attributes) is not None:
            return ""
        reason = self.rbac.allows(identity, attributes)
        return "" if reason is None and self._is_allowed_for_component(identity, attributes) else reason

    def _is_allowed_for_component(self, identity: Identity, attributes: RequestAttributes) -> bool:
        rules = () if identity.remote else self._gated_permissions.get(identity.user, ())
        return any(rule.allows(attributes) for rule in rules) or is_allowed_for_controller(
            self.rbac, identity, attributes
        )

    def _is_removed_node(self, identity: Identity) -> bool:
        """Whether ``identity`` is a node that somebody has deleted. Neither RBAC nor a webhook allows it anything
        then."""
        node = node_name_of(identity) if identity.remote and self._feed is not None else ""
        return bool(node) and self._feed is not None and self._feed.relations.was_node_removed(node, identity.since)

    def decide_as_node_authorizer(self, identity: Identity, attributes: RequestAttributes) -> str | None:
        """The decision of the node authorizer."""
        return "" if node_name_of(identity) and self._get_node_denial_reason(identity, attributes) is None else None

    def _get_node_denial_reason(self, identity: Identity, attributes: RequestAttributes) -> str | None:
        """The reason why the node authorizer does not allow a node's request, or None."""
        if not identity.remote:
            return None if is_allowed_for_trusted_node(identity, attributes) else ""
        return (
            ""
            if self._feed is None
            else authorize_node_request(self._feed.relations, node_name_of(identity), attributes)
        )

    def needs_prefetch(self, identity: Identity) -> bool:
        """Whether decisions about ``identity`` need data that has to be fetched first."""
        if not identity.remote or not self.enabled:
            return False
        return (self.chain is not None and self.chain.has_webhook) or (
            self._feed is not None and bool(node_name_of(identity))
        )

    async def prefetch_decisions(self, identity: Identity, requests: Sequence[RequestAttributes]) -> None:
        """Fetch what ``allows`` needs to decide about these requests of ``identity``."""
        if self._feed is not None and (node := node_name_of(identity)):
            await self._feed.refresh_for_requests(node, requests)
        if self.chain is not None:
            await self.chain.prefetch_decisions(identity, requests)

    async def prefetch_and_decide(self, identity: Identity, attributes: RequestAttributes) -> str | None:
        """Like ``allows``, but calls ``prefetch_decisions`` first if necessary."""
        if self.needs_prefetch(identity):
            await self.prefetch_decisions(identity, [attributes])
        return self.allows(identity, attributes)

    async def require_allowed(self, identity: Identity, attributes: RequestAttributes) -> None:
        """Authorizes a request, after fetching the data that the decision needs. Raises Forbidden if it is denied."""
        if await self.prefetch_and_decide(identity, attributes) is None:
            raise self._build_refusal(identity, attributes)

    async def build_reply(self, identity: Identity, attributes: RequestAttributes) -> Authorized:
        """Authorizes a request on behalf of the HTTP server."""
        try:
            reason = await self.prefetch_and_decide(identity, attributes)
        except errors.StatusError as error:
            return Authorized(error.status)
        status = self._build_refusal(identity, attributes).status if reason is None else None
        return Authorized(status, decision=self._describe_decision(identity, attributes, reason))

    def authorize_call(self, call: Call) -> None:
        """Authorizes the request of a call without fetching any data, and notes the decision in the call's audit
        record. Raises Forbidden if the request is denied."""
        attributes = attributes_of(call.request)
        reason = self.allows(call.identity, attributes)
        if call.record is not None:
            call.record.annotate_access(self._describe_decision(call.identity, attributes, reason))
        if reason is None:
            raise self._build_refusal(call.identity, attributes)

    def _describe_decision(
        self, identity: Identity, attributes: RequestAttributes, reason: str | None
    ) -> AccessDecision:
        if reason is None:
            return AccessDecision(False, self.get_denial_reason(identity, attributes))
        return AccessDecision(True, reason)

    def _build_refusal(self, identity: Identity, attributes: RequestAttributes) -> errors.StatusError:
        """Forbidden, or an internal error if a webhook failed that might have allowed the request."""
        error = self.get_evaluation_error(identity, attributes)
        return errors.internal(error) if error else self.forbidden(identity, attributes)

    def get_evaluation_error(self, identity: Identity, attributes: RequestAttributes) -> str:
        """Why a webhook gave no valid decision about a refused request, or ""."""
        if self.chain is None or not identity.remote or self._is_removed_node(identity):
            return ""
        return self.chain.decide(identity, attributes).error

    def forbidden(self, identity: Identity, attributes: RequestAttributes) -> errors.StatusError:
        """The Forbidden error for a request that ``allows`` refused."""
        return errors.forbidden(
            attributes.group, attributes.resource, attributes.name, self.format_denial(identity, attributes)
        )

    def format_denial(self, identity: Identity, attributes: RequestAttributes) -> str:
        """Kubernetes' message for a forbidden request, with the reason from the node authorizer or a webhook."""
        reason = self.get_denial_reason(identity, attributes)
        return format_forbidden_message(identity, attributes) + (f": {reason}" if reason else "")

    def get_denial_reason(self, identity: Identity, attributes: RequestAttributes) -> str:
        """What the node authorizer or a webhook says about a refused request; "" if they say nothing."""
        if self._is_removed_node(identity):
            return f"node {quote(node_name_of(identity))} {NODE_REMOVED_MESSAGE}: it can join again with a new token"
        reasons = [self._get_node_denial_reason(identity, attributes) or ""] if node_name_of(identity) else []
        if self.chain is not None and identity.remote:
            reasons.append(self.chain.decide(identity, attributes).reason)
        return "\n".join(filter(None, reasons))

    def denies_explicitly(self, identity: Identity, attributes: RequestAttributes) -> bool:
        """Whether a configured authorizer denies the request, so that a server that delegates to this server must
        ask no further authorizer. RBAC never denies."""
        return self.chain is not None and identity.remote and self.chain.decide(identity, attributes).allowed is False

    def allows_any_name(self, identity: Identity, request: Request) -> bool:
        """Whether ``identity`` may do this to every object of the target's kind and namespace.

        False: each name has to be authorized by itself.
        """
        target = request.target
        if target.resource == "namespaces" or self.needs_prefetch(identity):
            return False
        if NODES in identity.groups and (identity.remote or target.resource in OWNED_BY_NODES):
            return False
        if self.chain is not None and identity.remote:
            return False
        attributes = attributes_of_target(request.verb, target)
        if NODES in identity.groups and self.decide_as_node_authorizer(identity, attributes) is not None:
            return True
        if not self.enabled or self.rbac.allows_any_name(identity, attributes):
            return True
        return self._is_allowed_for_component(identity, attributes)

    def may_grant_anything(self, identity: Identity) -> bool:
        """Whether ``identity`` may grant any permission."""
        return not self.enabled or SUPERUSERS in identity.groups


def node_name_of(identity: Identity) -> str:
    """The name of the node whose kubelet ``identity`` is; "" for anybody else."""
    return (
        identity.user.removeprefix(NODE_USER)
        if NODES in identity.groups and identity.user.startswith(NODE_USER)
        else ""
    )


def is_node_restricted(identity: Identity) -> bool:
    """Whether NodeRestriction applies: to kubelets that connect over HTTPS."""
    return identity.remote and NODES in identity.groups


def attributes_of(request: Request) -> RequestAttributes:
    attributes = attributes_of_target(request.verb, request.target)
    if request.verb not in COLLECTIONS:
        return attributes
    return add_selectors(attributes, request.options.field_selector, request.options.label_selector)


def attributes_of_target(verb: str, target: Target) -> RequestAttributes:
    namespace = target.namespace or (target.name if target.resource == "namespaces" and not target.group else "")
    return RequestAttributes(
        verb, target.group, target.version, target.resource, target.subresource, namespace, target.name
    )


def add_selectors(attributes: RequestAttributes, fields: str, labels: str) -> RequestAttributes:
    """Adds the selectors of a request. A list or watch that selects one name is authorized by that name."""
    if not fields and not labels:
        return attributes
    attributes = restrict_to_selectors(attributes, parse_field_terms(fields), labels)
    name = attributes.get_field_selector_value("metadata.name")
    is_named = name and not attributes.name and attributes.verb in ("list", "watch")
    return msgspec.structs.replace(attributes, name=name) if is_named else attributes


def restrict_to_selectors(attributes: RequestAttributes, terms: Sequence[FieldTerm], labels: str) -> RequestAttributes:
    return msgspec.structs.replace(
        attributes,
        fields=tuple([(term.field, term.value) for term in terms if term.equal]),
        excluded_fields=tuple([(term.field, term.value) for term in terms if not term.equal]),
        label_selector=labels,
    )


def parse_field_terms(text: str) -> Sequence[FieldTerm]:
    """An invalid selector restricts nothing. The verb's handler reports it later."""
    try:
        return parse_field_selector(text).terms
    except SelectorError:
        return ()


def is_allowed_for_trusted_node(identity: Identity, attributes: RequestAttributes) -> bool:
    """The permissions of Podium's own nodes: those of every node, without writes to another node's Node, Lease or
    CSINode."""
    if (attributes.verb, attributes.group, attributes.resource, attributes.subresource) == (
        "get",
        "",
        "namespaces",
        "",
    ):
        return True  # The process runtime needs the Pod Security labels. The role of nodes is that of Kubernetes.
    own = attributes.resource not in OWNED_BY_NODES or attributes.verb in ("get", "list", "watch")
    if not own and attributes.name and attributes.name != identity.user.removeprefix(NODE_USER):
        return False
    return is_allowed_for_all_nodes(attributes.verb, attributes.group, attributes.resource, attributes.subresource)


def format_forbidden_message(identity: Identity, attributes: RequestAttributes) -> str:
    """As Kubernetes says it: User "u" cannot list resource "pods" in API group "" in the namespace "n"."""
    if attributes.path:
        return f"User {quote(identity.user)} cannot {attributes.verb} path {quote(attributes.path)}"
    scope = f"in the namespace {quote(attributes.namespace)}" if attributes.namespace else "at the cluster scope"
    resource_text = f"resource {quote(attributes.full_resource)} in API group {quote(attributes.group)}"
    return f"User {quote(identity.user)} cannot {attributes.verb} {resource_text} {scope}"
