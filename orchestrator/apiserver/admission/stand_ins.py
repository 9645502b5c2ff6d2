"""Warns of the writes in kube-system that would configure a program of Kubernetes, but have no effect on Podium."""

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.meta import STAND_IN_LABEL
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Operation, Write

NAMESPACE = "kube-system"
KINDS = ("ConfigMap", "Deployment", "DaemonSet")
DNS_WARNING = (
    "Podium's built-in DNS reads no Corefile; use the setting `dns`, or run CoreDNS behind the Service kube-dns"
)


def may_change_stand_in(operation: Operation, resource: Resource, subresource: str) -> bool:
    return resource.kind in KINDS and subresource in ("", "scale") and not isinstance(resource, CustomResource)


def warn_of_stand_in(mirror: ObjectMirror, write: Write) -> None:
    """A change of metadata alone gets no warning."""
    old, new, kind = write.old or {}, write.new or {}, write.resource.kind
    if write.call.namespace != NAMESPACE:
        return
    is_deletion = write.action.operation is Operation.DELETE
    if not is_deletion and all(old.get(part) == new.get(part) for part in ("spec", "data")):
        return
    metadata = (old or new)["metadata"]
    if old and (component := (metadata.get("labels") or {}).get(STAND_IN_LABEL)):
        text = f"Podium does the work of {component} itself, and only Podium's settings configure that work"
        write.call.warnings.append(f"{kind.lower()}/{metadata['name']} is a stand-in: {text}")
    elif kind == "ConfigMap" and not is_deletion and metadata.get("name") in ("coredns", "coredns-custom"):
        service = mirror.get(object_key("", "services", NAMESPACE, "kube-dns"))
        if service is not None and not service["spec"].get("selector"):
            write.call.warnings.append(DNS_WARNING)
