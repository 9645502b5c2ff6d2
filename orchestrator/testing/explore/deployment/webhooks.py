"""Finds the admission and conversion webhooks of the setup, and the ports at which a pod serves them. Pure."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.testing.explore.installation import Installation, format_key, get_namespace

ADMISSION_KINDS = ("MutatingWebhookConfiguration", "ValidatingWebhookConfiguration")
WEBHOOK_KINDS = (*ADMISSION_KINDS, "CustomResourceDefinition")
HTTPS_PORT = 443


def list_client_configs(obj: Object) -> list[Object]:
    """Of an object of ``WEBHOOK_KINDS``."""
    conversion = (obj.get("spec") or {}).get("conversion") or {}
    webhooks = obj.get("webhooks") or [conversion.get("webhook") or {}]
    return [webhook["clientConfig"] for webhook in webhooks if webhook.get("clientConfig")]


def route_webhooks(installation: Installation, deployment: Object) -> list[int]:
    """Returns the ports at which ``deployment`` serves webhooks. Removes the admission webhooks of other workloads."""
    ports = {}
    for obj in installation.select(*WEBHOOK_KINDS):
        for config in list_client_configs(obj):
            if not (reference := config.get("service")):
                continue
            key = f"{reference['namespace']}/{reference['name']}"
            service = next((entry for entry in installation.select("Service") if format_key(entry) == key), None)
            if service is None:  # The operator may create its Service.
                continue
            if not _selects_pods(service, deployment):
                _skip_foreign_webhook(installation, obj, config, service)
            elif port := _find_target_port(service, reference.get("port") or HTTPS_PORT, deployment):
                ports[port] = key
    installation.notes += [
        f"the webhooks' Service {key} leads to the command's port {port}" for port, key in ports.items()
    ]
    return list(ports)


def _skip_foreign_webhook(installation: Installation, obj: Object, config: Object, service: Object) -> None:
    """A Service that selects no workload at all is a mistake, which the failing webhook will show."""
    if any(_selects_pods(service, other) for other in installation.select("Deployment", "StatefulSet", "DaemonSet")):
        for webhook in [entry for entry in obj.get("webhooks") or () if entry["clientConfig"] is config]:
            obj["webhooks"].remove(webhook)
            installation.notes.append(f"the webhook {webhook['name']} is skipped, because a simulated pod serves it")


def _selects_pods(service: Object, workload: Object) -> bool:
    selector, labels = service["spec"].get("selector"), workload["spec"]["template"]["metadata"]["labels"]
    return bool(selector and selector.items() <= labels.items() and get_namespace(service) == get_namespace(workload))


def _find_target_port(service: Object, number: int, deployment: Object) -> int:
    """0 if the Service or the pod lacks the port."""
    targets = {port["port"]: port.get("targetPort") or port["port"] for port in service["spec"].get("ports") or ()}
    containers = deployment["spec"]["template"]["spec"]["containers"]
    named = {port.get("name"): port["containerPort"] for entry in containers for port in entry.get("ports") or ()}
    target = targets.get(number, 0)
    return int(named.get(target, 0) if isinstance(target, str) else target)
