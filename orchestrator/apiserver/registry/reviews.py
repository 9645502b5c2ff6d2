"""Reviews: questions about who somebody is and what they may do, answered and never stored."""

from collections.abc import Iterator, Sequence
from contextlib import suppress

from orchestrator.api.access_reviews import validate_access_review
from orchestrator.api.codec.zeros import fill_object_zero_values
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field_selectors import FieldTerm
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.apimachinery.selectors import SelectorError, from_label_selector, parse_label_selector
from orchestrator.apiserver.authentication.authenticator import TokenAuthenticator, Unauthenticated
from orchestrator.apiserver.authorization.authorizer import Authorizer, parse_field_terms, restrict_to_selectors
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.call import Call, body_response
from orchestrator.apiserver.managed_fields import track_update_ownership
from orchestrator.apiserver.objects import decode_typed_body
from orchestrator.apiserver.writes.write import Admit, Operation, WriteAction
from orchestrator.client.protocol import Identity, Response


def decode_review(call: Call, old: Object | None, kinds: ResourceCatalog) -> Object:
    """The review that the body describes."""
    resource = call.resource
    body = decode_typed_body(kinds, call, (resource.group, resource.version, resource.kind))
    body.setdefault("metadata", {})
    owned = {"metadata": body["metadata"], "spec": body.get("spec") or {}}
    track_update_ownership(kinds, call, None, owned)
    return body


REVIEW = WriteAction(Operation.CREATE, decode_review, prepares=False, encodes=False)


class ReviewHandler:
    """Handles all kinds of reviews."""

    def __init__(
        self, admit: Admit, authenticator: TokenAuthenticator, authorizer: Authorizer, audiences: tuple[str, ...]
    ) -> None:
        self._admit = admit
        self._authenticator = authenticator
        self._authorizer = authorizer
        self._audiences = audiences

    async def serve_review(self, call: Call) -> Response:
        body = await self._admit(call, REVIEW)
        spec = body.get("spec") or {}
        if call.resource.kind.endswith("AccessReview"):
            _check_access_review(call, body)
        match call.resource.kind:
            case "SubjectAccessReview" | "LocalSubjectAccessReview":
                status = await self._review_access(_read_subject_identity(spec), spec)
            case "SelfSubjectAccessReview":
                status = await self._review_access(call.identity, spec)
            case "SelfSubjectRulesReview":
                status = self._review_rules(call.identity, spec)
            case "SelfSubjectReview":
                status = {"userInfo": call.identity.build_user_info()}
            case _:
                status = await self._review_token(spec)
        result: Object = {
            "kind": call.resource.kind,
            "apiVersion": call.resource.api_version,
            "metadata": dict(body["metadata"]),
            "spec": spec,
            "status": status,
        }
        if call.resource.kind == "SelfSubjectReview":
            del result["spec"]
            result["metadata"]["creationTimestamp"] = rfc3339(call.now)
        fill_object_zero_values(result)
        return body_response(result, 201, call.warnings)

    async def _review_access(self, identity: Identity, spec: Object) -> Object:
        attributes = _read_review_attributes(spec)
        problems = list(_describe_ignored_selectors(spec.get("resourceAttributes") or {}, attributes))
        reason = await self._authorizer.prefetch_and_decide(identity, attributes)
        status: Object = {"allowed": reason is not None}
        if reason is None:
            reason = self._authorizer.get_denial_reason(identity, attributes)
            if self._authorizer.denies_explicitly(identity, attributes):
                status["denied"] = True
            if error := self._authorizer.get_evaluation_error(identity, attributes):
                problems.insert(0, error)
        if problems:
            status["evaluationError"] = "; ".join(problems)
        return status | {"reason": reason} if reason else status

    def _review_rules(self, identity: Identity, spec: Object) -> Object:
        if not spec.get("namespace"):
            raise errors.bad_request("no namespace on request")
        resource: list[Object] = []
        path: list[Object] = []
        for rule in self._authorizer.rbac.rules_of(identity, spec["namespace"]):
            if rule.paths:
                path.append({"verbs": sorted(rule.verbs), "nonResourceURLs": list(rule.paths)})
            else:
                resource_rule: Object = {
                    "verbs": sorted(rule.verbs),
                    "apiGroups": sorted(rule.groups),
                    "resources": sorted(rule.resources),
                }
                resource.append(resource_rule | ({"resourceNames": sorted(rule.names)} if rule.names else {}))
        return {
            "resourceRules": resource,
            "nonResourceRules": path,
            "incomplete": self._authorizer.needs_prefetch(identity),
        }

    async def _review_token(self, spec: Object) -> Object:
        text = spec.get("token") or ""
        if not text:
            raise errors.bad_request("token is required for TokenReview in authentication")
        wanted = tuple(spec.get("audiences") or self._audiences)
        try:
            identity, audiences = await self._authenticator.authenticate(text, wanted)
        except Unauthenticated as error:
            return {"error": str(error), "user": {}}
        return {"authenticated": True, "user": identity.build_user_info(), "audiences": list(audiences)}


def _read_subject_identity(spec: Object) -> Identity:
    groups = tuple(spec.get("groups") or ())
    return Identity(spec.get("user", ""), groups, spec.get("uid", ""), spec.get("extra") or {}, remote=True)


def _read_review_attributes(spec: Object) -> RequestAttributes:
    path = spec.get("nonResourceAttributes")
    if path is not None:
        return RequestAttributes(path.get("verb", ""), path=path.get("path", ""))
    requested = spec["resourceAttributes"]
    attributes = RequestAttributes(
        requested.get("verb", ""),
        requested.get("group", ""),
        requested.get("version") or "*",
        requested.get("resource", ""),
        requested.get("subresource", ""),
        requested.get("namespace", ""),
        requested.get("name", ""),
    )
    terms = _read_field_terms(requested.get("fieldSelector") or {})
    return restrict_to_selectors(attributes, terms, _read_label_selector(requested.get("labelSelector") or {}))


def _read_field_terms(selector: Object) -> Sequence[FieldTerm]:
    """A review has a selector as text or as requirements. Those that no request could have are left out."""
    return parse_field_terms(selector.get("rawSelector") or "") or [
        FieldTerm(requirement.get("key", ""), requirement["values"][0], equal=requirement["operator"] == "In")
        for requirement in selector.get("requirements") or ()
        if requirement.get("operator") in ("In", "NotIn") and len(requirement.get("values") or ()) == 1
    ]


def _read_label_selector(selector: Object) -> str:
    terms = []
    for requirement in selector.get("requirements") or ():
        with suppress(SelectorError):
            terms.append(str(from_label_selector({"matchExpressions": [requirement]})))
    return selector.get("rawSelector") or ",".join(terms)


def _describe_ignored_selectors(requested: Object, attributes: RequestAttributes) -> Iterator[str]:
    counts = {"fieldSelector": len(attributes.fields) + len(attributes.excluded_fields), "labelSelector": 0}
    with suppress(SelectorError):
        counts["labelSelector"] = len(parse_label_selector(attributes.label_selector).requirements)
    for name, count in counts.items():
        selector = requested.get(name) or {}
        if count < (1 if selector.get("rawSelector") else len(selector.get("requirements") or ())):
            yield f"spec.resourceAttributes.{name} {'partially ' if count else ''}ignored due to parse error"


def _check_access_review(call: Call, body: Object) -> None:
    if field_errors := list(validate_access_review(call.resource.kind, body, call.namespace)):
        raise errors.invalid(call.resource.group, "", "", field_errors)


KINDS = frozenset(
    (
        "SubjectAccessReview",
        "LocalSubjectAccessReview",
        "SelfSubjectAccessReview",
        "SelfSubjectRulesReview",
        "SelfSubjectReview",
        "TokenReview",
    )
)
