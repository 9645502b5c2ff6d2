"""The webhooks of all configurations, and which of them cover a kind of request."""

import base64
import binascii
import posixpath
from bisect import bisect_left, insort
from collections.abc import Callable, Iterator, Sequence
from urllib.parse import urlsplit, urlunsplit

import msgspec

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import Selector
from orchestrator.apiserver.admission.matching.index import GROUP, CoverageIndex, EntryKey, MatchSelectors
from orchestrator.apiserver.admission.matching.rules import AdmissionRule, find_matched_resource
from orchestrator.apiserver.admission.matching.selectors import parse_selector_or_everything
from orchestrator.apiserver.mirror import ObjectMirror

MUTATING, VALIDATING = "mutatingwebhookconfigurations", "validatingwebhookconfigurations"
REVIEW_VERSIONS = ("v1", "v1beta1")


class WebhookAddress(msgspec.Struct, frozen=True):
    """Where a webhook is served: a ``clientConfig``."""

    url: str = ""
    namespace: str = ""
    service: str = ""
    port: int = 443
    path: str = ""
    authorities: bytes = b""
    """The trusted certificates (``caBundle``) as PEM; empty: those of the system."""

    @classmethod
    def from_client_config(cls, config: Object) -> WebhookAddress:
        try:
            authorities = base64.b64decode(config.get("caBundle") or "")
        except binascii.Error:
            authorities = b""
        service = config.get("service")
        if not service:
            return cls(_normalize_url(config.get("url") or ""), authorities=authorities)
        path = _normalize_path(service.get("path") or "")
        namespace, name, port = (service.get(key) for key in ("namespace", "name", "port"))
        return cls("", namespace or "", name or "", port or 443, path, authorities)


def _normalize_url(url: str) -> str:
    parts = urlsplit(url)
    return urlunsplit(parts._replace(path=_normalize_path(parts.path))) if parts.netloc else url


def _normalize_path(path: str) -> str:
    """The path as kube-apiserver calls it, with one slash between two names and none at the end. Go programs redirect
    other paths, and a webhook may not redirect."""
    return posixpath.normpath(f"/{path.lstrip('/')}")


class Webhook(msgspec.Struct, frozen=True, eq=False):
    """One webhook of a configuration."""

    configuration: str
    name: str
    key: EntryKey
    address: WebhookAddress
    rules: tuple[AdmissionRule, ...]
    exact: bool
    """Whether only the versions that the rules name are covered (``matchPolicy: Exact``)."""
    namespaces: Selector
    objects: Selector
    conditions: tuple[str, ...]
    """CEL expressions, all of which have to hold."""
    ignores_failure: bool
    timeout_seconds: int
    dry_run: bool
    """Whether it may be called in a dry run."""
    reinvoked: bool
    version: str
    """The ``AdmissionReview`` version to send; "" if the webhook and this server have no version in common."""


class WebhookInvocation(msgspec.Struct, frozen=True, eq=False):
    """A webhook that covers a kind of request, and the resource (requested or equivalent) that its rules match."""

    webhook: Webhook
    resource: Resource


class WebhookRegistry(CoverageIndex[str, Webhook, WebhookInvocation]):
    """The webhooks of one server. ``changed`` is called when the set of covered requests may have changed."""

    def __init__(self, mirror: ObjectMirror, kinds: ResourceCatalog, changed: Callable[[], None]) -> None:
        super().__init__(mirror, kinds, changed)
        self._sorted_keys: dict[str, list[EntryKey]] = {MUTATING: [], VALIDATING: []}
        for plural in (MUTATING, VALIDATING):
            mirror.add_listener(GROUP, plural, self._on_object_changed)

    def find_position(self, plural: str, webhook: Webhook) -> int:
        """The position of a webhook among all webhooks of its kind, which audit annotations name."""
        return bisect_left(self._sorted_keys[plural], webhook.key)

    def _replace_object(self, plural: str, before: Object | None, after: Object | None, *, is_from_api: bool) -> None:
        keys = self._sorted_keys[plural]
        for key, _ in _iter_webhooks(before, is_from_api=is_from_api):
            del keys[bisect_left(keys, key)]
            self._discard_entry(plural, key)
        for key, fields in _iter_webhooks(after, is_from_api=is_from_api):
            insort(keys, key)
            webhook = _parse_webhook(key, fields)
            self._add_entry(plural, key, webhook, webhook.rules)

    def _is_exempt(self, resource: Resource) -> bool:
        # A webhook that could refuse changes of configurations could lock everybody out.
        return resource.group == GROUP

    def _match_entry(
        self, entry: Webhook, operation: str, resource: Resource, equivalents: Sequence[Resource], subresource: str
    ) -> WebhookInvocation | None:
        matched_resource = find_matched_resource(
            entry.rules, operation, resource, () if entry.exact else equivalents, subresource
        )
        return None if matched_resource is None else WebhookInvocation(entry, matched_resource)

    def _build_selectors(self, match: WebhookInvocation) -> MatchSelectors:
        """Selectors read only labels, but match conditions may depend on the caller or on the object's name."""
        return MatchSelectors(match.webhook.namespaces, match.webhook.objects, not match.webhook.conditions)


def _iter_webhooks(configuration: Object | None, *, is_from_api: bool) -> Iterator[tuple[EntryKey, Object]]:
    if configuration is not None:
        for position, webhook in enumerate(configuration.get("webhooks") or ()):
            yield EntryKey(is_from_api, configuration["metadata"]["name"], position), webhook


def _parse_webhook(key: EntryKey, webhook: Object) -> Webhook:
    accepted = webhook.get("admissionReviewVersions") or ()
    return Webhook(
        configuration=key.owner,
        name=webhook["name"],
        key=key,
        address=WebhookAddress.from_client_config(webhook.get("clientConfig") or {}),
        rules=tuple(map(AdmissionRule.from_object, webhook.get("rules") or ())),
        exact=webhook.get("matchPolicy") == "Exact",
        namespaces=parse_selector_or_everything(webhook.get("namespaceSelector")),
        objects=parse_selector_or_everything(webhook.get("objectSelector")),
        conditions=tuple(condition["expression"] for condition in webhook.get("matchConditions") or ()),
        ignores_failure=webhook.get("failurePolicy") == "Ignore",
        timeout_seconds=webhook.get("timeoutSeconds") or 10,
        dry_run=webhook.get("sideEffects") in ("None", "NoneOnDryRun"),
        reinvoked=webhook.get("reinvocationPolicy") == "IfNeeded",
        version=next((version for version in accepted if version in REVIEW_VERSIONS), ""),
    )
