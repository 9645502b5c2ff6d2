"""Objects that have no status, and work only if what they name does: role bindings and webhook configurations."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import SERVICEACCOUNTS, SERVICES, Kind
from orchestrator.diagnostics.search import RootCause, Search, get_object, is_missing
from orchestrator.diagnostics.service import explain_service
from orchestrator.diagnostics.text import object_title

RBAC, ADMISSION = "rbac.authorization.k8s.io", "admissionregistration.k8s.io"
ROLE_KINDS = {
    "Role": Kind(RBAC, "v1", "roles", "Role"),
    "ClusterRole": Kind(RBAC, "v1", "clusterroles", "ClusterRole", False),
}
BINDING_KINDS = (
    Kind(RBAC, "v1", "rolebindings", "RoleBinding"),
    Kind(RBAC, "v1", "clusterrolebindings", "ClusterRoleBinding", False),
)
WEBHOOK_KINDS = (
    Kind(ADMISSION, "v1", "validatingwebhookconfigurations", "ValidatingWebhookConfiguration", False),
    Kind(ADMISSION, "v1", "mutatingwebhookconfigurations", "MutatingWebhookConfiguration", False),
)


def explain_role_binding(kind: Kind, binding: Object) -> Search[RootCause | None]:
    name, role_ref, namespace = (
        object_title(kind, binding),
        binding["roleRef"],
        binding["metadata"].get("namespace", ""),
    )
    role = ROLE_KINDS[role_ref["kind"]]
    if (yield from is_missing(role, role_ref["name"], namespace if role.namespaced else "")):
        return RootCause(
            f"{name} grants nothing: {role.kind.lower()}/{role_ref['name']} (roleRef) does not exist",
            "Create the role, or create the binding again with the right kind and name: roleRef cannot be changed.",
        )
    for subject in binding.get("subjects") or ():
        subject_namespace = subject.get("namespace") or namespace
        if subject["kind"] == "ServiceAccount" and (
            yield from is_missing(SERVICEACCOUNTS, subject["name"], subject_namespace)
        ):
            return RootCause(
                f"{name} is for serviceaccount/{subject['name']} (subjects), "
                f"which does not exist in {subject_namespace}",
                "Correct its name or namespace, or: "
                f"kubectl create serviceaccount -n {subject_namespace} {subject['name']}",
            )
    return None


def explain_webhooks(kind: Kind, configuration: Object) -> Search[RootCause | None]:
    for hook in configuration.get("webhooks") or ():
        service_ref = hook["clientConfig"].get("service")
        if service_ref is None:
            continue
        effect = "ignored" if hook.get("failurePolicy") == "Ignore" else "unreachable, so requests that it matches fail"
        prefix = f"the webhook {hook['name']} of {object_title(kind, configuration)} is {effect}"
        if (yield from is_missing(SERVICES, service_ref["name"], service_ref["namespace"])):
            return RootCause(
                f"{prefix}: service/{service_ref['name']} (clientConfig) does not exist in {service_ref['namespace']}",
                f"Install its server again, or: kubectl delete {object_title(kind, configuration)}",
            )
        service = yield from get_object(SERVICES, service_ref["name"], service_ref["namespace"])
        reason = None if service is None else (yield from explain_service(service))
        if reason is not None and "has no endpoints" in reason.sentence:
            return RootCause(f"{prefix}: {reason.sentence}", reason.next)
    return None
