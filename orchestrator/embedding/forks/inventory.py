"""Decides which objects of a dump a copy must have, and lists the objects that the copy lacks. Pure."""

from collections.abc import Container, Iterable, Sequence
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import controller_of
from orchestrator.embedding.forks.recorded import Skipped, format_title
from orchestrator.embedding.kind_names import kind_of_object

SLICE_CONTROLLERS = ("endpointslice-controller.k8s.io", "endpointslicemirroring-controller.k8s.io")
SERVER_CONFIG_MAPS = ("kube-root-ca.crt", "extension-apiserver-authentication")


class ObjectId(NamedTuple):
    """What an object and its copy have in common."""

    group: str
    kind: str
    namespace: str
    name: str


def identify_object(obj: Object) -> ObjectId:
    meta = obj["metadata"]
    return ObjectId(obj["apiVersion"].rpartition("/")[0], obj["kind"], meta.get("namespace", ""), meta["name"])


def get_builtin_kind(obj: Object) -> str:
    """The object's kind; "" for a custom object, whose kind may have the name of a built-in kind."""
    return obj["kind"] if kind_of_object(obj) is not None else ""


def select_copied_objects(dump: Sequence[Object]) -> list[Object]:
    """The objects of a dump, without those for which the components of the copy create an equivalent."""
    services = (obj for obj in dump if get_builtin_kind(obj) == "Service")
    with_selector = {identify_object(service)[2:] for service in services if service["spec"].get("selector")}
    return [obj for obj in dump if not _is_regenerated(obj, with_selector)]


def _is_regenerated(obj: Object, services_with_selector: Container[tuple[str, ...]]) -> bool:
    _, _, namespace, name = identify_object(obj)
    labels = obj["metadata"].get("labels") or {}
    is_api_service = (namespace, name) == ("default", "kubernetes")
    match get_builtin_kind(obj):
        case "ComponentStatus":
            return True
        case "Service":
            return is_api_service
        case "Endpoints":
            return is_api_service or (namespace, name) in services_with_selector
        case "EndpointSlice":
            return is_api_service or labels.get("endpointslice.kubernetes.io/managed-by") in SLICE_CONTROLLERS
        case "IPAddress":
            return labels.get("ipaddress.kubernetes.io/managed-by") == "ipallocator.k8s.io"
        case "ServiceCIDR":
            return name == "kubernetes"
        case "ConfigMap":
            return name in SERVER_CONFIG_MAPS
        case "ClusterTrustBundle":
            return name.startswith("kubernetes.io:kube-apiserver-serving:")
        case "Lease":
            return namespace == "kube-node-lease" or "apiserver.kubernetes.io/identity" in labels
        case "ResourceClaim" | "PersistentVolumeClaim":
            return (controller_of(obj["metadata"]) or {}).get("kind") == "Pod"
        case _:
            return False


def list_missing_objects(wanted: Iterable[Object], present: Container[ObjectId]) -> list[Skipped]:
    return [Skipped(format_title(obj), _explain_absence(obj)) for obj in wanted if identify_object(obj) not in present]


def _explain_absence(obj: Object) -> str:
    if obj["metadata"].get("deletionTimestamp"):
        return "its deletion was in progress, and has finished in the copy"
    return "a controller of the copy has removed it"
