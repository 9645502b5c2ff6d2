"""The PodSecurity admission plugin: checks pods, objects with a pod template, and namespaces whose labels change."""

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.reason import Reason
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object, decode_parts
from orchestrator.apiserver.admission.pod_security.evaluation import find_violations, warn_of_existing_violations
from orchestrator.apiserver.admission.pod_security.policy import (
    LABELS,
    PREFIX,
    Level,
    PodSecuritySettings,
    SecurityPolicy,
    Standard,
    parse_namespace_policy,
)
from orchestrator.apiserver.keys import list_prefix, object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.storage import StoreClient
from orchestrator.apiserver.writes.write import Operation, Write
from orchestrator.store.protocol import Value

MAX_EXISTING_PODS = 3000
"""The most existing pods that are checked when a namespace begins to enforce a stricter standard, as upstream."""

_TEMPLATES = {
    ("", "PodTemplate"): ("template",),
    ("", "ReplicationController"): ("spec", "template"),
    ("apps", "ReplicaSet"): ("spec", "template"),
    ("apps", "Deployment"): ("spec", "template"),
    ("apps", "StatefulSet"): ("spec", "template"),
    ("apps", "DaemonSet"): ("spec", "template"),
    ("batch", "Job"): ("spec", "template"),
    ("batch", "CronJob"): ("spec", "jobTemplate", "spec", "template"),
}
"""Where the pod template is in objects that have one."""
_POD_SUBRESOURCES = ("", "ephemeralcontainers", "resize")
"""The subresources of pods that can change the spec."""


def handles_request(operation: Operation, resource: Resource, subresource: str) -> bool:
    if operation not in (Operation.CREATE, Operation.UPDATE) or isinstance(resource, CustomResource):
        return False
    if (resource.group, resource.kind) == ("", "Pod"):
        return subresource in _POD_SUBRESOURCES
    return not subresource and ((resource.group, resource.kind) in _TEMPLATES or _is_namespace(resource))


def handles_relabelling(operation: Operation, resource: Resource, subresource: str) -> bool:
    return operation is Operation.UPDATE and not subresource and _is_namespace(resource)


def _is_namespace(resource: Resource) -> bool:
    return (resource.group, resource.kind) == ("", "Namespace")


class PodSecurity:
    """The PodSecurity admission plugin of one API server. ``audited`` says whether the server keeps an audit log."""

    def __init__(self, mirror: ObjectMirror, settings: PodSecuritySettings, *, audited: bool) -> None:
        self._audited = audited
        self._mirror = mirror
        self._settings = settings

    def check(self, write: Write) -> None:
        """Checks a pod, a pod template or the labels of a namespace.

        Raises Forbidden for a pod, and Invalid for labels of a namespace, that break a rule.
        """
        if _is_namespace(write.resource):
            self._check_labels(write)
            return
        settings, namespace = self._settings, write.call.namespace
        if is_user_exempt := write.call.identity.user in settings.exempt_users:
            write.cache_key = None  # ``writes.template_cache`` must not give this result to other users
        if is_user_exempt or namespace in settings.exempt_namespaces:
            self._annotate(write, "exempt", "namespace" if namespace in settings.exempt_namespaces else "user")
            return
        namespace_object = self._mirror.get(object_key("", "namespaces", "", namespace))
        policy, _ = parse_namespace_policy(
            namespace_object["metadata"].get("labels") if namespace_object else None, settings.defaults
        )
        if policy.is_privileged:
            return
        assert write.new is not None
        if write.resource.kind == "Pod":
            if write.old is None or _list_container_images(write.new["spec"]) != _list_container_images(
                write.old["spec"]
            ):
                self._evaluate_pod(write, policy, write.new, enforce=True)
            return
        template: Object | None = write.new
        for field in _TEMPLATES[write.resource.group, write.resource.kind]:
            template = (template or {}).get(field)
        if template is not None:
            self._evaluate_pod(write, policy, template, enforce=False)

    def _evaluate_pod(self, write: Write, policy: SecurityPolicy, pod: Object, *, enforce: bool) -> None:
        metadata, spec = pod.get("metadata") or {}, pod.get("spec") or {}
        if spec.get("runtimeClassName") in self._settings.exempt_runtime_classes:
            self._annotate(write, "exempt", "runtimeClass")
            return
        if self._audited and (violations := find_violations(policy.audit, metadata, spec)):
            text = f'would violate PodSecurity "{policy.audit}": {", ".join(map(str, violations))}'
            self._annotate(write, "audit-violations", text)
        if enforce:
            self._annotate(write, "enforce-policy", str(policy.enforce))
            pod_violations = find_violations(policy.enforce, metadata, spec)
            if pod_violations:
                write.record_reason(_explain_enforcement(write.call.namespace))
                raise write.forbidden(f'violates PodSecurity "{policy.enforce}": {", ".join(map(str, pod_violations))}')
        pod_violations = find_violations(policy.warn, metadata, spec)
        if pod_violations:
            write.call.warnings.append(
                f'would violate PodSecurity "{policy.warn}": {", ".join(map(str, pod_violations))}'
            )

    def _annotate(self, write: Write, key: str, value: str) -> None:
        if self._audited:
            write.annotate(PREFIX + key, value)
            write.cache_key = None  # ``writes.template_cache`` would omit the annotation for equal writes

    def _check_labels(self, write: Write) -> None:
        assert write.new is not None
        name, defaults = write.new["metadata"]["name"], self._settings.defaults
        labels = write.new["metadata"].get("labels") or {}
        policy, label_errors = parse_namespace_policy(labels, defaults)
        if label_errors and (
            write.old is None
            or label_errors != parse_namespace_policy(write.old["metadata"].get("labels"), defaults)[1]
        ):
            raise errors.invalid("", "Namespace", name, list(label_errors))
        if name not in self._settings.exempt_namespaces or policy.is_privileged or policy == defaults:
            return
        if write.old is None or self._get_newly_enforced_standard(write) is not None:
            write.call.warnings.append(
                f'namespace "{name}" is exempt from Pod Security, '
                f"and the policy ({_format_explicit_modes(policy, labels)}) "
                "will be ignored"
            )

    def _get_newly_enforced_standard(self, write: Write) -> Standard | None:
        """The standard that an update of a namespace begins to enforce; None if it is not stricter than before."""
        assert write.new is not None
        if write.old is None:
            return None
        new, old = (
            parse_namespace_policy(namespace["metadata"].get("labels"), self._settings.defaults)[0].enforce
            for namespace in (write.new, write.old)
        )
        relaxed = new.minor == old.minor and new.level <= old.level
        return None if new == old or new.level is Level.PRIVILEGED or relaxed else new

    async def warn_of_existing_pods(self, storage: StoreClient, write: Write) -> None:
        """Warn the caller of pods that the new labels of a namespace would refuse. They go on running."""
        standard = self._get_newly_enforced_standard(write)
        name = write.call.name
        if standard is None or name in self._settings.exempt_namespaces:
            return
        reply = await storage.range(list_prefix("", "pods", name), limit=MAX_EXISTING_PODS)
        pods = [_decode_stored_pod(value) for value in reply.values]
        checked = [pod for pod in pods if self._is_subject_to_checks(pod)]
        if reply.more:
            count = f"{len(pods)} of {reply.count}"
            write.call.warnings.append(
                f"new PodSecurity enforce level only checked against the first {count} existing pods"
            )
        write.call.warnings.extend(warn_of_existing_violations(name, standard, checked))

    def _is_subject_to_checks(self, pod: Object) -> bool:
        return pod["spec"].get("runtimeClassName") not in self._settings.exempt_runtime_classes


def _decode_stored_pod(value: Value) -> Object:
    metadata, status, rest = value.parts
    return decode_parts(metadata, status, rest, value.mod_revision)


def _list_container_images(spec: Object) -> list[tuple[str, str]]:
    """The pod's containers and their images: the only checked fields that an update can change."""
    kinds = ("containers", "initContainers", "ephemeralContainers")
    return [(container["name"], container.get("image") or "") for kind in kinds for container in spec.get(kind) or ()]


def _format_explicit_modes(policy: SecurityPolicy, labels: Object) -> str:
    """The modes that the labels set explicitly, as ``mode=standard`` text. Privileged modes are left out."""
    return ", ".join(
        f"{mode}={standard}"
        for position, (mode, standard) in enumerate(policy._asdict().items())
        if standard.level and any(label in labels for label in LABELS[2 * position : 2 * position + 2])
    )


def _explain_enforcement(namespace: str) -> Reason:
    label, remedy = "pod-security.kubernetes.io/enforce", "Change securityContext, or the labels of the namespace."
    return Reason("the namespace's label or its default sets the level", label, f"namespace/{namespace}", remedy)
