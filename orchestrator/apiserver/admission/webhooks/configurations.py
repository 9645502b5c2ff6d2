"""The webhooks of all configurations, and which of them cover a kind of request.

That is worked out once per kind of request, and again after a configuration or a CustomResourceDefinition changed.
"""

from __future__ import annotations

import base64
import binascii
import itertools
import posixpath
from collections.abc import Callable, Iterator, Sequence
from urllib.parse import urlsplit, urlunsplit

import msgspec

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import Selector
from orchestrator.apiserver.admission.matching.index import GROUP, CoverageIndex
from orchestrator.apiserver.admission.matching.rules import AdmissionRule, find_matched_resource
from orchestrator.apiserver.admission.matching.selectors import parse_selector_or_everything
from orchestrator.apiserver.keys import split_key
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
    index: int
    """Its position among all webhooks of its kind, which audit annotations name."""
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
    is_static: bool = False
    """Whether the webhook is from a file."""


class WebhookInvocation(msgspec.Struct, frozen=True, eq=False):
    """A webhook that covers a kind of request, and the resource (requested or equivalent) that its rules match."""

    webhook: Webhook
    resource: Resource


class WebhookRegistry(CoverageIndex[str, Webhook, WebhookInvocation]):
    """The webhooks of one server. ``changed`` is called when the set of covered requests may have changed."""

    def __init__(self, mirror: ObjectMirror, kinds: ResourceCatalog, changed: Callable[[], None]) -> None:
        super().__init__(mirror, kinds, changed)
        for plural in (MUTATING, VALIDATING):
            mirror.add_listener(GROUP, plural, self._on_configuration_changed)

    def _on_configuration_changed(self, key: str, before: Object | None, after: Object | None) -> None:
        plural = split_key(key)[1]
        self._replace_entries(plural, self._iter_webhooks(plural))

    def _rebuild_entries(self) -> None:
        for plural in (MUTATING, VALIDATING):
            self._replace_entries(plural, self._iter_webhooks(plural))

    def _iter_webhooks(self, plural: str) -> Iterator[Webhook]:
        indexes = itertools.count()
        for is_static in (True, False):
            for configuration in self._list_objects_by_name(plural, is_static=is_static):
                for webhook in configuration.get("webhooks") or ():
                    yield _parse_webhook(configuration["metadata"]["name"], webhook, next(indexes), is_static=is_static)

    def _is_static(self, entry: Webhook) -> bool:
        return entry.is_static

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

    def _selects_by_labels_only(self, match: WebhookInvocation) -> bool:
        """Selectors read only labels, but match conditions may depend on the caller or on the object's name."""
        return not match.webhook.conditions


def _parse_webhook(configuration: str, webhook: Object, index: int, *, is_static: bool) -> Webhook:
    accepted = webhook.get("admissionReviewVersions") or ()
    return Webhook(
        configuration=configuration,
        name=webhook["name"],
        index=index,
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
        is_static=is_static,
    )
