"""``AuthorizationConfiguration``: which authorizers are asked, and in which order.

Source: kubernetes.io/docs/reference/access-authn-authz/authorization, "Using a configuration file".
"""

from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from orchestrator.api.cel.dynamic import compile_dynamic
from orchestrator.api.cel.errors import CelError
from orchestrator.apimachinery.durations import parse_go_duration
from orchestrator.apimachinery.names import check_dns_subdomain
from orchestrator.apiserver.config_files import raise_config_errors, read_config_file
from orchestrator.apiserver.webhook_service import WebhookService, load_webhook_kubeconfig

if TYPE_CHECKING:
    from orchestrator.api.cel.program import Program

API_VERSION = "apiserver.config.k8s.io/v1"
WEBHOOK = "Webhook"
MODES = ("AlwaysAllow", "AlwaysDeny", "Node", "RBAC", WEBHOOK)
DENY, NO_OPINION = "Deny", "NoOpinion"
MAX_TIMEOUT_SECONDS = 30
MAX_CONDITIONS = 64


class ConfigSection(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """A part of the configuration; its fields have the names of the API."""


class ConnectionInfo(ConfigSection, frozen=True):
    type: str
    kube_config_file: str = ""


class Condition(ConfigSection, frozen=True):
    expression: str


class Webhook(ConfigSection, frozen=True):
    timeout: str
    subject_access_review_version: str
    failure_policy: str
    connection_info: ConnectionInfo
    authorized_ttl: str = msgspec.field(name="authorizedTTL", default="5m")
    unauthorized_ttl: str = msgspec.field(name="unauthorizedTTL", default="30s")
    cache_authorized_requests: bool = True
    cache_unauthorized_requests: bool = True
    match_condition_subject_access_review_version: str = ""
    match_conditions: tuple[Condition, ...] = ()


class AuthorizerEntry(ConfigSection, frozen=True):
    type: str
    name: str
    webhook: Webhook | None = None


class AuthorizationConfiguration(ConfigSection, frozen=True):
    authorizers: tuple[AuthorizerEntry, ...] = ()


class WebhookAuthorizerSettings(msgspec.Struct, frozen=True):
    """The validated settings of one webhook authorizer."""

    service: WebhookService
    conditions: tuple[Program, ...]
    timeout_seconds: float
    denies_on_failure: bool
    allowed_seconds: float
    """How long a positive response is good for; 0: for one request."""
    refused_seconds: float
    version: str
    """The version of the SubjectAccessReviews."""
    name: str


class Authorizers(msgspec.Struct, frozen=True):
    """The authorizers in their order: the name of a built-in one, or the ``WebhookAuthorizerSettings`` of a webhook."""

    chain: tuple[str | WebhookAuthorizerSettings, ...]


def load_authorization_config(path: Path) -> Authorizers:
    """Read a file. Raises ValueError, whose message names the file and the fields."""
    configuration = read_config_file(path, AuthorizationConfiguration, API_VERSION, "AuthorizationConfiguration")
    raise_config_errors(path, [*_validate_configuration(configuration)])
    return Authorizers(
        tuple(
            entry.type if entry.webhook is None else build_webhook_settings(entry.name, entry.webhook)
            for entry in configuration.authorizers
        )
    )


def build_webhook_settings(name: str, webhook: Webhook) -> WebhookAuthorizerSettings:
    """Build the settings of a webhook authorizer, and read its kubeconfig. Raises ValueError."""
    return WebhookAuthorizerSettings(
        load_webhook_kubeconfig(Path(webhook.connection_info.kube_config_file)),
        tuple(compile_match_condition(condition.expression) for condition in webhook.match_conditions),
        parse_go_duration(webhook.timeout),
        webhook.failure_policy == DENY,
        parse_go_duration(webhook.authorized_ttl) if webhook.cache_authorized_requests else 0.0,
        parse_go_duration(webhook.unauthorized_ttl) if webhook.cache_unauthorized_requests else 0.0,
        webhook.subject_access_review_version,
        name,
    )


def compile_match_condition(text: str) -> Program:
    """Compile a match condition, which sees the spec of the SubjectAccessReview as ``request``. Raises ``CelError``."""
    return compile_dynamic(text, "request")


def _validate_configuration(configuration: AuthorizationConfiguration) -> Iterable[str]:
    if not configuration.authorizers:
        yield "authorizers: at least one authorization mode must be defined"
    for number, entry in enumerate(configuration.authorizers):
        place, before = f"authorizers[{number}]", configuration.authorizers[:number]
        if entry.type not in MODES:
            yield f"{place}.type: expected one of {', '.join(MODES)}, found {entry.type!r}"
        elif entry.type != WEBHOOK and entry.type in [other.type for other in before]:
            yield f"{place}.type: {entry.type} is there twice"
        yield from (f"{place}.name: {message}" for message in check_dns_subdomain(entry.name))
        if entry.name in [other.name for other in before]:
            yield f"{place}.name: {entry.name} is there twice"
        if (entry.type == WEBHOOK) != (entry.webhook is not None):
            yield f"{place}.webhook: it belongs to the type Webhook, and to no other"
        elif entry.webhook is not None:
            yield from (f"{place}.webhook.{message}" for message in _validate_webhook(entry.webhook))


def _validate_webhook(webhook: Webhook) -> Iterable[str]:
    durations = {"timeout": webhook.timeout}
    durations |= {"authorizedTTL": webhook.authorized_ttl, "unauthorizedTTL": webhook.unauthorized_ttl}
    for name, text in durations.items():
        try:
            seconds = parse_go_duration(text)
        except ValueError as error:
            yield f"{name}: {error}"
            continue
        if seconds <= 0 or (name == "timeout" and seconds > MAX_TIMEOUT_SECONDS):
            yield f"{name}: must be > 0s{' and <= 30s' if name == 'timeout' else ''}, found {text}"
    if webhook.subject_access_review_version not in ("v1", "v1beta1"):
        yield f"subjectAccessReviewVersion: expected v1 or v1beta1, found {webhook.subject_access_review_version!r}"
    if webhook.match_conditions and webhook.match_condition_subject_access_review_version != "v1":
        yield "matchConditionSubjectAccessReviewVersion: expected v1, because there are match conditions"
    if webhook.failure_policy not in (DENY, NO_OPINION):
        yield f"failurePolicy: expected {NO_OPINION} or {DENY}, found {webhook.failure_policy!r}"
    connection = webhook.connection_info
    if connection.type != "KubeConfigFile" or not Path(connection.kube_config_file).is_absolute():
        yield "connectionInfo: expected the type KubeConfigFile with an absolute path in kubeConfigFile"
    if len(webhook.match_conditions) > MAX_CONDITIONS:
        yield f"matchConditions: expected at most {MAX_CONDITIONS}, found {len(webhook.match_conditions)}"
    for number, condition in enumerate(webhook.match_conditions):
        try:
            compile_match_condition(condition.expression)
        except CelError as error:
            yield f"matchConditions[{number}].expression: {error}"
