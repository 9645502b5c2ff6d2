"""Objects that have no status, and work only if what they name does: role bindings and webhook configurations."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import SERVICEACCOUNTS, SERVICES, Kind
from orchestrator.why.search import Reason, Search, get, lacks
from orchestrator.why.service import why_service
from orchestrator.why.text import title

RBAC, ADMISSION = "rbac.authorization.k8s.io", "admissionregistration.k8s.io"
ROLES = {
    "Role": Kind(RBAC, "v1", "roles", "Role"),
    "ClusterRole": Kind(RBAC, "v1", "clusterroles", "ClusterRole", False),
}
BINDINGS = (
    Kind(RBAC, "v1", "rolebindings", "RoleBinding"),
    Kind(RBAC, "v1", "clusterrolebindings", "ClusterRoleBinding", False),
)
WEBHOOKS = (
    Kind(ADMISSION, "v1", "validatingwebhookconfigurations", "ValidatingWebhookConfiguration", False),
    Kind(ADMISSION, "v1", "mutatingwebhookconfigurations", "MutatingWebhookConfiguration", False),
)


def why_binding(kind: Kind, binding: Object) -> Search[Reason | None]:
    name, wanted, namespace = title(kind, binding), binding["roleRef"], binding["metadata"].get("namespace", "")
    role = ROLES[wanted["kind"]]
    if (yield from lacks(role, wanted["name"], namespace if role.namespaced else "")):
        return Reason(
            f"{name} grants nothing: {role.kind.lower()}/{wanted['name']} (roleRef) does not exist",
            "Create the role, or create the binding again with the right kind and name: roleRef cannot be changed.",
        )
    for subject in binding.get("subjects") or ():
        place = subject.get("namespace") or namespace
        if subject["kind"] == "ServiceAccount" and (yield from lacks(SERVICEACCOUNTS, subject["name"], place)):
            return Reason(
                f"{name} is for serviceaccount/{subject['name']} (subjects), which does not exist in {place}",
                f"Correct its name or namespace, or: kubectl create serviceaccount -n {place} {subject['name']}",
            )
    return None


def why_webhooks(kind: Kind, configuration: Object) -> Search[Reason | None]:
    for hook in configuration.get("webhooks") or ():
        wanted = hook["clientConfig"].get("service")
        if wanted is None:
            continue
        effect = "ignored" if hook.get("failurePolicy") == "Ignore" else "unreachable, so requests that it matches fail"
        said = f"the webhook {hook['name']} of {title(kind, configuration)} is {effect}"
        if (yield from lacks(SERVICES, wanted["name"], wanted["namespace"])):
            return Reason(
                f"{said}: service/{wanted['name']} (clientConfig) does not exist in {wanted['namespace']}",
                f"Install its server again, or: kubectl delete {title(kind, configuration)}",
            )
        service = yield from get(SERVICES, wanted["name"], wanted["namespace"])
        found = None if service is None else (yield from why_service(service))
        if found is not None and "has no endpoints" in found.sentence:
            return Reason(f"{said}: {found.sentence}", found.next)
    return None
