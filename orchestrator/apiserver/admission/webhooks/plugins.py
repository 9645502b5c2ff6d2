"""Builds the two admission plugins that call mutating and validating webhooks."""

import random
from collections.abc import Callable
from functools import partial

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.admission.webhooks.calling import WebhookCaller
from orchestrator.apiserver.admission.webhooks.client import WebhookClient
from orchestrator.apiserver.admission.webhooks.configurations import MUTATING, VALIDATING, WebhookRegistry
from orchestrator.apiserver.admission.webhooks.mutating import MutatingWebhookPlugin
from orchestrator.apiserver.admission.webhooks.selection import WebhookSelector
from orchestrator.apiserver.admission.webhooks.validating import ValidatingWebhookPlugin
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.conversion.converter import WebhookConverter
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.offloading import Offloader


class WebhookAdmission:
    """The admission webhooks of one server. ``changed`` is called when the set of handled requests changes."""

    def __init__(
        self,
        client: WebhookClient,
        converter: WebhookConverter,
        mirror: ObjectMirror,
        kinds: ResourceCatalog,
        authorizer: Authorizer,
        source: random.Random,
        changed: Callable[[], None],
        offloader: Offloader,
    ) -> None:
        self.registry = configurations = WebhookRegistry(mirror, kinds, changed)
        selection = WebhookSelector(configurations, mirror, kinds, authorizer, converter, offloader)
        caller = WebhookCaller(client, source)
        mutating, validating = (
            MutatingWebhookPlugin(selection, caller, kinds, offloader),
            ValidatingWebhookPlugin(selection, caller),
        )
        self.enabled_plugins = (
            Plugin(
                "MutatingAdmissionWebhook",
                mutating.run,
                partial(configurations.covers_request, MUTATING),
                mutates=True,
                is_external=True,
                concerns=mutating.applies_to,
                needs_reinvocation=mutating.needs_reinvocation,
                is_selection_cacheable=partial(configurations.is_selection_cacheable, MUTATING),
            ),
            Plugin(
                "ValidatingAdmissionWebhook",
                validating.run,
                partial(configurations.covers_request, VALIDATING),
                is_external=True,
                concerns=validating.applies_to,
                is_selection_cacheable=partial(configurations.is_selection_cacheable, VALIDATING),
            ),
        )
