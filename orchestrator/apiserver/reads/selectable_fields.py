"""The fields that field selectors support for each built-in kind, as in Kubernetes' conversions of field labels."""

from collections.abc import Mapping

NAME = "metadata.name"
NAMESPACE = "metadata.namespace"
FieldLabels = Mapping[str, str]
"""For each label that a selector can use, the field of the stored object."""


def _map_labels(*labels: str) -> dict[str, str]:
    return {label: label for label in (NAME, *labels)}


_REFERENCE = ("kind", "namespace", "name", "uid", "apiVersion", "resourceVersion", "fieldPath")
_POD = (
    *("spec.nodeName", "spec.restartPolicy", "spec.schedulerName", "spec.serviceAccountName", "spec.hostNetwork"),
    *("status.phase", "status.podIP", "status.podIPs", "status.nominatedNodeName"),
)
DEFAULT_LABELS: FieldLabels = _map_labels(NAMESPACE)
"""The labels of every kind without an entry in ``FIELD_LABELS``, even of a kind without namespaces."""
FIELD_LABELS: dict[tuple[str, str], FieldLabels] = {
    ("", "Pod"): _map_labels(NAMESPACE, *_POD) | {"spec.host": "spec.nodeName"},
    ("", "Event"): _map_labels(
        NAMESPACE, "reason", "reportingComponent", "source", "type", *(f"involvedObject.{key}" for key in _REFERENCE)
    ),
    ("", "Node"): _map_labels("spec.unschedulable"),
    ("", "Namespace"): _map_labels("status.phase"),
    ("", "Secret"): _map_labels(NAMESPACE, "type"),
    ("", "Service"): _map_labels(NAMESPACE, "spec.clusterIP", "spec.type"),
    ("", "ReplicationController"): _map_labels(NAMESPACE, "status.replicas"),
    ("batch", "Job"): _map_labels(NAMESPACE, "status.successful"),
    ("certificates.k8s.io", "CertificateSigningRequest"): _map_labels("spec.signerName"),
    ("certificates.k8s.io", "ClusterTrustBundle"): _map_labels("spec.signerName"),
    ("certificates.k8s.io", "PodCertificateRequest"): _map_labels("spec.signerName", "spec.podName", "spec.nodeName"),
    ("events.k8s.io", "Event"): _map_labels(NAMESPACE, "reason", "type")
    | {f"regarding.{key}": f"involvedObject.{key}" for key in _REFERENCE}
    | {"reportingController": "reportingComponent"},
    ("resource.k8s.io", "ResourceSlice"): _map_labels("spec.nodeName", "spec.driver", "spec.pool.name"),
}
VERBATIM_FIELDS = frozenset(
    (
        *(NAMESPACE, "reason", "type", "status.phase", "status.nominatedNodeName"),
        *(f"involvedObject.{key}" for key in ("kind", "name", "uid")),
        *(f"spec.{key}" for key in ("nodeName", "schedulerName", "serviceAccountName", "clusterIP", "type")),
        *(f"spec.{key}" for key in ("signerName", "podName", "driver", "pool.name")),
    )
)
"""The fields of built-in kinds whose value, unless it is empty, is the string at that path of the stored object."""
