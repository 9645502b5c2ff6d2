"""The annotations and fields through which the scheduler, the volume controller, provisioners and nodes coordinate."""

from collections.abc import Mapping
from typing import Any, Final

BETA_CLASS: Final = "volume.beta.kubernetes.io/storage-class"
SELECTED_NODE: Final = "volume.kubernetes.io/selected-node"
"""The node for which a provisioner should create the claim's volume."""
PROVISIONER: Final = "volume.kubernetes.io/storage-provisioner"
BETA_PROVISIONER: Final = "volume.beta.kubernetes.io/storage-provisioner"
"""The former name of ``PROVISIONER``, which older provisioners read."""
VOLUME_TYPE: Final = "podium.io/volume-type"
"""Marks the ``local`` volumes of the built-in provisioner. Any other ``local`` volume has a user's own directory."""
FOLLOWS_FIRST_POD: Final = "podium.io/follows-first-pod"
"""Marks a simulated volume that only one node may use. Its ``nodeAffinity`` will name the node of its first pod."""
DEFAULT_CLASS: Final = "standard"
DEFAULT_CLASS_ANNOTATIONS: Final = (
    "storageclass.kubernetes.io/is-default-class",
    "storageclass.beta.kubernetes.io/is-default-class",
)
BIND_COMPLETED: Final = "pv.kubernetes.io/bind-completed"
BOUND_BY_CONTROLLER: Final = "pv.kubernetes.io/bound-by-controller"
PROVISIONED_BY: Final = "pv.kubernetes.io/provisioned-by"
LOCAL_PROVISIONER: Final = "podium.io/local"
"""The built-in provisioner, which gives each claim a directory of the node."""
WAIT: Final = "WaitForFirstConsumer"
NO_PROVISIONER: Final = "kubernetes.io/no-provisioner"
HOSTNAME_LABEL: Final = "kubernetes.io/hostname"
MAX_PREFIX_LENGTH = 200
"""The most characters of namespace and claim in a directory's name, which may have 255 with the volume's name."""


def build_node_affinity(nodes: tuple[str, ...]) -> dict[str, Any]:
    """The ``nodeAffinity`` of a PersistentVolume that only ``nodes`` can use."""
    term = {"matchExpressions": [{"key": HOSTNAME_LABEL, "operator": "In", "values": list(nodes)}]}
    return {"required": {"nodeSelectorTerms": [term]}}


def list_volume_nodes(spec: Mapping[str, Any]) -> list[str]:
    """The nodes that the ``nodeAffinity`` in the spec of a PersistentVolume lists by name."""
    terms = ((spec.get("nodeAffinity") or {}).get("required") or {}).get("nodeSelectorTerms") or ()
    return [
        node
        for term in terms
        for expression in term.get("matchExpressions") or ()
        if expression["key"] == HOSTNAME_LABEL and expression["operator"] == "In"
        for node in expression["values"]
    ]


def get_volume_path(spec: Mapping[str, Any]) -> str:
    """The path of a ``hostPath`` or ``local`` PersistentVolume; "" for other volumes."""
    return str((spec.get("hostPath") or spec.get("local") or {}).get("path") or "")


def format_directory_prefix(namespace: str, claim: str) -> str:
    """The name of a local volume's directory, up to the hyphen before the name of the volume."""
    return f"{namespace}-{claim}"[:MAX_PREFIX_LENGTH]


def has_provisioned_directory(annotations: Mapping[str, str], spec: Mapping[str, Any]) -> bool:
    """Whether the built-in provisioner owns the directory of a PersistentVolume."""
    source = "local" if annotations.get(VOLUME_TYPE) == "local" else "hostPath"
    return annotations.get(PROVISIONED_BY) == LOCAL_PROVISIONER and source in spec


def is_legacy_volume(spec: Mapping[str, Any]) -> bool:
    """Whether a volume of the built-in provisioner is from a release whose nodes created the directory on demand."""
    return (spec.get("hostPath") or {}).get("type") == "DirectoryOrCreate"
