"""From the claims of a verified token to a user, as the configuration of its issuer says. Pure."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import msgspec

from orchestrator.apiserver.authentication.authenticator import Unauthenticated, add_authenticated_group
from orchestrator.apiserver.authentication.configuration import ClaimMapping as Rule
from orchestrator.apiserver.authentication.configuration import JwtAuthenticatorConfig, compile_expression
from orchestrator.client.protocol import Identity

if TYPE_CHECKING:
    from orchestrator.api.cel.program import Program

Claims = Mapping[str, Any]


class ClaimMapper:
    """The expressions of one issuer, compiled."""

    def __init__(self, jwt: JwtAuthenticatorConfig) -> None:
        self._jwt = jwt
        mappings = jwt.claim_mappings
        texts = [mapping.expression for mapping in (mappings.username, mappings.groups, mappings.uid)]
        texts += [extra.value_expression for extra in mappings.extra]
        texts += [rule.expression for rule in jwt.claim_validation_rules]
        self._claim_programs: dict[str, Program] = {text: compile_expression(text) for text in texts if text}
        self._user_rules = [(compile_expression(rule.expression, "user"), rule) for rule in jwt.user_validation_rules]

    def map_to_identity(self, claims: Claims) -> Identity:
        """Returns the user that the claims describe. Raises ``Unauthenticated`` for claims that the configuration does
        not accept."""
        mappings = self._jwt.claim_mappings
        _refuse_distributed_claim(mappings.groups.claim, claims)
        claims = _convert_numbers(claims)
        identity = Identity(
            self._map_username(claims),
            tuple(self._map_groups(mappings.groups, claims)),
            self._map_string("uid", mappings.uid, claims) if mappings.uid != Rule() else "",
            self._map_extra(claims),
        )
        self._check_claims(claims)
        self._check_user(identity)
        return msgspec.structs.replace(identity, groups=add_authenticated_group(identity.user, identity.groups))

    def _map_username(self, claims: Claims) -> str:
        rule = self._jwt.claim_mappings.username
        if rule.claim == "email" and claims.get("email_verified", True) is not True:
            raise Unauthenticated("oidc: email not verified")
        name = self._map_string("username", rule, claims)
        if not name:
            raise Unauthenticated("oidc: empty username is not allowed")
        return (rule.prefix or "") + name

    def _map_string(self, attribute: str, rule: Rule, claims: Claims) -> str:
        value = (
            self._evaluate_expression(rule.expression, claims) if rule.expression else _read_claim(claims, rule.claim)
        )
        if not isinstance(value, str):
            raise Unauthenticated(f"oidc: parse {attribute}: expected a string, found {value!r}")
        return value

    def _map_groups(self, rule: Rule, claims: Claims) -> list[str]:
        """An expression drops empty names. A claim keeps them, and a null in its list is an empty name."""
        if rule.expression:
            return [
                name for name in _to_string_list("groups", self._evaluate_expression(rule.expression, claims)) if name
            ]
        value = claims.get(rule.claim) if rule.claim else None
        names = ["" if name is None else name for name in value] if isinstance(value, list) else value
        return [(rule.prefix or "") + name for name in _to_string_list("groups", names)]

    def _map_extra(self, claims: Claims) -> dict[str, list[str]]:
        extra = {}
        if isinstance(claims.get("jti"), str) and claims["jti"]:
            extra["authentication.kubernetes.io/credential-id"] = [f"JTI={claims['jti']}"]
        for mapping in self._jwt.claim_mappings.extra:
            values = _to_string_list(mapping.key, self._evaluate_expression(mapping.value_expression, claims))
            if any(values):
                extra[mapping.key] = [value for value in values if value]
        return extra

    def _evaluate_expression(self, text: str, claims: Claims) -> Any:
        verdict = self._claim_programs[text].evaluate(dict(claims))
        if verdict.error:
            raise Unauthenticated(f"oidc: error evaluating {text!r}: {verdict.error}")
        return verdict.value

    def _check_claims(self, claims: Claims) -> None:
        for rule in self._jwt.claim_validation_rules:
            if rule.expression:
                if self._evaluate_expression(rule.expression, claims) is not True:
                    raise Unauthenticated(f"oidc: {_format_rule_failure(rule.expression, rule.message)}")
            elif rule.claim not in claims:
                raise Unauthenticated(f"oidc: required claim {rule.claim} not present in ID token")
            elif _read_claim(claims, rule.claim) != rule.required_value:
                detail = f"Got = {claims[rule.claim]}, want = {rule.required_value}"
                raise Unauthenticated(f"oidc: required claim {rule.claim} value does not match. {detail}")

    def _check_user(self, identity: Identity) -> None:
        user = {
            "username": identity.user,
            "uid": identity.uid,
            "groups": list(identity.groups),
            "extra": identity.extra,
        }
        for expression, rule in self._user_rules:
            verdict = expression.evaluate(user)
            if verdict.value is not True:
                raise Unauthenticated(f"oidc: {verdict.error or _format_rule_failure(rule.expression, rule.message)}")


def _refuse_distributed_claim(name: str, claims: Claims) -> None:
    """Without the groups, a user would miss permissions, and would escape the rules that deny a group."""
    distributed = claims.get("_claim_names")
    if name not in claims and isinstance(distributed, dict) and name in distributed:
        raise Unauthenticated(
            f"oidc: {name!r} is a distributed claim, which Podium does not fetch; have the issuer put it into the token"
        )


def _convert_numbers(value: Any) -> Any:
    """CEL gets every number of a token as a double."""
    if isinstance(value, dict):
        return {key: _convert_numbers(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_convert_numbers(item) for item in value]
    return float(value) if type(value) is int else value


def _read_claim(claims: Claims, name: str) -> Any:
    """The value of a claim that should be a string. Null is the empty string, and a missing claim is None."""
    return "" if name in claims and claims[name] is None else claims.get(name)


def _to_string_list(attribute: str, value: Any) -> list[str]:
    """A string becomes a list of one, and None an empty list."""
    values = [] if value is None else [value] if isinstance(value, str) else value
    if not isinstance(values, list) or not all(isinstance(item, str) for item in values):
        raise Unauthenticated(f"oidc: parse {attribute}: expected a string or a list of strings, found {value!r}")
    return values


def _format_rule_failure(expression: str, message: str) -> str:
    return f"validation expression {expression!r} failed: {message}" if message else f"expression {expression!r} failed"
