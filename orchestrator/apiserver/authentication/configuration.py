"""``AuthenticationConfiguration``: issuers of JSON Web Tokens, and what their claims mean. Pure but for
``load_authentication_config``.

Source: kubernetes.io/docs/reference/access-authn-authz/authentication, "Using Authentication Configuration".
"""

import re
import ssl
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

import msgspec

from orchestrator.api.cel.dynamic import compile_dynamic
from orchestrator.api.cel.errors import CelError
from orchestrator.apiserver.config_files import raise_config_errors, read_config_file
from orchestrator.pki.client_context import create_client_context

if TYPE_CHECKING:
    from orchestrator.api.cel.program import Program

API_VERSION = "apiserver.config.k8s.io/v1"
RESERVED = ("kubernetes.io", "k8s.io")
"""Domains of ``extra`` keys that belong to Kubernetes."""
_uses_email = re.compile(r"\bclaims\s*\.\s*\??\s*email\b").search
_uses_verified = re.compile(r"\bclaims\s*\.\s*\??\s*email_verified\b").search


class ConfigSection(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """A part of the configuration; its fields have the names of the API."""


class Issuer(ConfigSection, frozen=True):
    url: str
    audiences: tuple[str, ...] = ()
    discovery_url: str = msgspec.field(name="discoveryURL", default="")
    certificate_authority: str = ""
    audience_match_policy: str = ""


class ClaimRule(ConfigSection, frozen=True):
    claim: str = ""
    required_value: str = ""
    expression: str = ""
    message: str = ""


class UserRule(ConfigSection, frozen=True):
    expression: str
    message: str = ""


class ClaimMapping(ConfigSection, frozen=True):
    """Takes a user attribute from one claim, whose values get ``prefix``, or from a CEL expression over all claims."""

    claim: str = ""
    expression: str = ""
    prefix: str | None = None


NOTHING = ClaimMapping()


class ExtraMapping(ConfigSection, frozen=True):
    key: str
    value_expression: str


class ClaimMappings(ConfigSection, frozen=True):
    username: ClaimMapping
    groups: ClaimMapping = NOTHING
    uid: ClaimMapping = NOTHING
    extra: tuple[ExtraMapping, ...] = ()


class JwtAuthenticatorConfig(ConfigSection, frozen=True):
    """The settings of one ``JWTAuthenticator``."""

    issuer: Issuer
    claim_mappings: ClaimMappings
    claim_validation_rules: tuple[ClaimRule, ...] = ()
    user_validation_rules: tuple[UserRule, ...] = ()


class PathCondition(ConfigSection, frozen=True):
    path: str


class AnonymousAuthConfig(ConfigSection, frozen=True):
    """Whether callers without credentials are served; with ``conditions``, on these paths only."""

    enabled: bool
    conditions: tuple[PathCondition, ...] = ()


class AuthenticationConfiguration(ConfigSection, frozen=True):
    jwt: tuple[JwtAuthenticatorConfig, ...] = ()
    anonymous: AnonymousAuthConfig | None = None


def load_authentication_config(path: Path) -> AuthenticationConfiguration:
    """Read a file. Raises ValueError, whose message names the file and the fields."""
    configuration = read_config_file(path, AuthenticationConfiguration, API_VERSION, "AuthenticationConfiguration")
    raise_config_errors(path, [*_validate_configuration(configuration)])
    return configuration


def compile_expression(text: str, variable: str = "claims") -> Program:
    """Compile a CEL expression over the one variable ``variable``. Raises ``CelError``."""
    return compile_dynamic(text, variable)


def _validate_configuration(configuration: AuthenticationConfiguration) -> Iterable[str]:
    urls = [authenticator.issuer.url for authenticator in configuration.jwt]
    for number, authenticator in enumerate(configuration.jwt):
        place = f"jwt[{number}]"
        yield from (f"{place}.issuer.{message}" for message in _validate_issuer(authenticator.issuer))
        yield from (
            f"{place}.{message}"
            for message in (*_validate_claim_mappings(authenticator), *_validate_rules(authenticator))
        )
        if authenticator.issuer.url in urls[:number]:
            yield f"{place}.issuer.url: {authenticator.issuer.url} is there twice"
    if (
        configuration.anonymous is not None
        and configuration.anonymous.conditions
        and not configuration.anonymous.enabled
    ):
        yield "anonymous.conditions: enabled should be set to true when conditions are defined"


def _validate_issuer(issuer: Issuer) -> Iterable[str]:
    for name, url in (("url", issuer.url), ("discoveryURL", issuer.discovery_url)):
        if not url and name != "url":
            continue
        parts = urlsplit(url)
        if parts.scheme != "https" or not parts.hostname:
            yield f"{name}: URL scheme must be https, found {url!r}"
        if parts.username or parts.query or parts.fragment:
            yield f"{name}: URL must not contain a username, a query or a fragment"
    if issuer.discovery_url and issuer.discovery_url.rstrip("/") == issuer.url.rstrip("/"):
        yield "discoveryURL: it must be different from url"
    if not issuer.audiences or not all(issuer.audiences):
        yield "audiences: at least one is required, and none may be empty"
    if issuer.audience_match_policy not in ("", "MatchAny"):
        yield f"audienceMatchPolicy: expected MatchAny, found {issuer.audience_match_policy!r}"
    if len(issuer.audiences) > 1 and not issuer.audience_match_policy:
        yield "audienceMatchPolicy: it must be MatchAny for multiple audiences"
    if issuer.certificate_authority:
        try:
            create_client_context(issuer.certificate_authority)
        except ssl.SSLError, ValueError:
            yield "certificateAuthority: expected PEM certificates"


def _validate_claim_mappings(authenticator: JwtAuthenticatorConfig) -> Iterable[str]:
    mappings = authenticator.claim_mappings
    for name, mapping in (("username", mappings.username), ("groups", mappings.groups), ("uid", mappings.uid)):
        place = f"claimMappings.{name}"
        if mapping.claim and mapping.expression:
            yield f"{place}: claim and expression can't both be set"
        elif name == "username" and not mapping.claim and not mapping.expression:
            yield f"{place}: claim or expression is required"
        elif mapping.expression:
            yield from _validate_expression(f"{place}.expression", mapping.expression)
            if mapping.prefix is not None:
                yield f"{place}.prefix: it may not be specified when expression is set"
        elif mapping.claim and mapping.prefix is None and name != "uid":
            yield f"{place}.prefix: it is required when claim is set; an empty string disables prefixing"
    for number, extra in enumerate(mappings.extra):
        place = f"claimMappings.extra[{number}]"
        domain, slash, rest = extra.key.partition("/")
        if not slash or not rest or extra.key != extra.key.lower():
            yield f"{place}.key: expected a lower-case path with a domain, such as example.com/team"
        if any(f".{domain}".endswith(f".{reserved}") for reserved in RESERVED):
            yield f"{place}.key: k8s.io, kubernetes.io and their subdomains are reserved for Kubernetes use"
        if extra.key in [other.key for other in mappings.extra[:number]]:
            yield f"{place}.key: {extra.key} is there twice"
        yield from _validate_expression(f"{place}.valueExpression", extra.value_expression)
    texts = [mappings.username.expression, *(extra.value_expression for extra in mappings.extra)]
    texts += [rule.expression for rule in authenticator.claim_validation_rules]
    if _uses_email(mappings.username.expression) and not any(map(_uses_verified, texts)):
        yield "claimMappings.username.expression: claims.email_verified must be used when claims.email is used"


def _validate_rules(authenticator: JwtAuthenticatorConfig) -> Iterable[str]:
    for number, rule in enumerate(authenticator.claim_validation_rules):
        place = f"claimValidationRules[{number}]"
        if bool(rule.claim) == bool(rule.expression):
            yield f"{place}: either claim or expression is required"
        elif rule.expression:
            yield from _validate_expression(f"{place}.expression", rule.expression, boolean=True)
            if rule.required_value:
                yield f"{place}.requiredValue: it may not be specified when expression is set"
        elif rule.message:
            yield f"{place}.message: it may not be specified when claim is set"
    for number, user_rule in enumerate(authenticator.user_validation_rules):
        place = f"userValidationRules[{number}].expression"
        yield from _validate_expression(place, user_rule.expression, variable="user", boolean=True)


def _validate_expression(place: str, text: str, *, variable: str = "claims", boolean: bool = False) -> Iterable[str]:
    try:
        returns = compile_expression(text, variable).type.kind
    except CelError as error:
        yield f"{place}: {error}"
        return
    if boolean and returns not in ("bool", "dyn"):
        yield f"{place}: must evaluate to bool"
