"""The older way to choose authorizers: a list of modes, with at most one webhook."""

from pathlib import Path

from orchestrator.apiserver.authorization.configuration import MODES, WEBHOOK, Authorizers, WebhookAuthorizerSettings
from orchestrator.apiserver.webhook_service import load_webhook_kubeconfig

TIMEOUT_SECONDS = 30.0


def parse_authorization_modes(
    text: str, webhook: str, allowed_seconds: float, refused_seconds: float, version: str
) -> Authorizers:
    """The authorizers for ``Node,RBAC,Webhook``; ``webhook`` is the kubeconfig of the service. Raises ValueError."""
    modes = text.split(",")
    unknown = [mode for mode in modes if mode not in MODES]
    if unknown or len(set(modes)) != len(modes):
        raise ValueError(f"expected different modes of {', '.join(MODES)}, found {text!r}")
    if (WEBHOOK in modes) != bool(webhook):
        raise ValueError("the mode Webhook and authorization-webhook-config-file belong together")
    if not webhook:
        return Authorizers(tuple(modes))
    times = {"timeout_seconds": TIMEOUT_SECONDS, "allowed_seconds": allowed_seconds, "refused_seconds": refused_seconds}
    settings = WebhookAuthorizerSettings(
        load_webhook_kubeconfig(Path(webhook)), (), denies_on_failure=False, version=version, name="default", **times
    )
    return Authorizers(tuple(settings if mode == WEBHOOK else mode for mode in modes))
