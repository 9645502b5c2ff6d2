"""From the claims of a verified token to a user, as the configuration of its issuer says. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from orchestrator.apiserver.authentication.configuration import Jwt, compiled
from orchestrator.apiserver.authentication.configuration import Mapping as Rule
from orchestrator.apiserver.authn import AUTHENTICATED, Unauthenticated
from orchestrator.client.protocol import Identity

if TYPE_CHECKING:
    from orchestrator.api.cel.program import Program

Claims = Mapping[str, Any]


class ClaimMapper:
    """The expressions of one issuer, compiled."""

    def __init__(self, jwt: Jwt) -> None:
        self._jwt = jwt
        its = jwt.claim_mappings
        texts = [one.expression for one in (its.username, its.groups, its.uid)]
        texts += [extra.value_expression for extra in its.extra]
        texts += [rule.expression for rule in jwt.claim_validation_rules]
        self._claims: dict[str, Program] = {text: compiled(text) for text in texts if text}
        self._user = [(compiled(rule.expression, "user"), rule) for rule in jwt.user_validation_rules]

    def identity(self, claims: Claims) -> Identity:
        """Raises ``Unauthenticated`` for claims that the configuration does not accept."""
        its = self._jwt.claim_mappings
        who = Identity(
            self._username(claims),
            (*self._texts("groups", its.groups, claims), AUTHENTICATED),
            self._text("uid", its.uid, claims) if its.uid != Rule() else "",
            self._extra(claims),
        )
        self._check_claims(claims)
        self._check_user(who)
        return who

    def _username(self, claims: Claims) -> str:
        rule = self._jwt.claim_mappings.username
        if rule.claim == "email" and claims.get("email_verified", True) is not True:
            raise Unauthenticated("oidc: email not verified")
        name = self._text("username", rule, claims)
        if not name:
            raise Unauthenticated("oidc: empty username is not allowed")
        return (rule.prefix or "") + name

    def _text(self, what: str, rule: Rule, claims: Claims) -> str:
        found = self._evaluated(rule.expression, claims) if rule.expression else claims.get(rule.claim)
        if not isinstance(found, str):
            raise Unauthenticated(f"oidc: parse {what}: expected a string, found {found!r}")
        return found

    def _texts(self, what: str, rule: Rule, claims: Claims) -> list[str]:
        found = self._evaluated(rule.expression, claims) if rule.expression else claims.get(rule.claim)
        return [(rule.prefix or "") + text for text in _listed(what, found)]

    def _extra(self, claims: Claims) -> dict[str, list[str]]:
        extra = {}
        if isinstance(claims.get("jti"), str):
            extra["authentication.kubernetes.io/credential-id"] = [f"JTI={claims['jti']}"]
        for one in self._jwt.claim_mappings.extra:
            values = _listed(one.key, self._evaluated(one.value_expression, claims))
            if values:
                extra[one.key] = values
        return extra

    def _evaluated(self, text: str, claims: Claims) -> Any:
        verdict = self._claims[text].evaluate(dict(claims))
        if verdict.problem:
            raise Unauthenticated(f"oidc: error evaluating {text!r}: {verdict.problem}")
        return verdict.value

    def _check_claims(self, claims: Claims) -> None:
        for rule in self._jwt.claim_validation_rules:
            if rule.expression:
                if self._evaluated(rule.expression, claims) is not True:
                    raise Unauthenticated(f"oidc: {_failure(rule.expression, rule.message)}")
            elif rule.claim not in claims:
                raise Unauthenticated(f"oidc: required claim {rule.claim} not present in ID token")
            elif claims[rule.claim] != rule.required_value:
                got = f"Got = {claims[rule.claim]}, want = {rule.required_value}"
                raise Unauthenticated(f"oidc: required claim {rule.claim} value does not match. {got}")

    def _check_user(self, who: Identity) -> None:
        user = {"username": who.user, "uid": who.uid, "groups": list(who.groups[:-1]), "extra": who.extra}
        for expression, rule in self._user:
            verdict = expression.evaluate(user)
            if verdict.value is not True:
                raise Unauthenticated(f"oidc: {verdict.problem or _failure(rule.expression, rule.message)}")


def _listed(what: str, found: Any) -> list[str]:
    """A claim's value as a list. A string becomes a list of one; None and "" become an empty list."""
    if not found:
        return []
    values = [found] if isinstance(found, str) else found
    if not isinstance(values, list) or not all(isinstance(value, str) for value in values):
        raise Unauthenticated(f"oidc: parse {what}: expected a string or a list of strings, found {found!r}")
    return [value for value in values if value]


def _failure(expression: str, message: str) -> str:
    return f"validation expression {expression!r} failed: {message}" if message else f"expression {expression!r} failed"
