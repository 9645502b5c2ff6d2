"""Builds the two admission plugins that call mutating and validating webhooks."""

from __future__ import annotations

import random
from collections.abc import Callable
from functools import partial

from orchestrator.api.custom.catalog import Catalog
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.admission.webhooks.calling import Caller
from orchestrator.apiserver.admission.webhooks.client import WebhookClient
from orchestrator.apiserver.admission.webhooks.configurations import MUTATING, VALIDATING, Configurations
from orchestrator.apiserver.admission.webhooks.mutating import Mutating
from orchestrator.apiserver.admission.webhooks.selection import Selection
from orchestrator.apiserver.admission.webhooks.validating import Validating
from orchestrator.apiserver.authorizer import Authorizer
from orchestrator.apiserver.conversion.converter import Converter
from orchestrator.apiserver.mirror import Mirror


class Webhooks:
    """The admission webhooks of one server. ``changed`` is called when the set of handled requests changes."""

    def __init__(
        self,
        client: WebhookClient,
        converter: Converter,
        mirror: Mirror,
        kinds: Catalog,
        authorizer: Authorizer,
        source: random.Random,
        changed: Callable[[], None],
    ) -> None:
        configurations = Configurations(mirror, kinds, changed)
        selection = Selection(configurations, mirror, kinds, authorizer, converter)
        caller = Caller(client, source)
        mutating, validating = Mutating(selection, caller, kinds), Validating(selection, caller)
        self.plugins = (
            Plugin(
                "MutatingAdmissionWebhook",
                mutating.run,
                partial(configurations.covers_request, MUTATING),
                mutates=True,
                outside=True,
                concerns=mutating.concerns,
                again=mutating.again,
                concerns_alike=partial(configurations.is_selection_cacheable, MUTATING),
            ),
            Plugin(
                "ValidatingAdmissionWebhook",
                validating.run,
                partial(configurations.covers_request, VALIDATING),
                outside=True,
                concerns=validating.concerns,
                concerns_alike=partial(configurations.is_selection_cacheable, VALIDATING),
            ),
        )
