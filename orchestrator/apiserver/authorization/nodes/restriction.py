"""NodeRestriction: a kubelet that connects over HTTPS writes only its own Node, Lease and pods, and few labels."""

import base64
import binascii
from collections.abc import Awaitable, Callable, Iterable

from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.differences import format_refused_changes
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import MIRROR
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.authorization.authorizer import Authorizer, node_name_of
from orchestrator.apiserver.authorization.nodes.references import find_api_reference
from orchestrator.apiserver.authorization.nodes.rules import LEASES
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.apiserver.writes.write import Operation, Write
from orchestrator.client.nodes.joining import MACHINE_ADDRESS_ANNOTATION
from orchestrator.pki.signing import KUBELET_CLIENT, KUBELET_SERVING, common_name, parse_signing_request

KUBELET_LABELS = frozenset(
    (
        "kubernetes.io/hostname",
        "kubernetes.io/os",
        "kubernetes.io/arch",
        "beta.kubernetes.io/os",
        "beta.kubernetes.io/arch",
        "beta.kubernetes.io/instance-type",
        "node.kubernetes.io/instance-type",
        "topology.kubernetes.io/zone",
        "topology.kubernetes.io/region",
        "failure-domain.beta.kubernetes.io/zone",
        "failure-domain.beta.kubernetes.io/region",
    )
)
"""Labels of Kubernetes' own domains that a node may set on itself."""
KUBELET_DOMAINS = ("kubelet.kubernetes.io", "node.kubernetes.io")
"""The label domains, with their subdomains, in which a node may set any label on itself."""
RESTRICTED_DOMAIN = "node-restriction.kubernetes.io"
"""Labels that no node may set on itself: administrators select nodes by them."""
CLAIM_STATUS = ("capacity", "conditions", "allocatedResources", "allocatedResourceStatuses")
"""What a kubelet reports about a volume claim."""


class NodeRestriction:
    """The NodeRestriction admission plugin. ``authorizer`` decides about audiences of tokens and signers of
    certificates that the pod does not name."""

    def __init__(self, storage: StoreClient, authorizer: Authorizer) -> None:
        self._storage = storage
        self._authorizer = authorizer
        self._checks: dict[tuple[str, str], Callable[[str, Write], Awaitable[None]]] = {
            ("", "pods"): self._check_pod_write,
            ("", "nodes"): self._check_node_write,
            ("", "persistentvolumeclaims"): self._check_claim_status_write,
            ("", "serviceaccounts"): self._check_token_request,
            ("coordination.k8s.io", "leases"): self._check_lease_write,
            ("storage.k8s.io", "csinodes"): self._check_csi_node_write,
            ("resource.k8s.io", "resourceslices"): self._check_resource_slice_write,
            ("certificates.k8s.io", "certificatesigningrequests"): self._check_signing_request,
            ("certificates.k8s.io", "podcertificaterequests"): self._check_pod_certificate_request,
        }

    def handles(self, operation: Operation, resource: Resource, subresource: str) -> bool:
        return (resource.group, resource.plural) in self._checks

    async def check(self, write: Write) -> None:
        """Check that a node's write concerns only that node. Raises ``StatusError``."""
        node = node_name_of(write.call.identity)
        if not node:
            raise write.forbidden(f"could not determine node from user {quote(write.call.identity.user)}")
        await self._checks[write.resource.group, write.resource.plural](node, write)

    # Pods

    async def _check_pod_write(self, node: str, write: Write) -> None:
        match write.call.subresource, write.action.operation:
            case "", Operation.CREATE:
                await self._check_mirror_pod(node, write)
            case "", Operation.DELETE:
                self._require_pod_on_node(node, write, write.old, "can only delete pods")
            case "status", Operation.UPDATE:
                self._require_pod_on_node(node, write, write.old, "can only update pod status for pods")
                _check_pod_status(node, write)
            case "eviction", Operation.CREATE:
                pod = await self._get_object("pods", write.call.namespace, write.name)
                self._require_pod_on_node(node, write, pod, "can only evict pods")
            case "", operation:
                reason = f"node {quote(node)} can only create and delete mirror pods"
                raise write.forbidden(f"unexpected operation {quote(operation)}, {reason}")
            case subresource, _:
                reason = f"unexpected pod subresource {quote(subresource)}, only 'status' and 'eviction' are allowed"
                raise write.forbidden(reason)

    def _require_pod_on_node(self, node: str, write: Write, pod: Object | None, restriction: str) -> None:
        if pod is None:
            raise write.call.not_found()
        if pod["spec"].get("nodeName") != node:
            raise write.forbidden(f"node {quote(node)} {restriction} with spec.nodeName set to itself")

    async def _check_mirror_pod(self, node: str, write: Write) -> None:
        pod = write.new
        assert pod is not None
        metadata, node_label = pod["metadata"], f"node {quote(node)}"
        if MIRROR not in (metadata.get("annotations") or {}):
            raise write.forbidden(f'pod does not have "{MIRROR}" annotation, {node_label} can only create mirror pods')
        if (pod.get("spec") or {}).get("nodeName") != node:
            raise write.forbidden(f"{node_label} can only create pods with spec.nodeName set to itself")
        owners = metadata.get("ownerReferences") or []
        if len(owners) != 1:
            number = "a single" if owners else "an"
            raise write.forbidden(f"{node_label} can only create pods with {number} owner reference set to itself")
        owner = owners[0]
        if (owner.get("apiVersion"), owner.get("kind"), owner.get("name")) != ("v1", "Node", node):
            raise write.forbidden(f"{node_label} can only create pods with an owner reference set to itself")
        if not owner.get("controller"):
            raise write.forbidden(f"{node_label} can only create pods with a controller owner reference set to itself")
        if owner.get("blockOwnerDeletion"):
            raise write.forbidden(f"{node_label} must not set blockOwnerDeletion on an owner reference")
        uid = (await self._get_required_object("nodes", "", node))["metadata"]["uid"]
        if owner.get("uid") != uid:
            raise write.forbidden(f"node {node} UID mismatch: expected {owner.get('uid', '')} got {uid}")
        if reference := find_api_reference(pod):
            raise write.forbidden(f"{node_label} can not create pods that reference {reference}")

    # The node itself

    async def _check_node_write(self, node: str, write: Write) -> None:
        new, old = write.new, write.old
        if (name := _get_requested_name(write)) != node:
            raise write.forbidden(f"node {quote(node)} is not allowed to modify node {quote(name)}")
        if new is None or write.action.operation is Operation.DELETE:
            return
        if _get_machine_address(new) != _get_machine_address(old or {}):
            raise write.forbidden(f"node {quote(node)} is not allowed to modify {MACHINE_ADDRESS_ANNOTATION}")
        if old is None:
            if (new.get("spec") or {}).get("configSource"):
                raise write.forbidden(f"node {quote(node)} is not allowed to create pods with a non-nil configSource")
            if labels := forbidden_labels(new["metadata"].get("labels") or {}, {}):
                reason = f"node {quote(node)} is not allowed to set the following labels: {', '.join(labels)}"
                raise write.forbidden(reason)
            return
        spec, before = new.get("spec") or {}, old.get("spec") or {}
        if spec.get("configSource") and spec["configSource"] != before.get("configSource"):
            reason = f"node {quote(node)} is not allowed to update configSource to a new non-nil configSource"
            raise write.forbidden(reason)
        if (spec.get("taints") or []) != (before.get("taints") or []):
            raise write.forbidden(f"node {quote(node)} is not allowed to modify taints")
        metadata, old_metadata = new["metadata"], old["metadata"]
        if (metadata.get("ownerReferences") or []) != (old_metadata.get("ownerReferences") or []):
            raise write.forbidden(f"node {quote(node)} is not allowed to modify ownerReferences")
        if labels := forbidden_labels(metadata.get("labels") or {}, old_metadata.get("labels") or {}):
            raise write.forbidden(f"is not allowed to modify labels: {', '.join(labels)}")

    async def _check_lease_write(self, node: str, write: Write) -> None:
        if write.call.namespace != LEASES:
            raise write.forbidden(f"can only access leases in the {quote(LEASES)} system namespace")
        if _get_requested_name(write) != node:
            raise write.forbidden("can only access node lease with the same name as the requesting node")

    async def _check_csi_node_write(self, node: str, write: Write) -> None:
        if _get_requested_name(write) != node:
            raise write.forbidden("can only access CSINode with the same name as the requesting node")

    async def _check_resource_slice_write(self, node: str, write: Write) -> None:
        operation = Operation.CREATE if write.old is None else write.action.operation  # An apply can create.
        resource_slice = {Operation.CREATE: write.new, Operation.DELETE: write.old}.get(operation)
        if resource_slice is not None and (resource_slice.get("spec") or {}).get("nodeName") != node:
            verb = operation.lower()
            raise write.forbidden(f"can only {verb} ResourceSlice with the same NodeName as the requesting node")

    # What pods need

    async def _check_claim_status_write(self, node: str, write: Write) -> None:
        if write.call.subresource != "status":
            raise write.forbidden("may only update PVC status")
        assert write.new is not None
        assert write.old is not None
        before, after = _strip_kubelet_fields(write.old), _strip_kubelet_fields(write.new)
        if after != before:
            reason = (
                f"node {quote(node)} is not allowed to update fields other than status.quantity and status.conditions"
            )
            raise write.forbidden(f"{reason}:{format_refused_changes(before, after, '')}")

    async def _check_token_request(self, node: str, write: Write) -> None:
        if write.call.subresource != "token":
            return
        spec = (write.new or {}).get("spec") or {}
        bound = spec.get("boundObjectRef") or {}
        if (bound.get("apiVersion"), bound.get("kind")) != ("v1", "Pod") or not bound.get("name"):
            raise write.forbidden("node requested token not bound to a pod")
        if not bound.get("uid"):
            raise write.forbidden("node requested token with a pod binding without a uid")
        pod = await self._get_required_object("pods", write.call.namespace, bound["name"])
        if bound["uid"] != pod["metadata"]["uid"]:
            reason = (
                f"the UID in the bound object reference ({bound['uid']}) does not match the UID in record. "
                "The object might have been deleted and then recreated"
            )
            raise write.forbidden(reason)
        if pod["spec"].get("nodeName") != node:
            raise write.forbidden("node requested token bound to a pod scheduled on a different node")
        await self._check_token_audience(write, pod, spec.get("audiences") or [""])

    async def _check_token_audience(self, write: Write, pod: Object, audiences: list[str]) -> None:
        """Check that a token is for an audience that a volume of the pod names, or that the node is permitted to
        use."""
        if len(audiences) > 1:
            raise write.forbidden("node may only request 0 or 1 audiences")
        audience = audiences[0]
        if any(
            source.get("audience", "") == audience for source in _iter_projected_sources(pod, "serviceAccountToken")
        ):
            return
        for driver in await self._list_csi_drivers(pod):
            csi_driver = await self._get_object("csidrivers", "", driver, "storage.k8s.io")
            requests = ((csi_driver or {}).get("spec") or {}).get("tokenRequests") or ()
            if any(request.get("audience", "") == audience for request in requests):
                return
        if not await self._has_permission(write, "request-serviceaccounts-token-audience", audience, write.call.name):
            user = write.call.identity.user
            raise write.forbidden(f"{user} is not authorized to request tokens for audience {quote(audience)}")

    async def _list_csi_drivers(self, pod: Object) -> list[str]:
        """The CSI drivers of the pod's volumes."""
        drivers, namespace = [], pod["metadata"]["namespace"]
        for volume in pod["spec"].get("volumes") or ():
            if volume.get("csi"):
                drivers.append(volume["csi"].get("driver", ""))
            claim = (volume.get("persistentVolumeClaim") or {}).get("claimName", "")
            if volume.get("ephemeral"):
                claim = f"{pod['metadata']['name']}-{volume['name']}"
            bound = await self._get_object("persistentvolumeclaims", namespace, claim) if claim else None
            name = ((bound or {}).get("spec") or {}).get("volumeName", "")
            persistent = await self._get_object("persistentvolumes", "", name) if name else None
            drivers.append((((persistent or {}).get("spec") or {}).get("csi") or {}).get("driver", ""))
        return [driver for driver in drivers if driver]

    async def _check_signing_request(self, node: str, write: Write) -> None:
        spec = (write.new or {}).get("spec") or {}
        if write.old is not None or spec.get("signerName") not in (KUBELET_CLIENT, KUBELET_SERVING):
            return
        try:
            name = common_name(parse_signing_request(base64.b64decode(spec.get("request") or "")))
        except (ValueError, binascii.Error) as error:
            raise write.forbidden(f"unable to parse csr: {error}") from error
        if name != f"system:node:{node}":
            raise write.forbidden(f"can only create a node CSR with CN=system:node:{node}")

    async def _check_pod_certificate_request(self, node: str, write: Write) -> None:
        """Check a PodCertificateRequest: the objects that it names must exist with the given uids, and belong
        together."""
        if write.old is not None or write.call.subresource:
            raise write.forbidden(f"unexpected operation {write.action.operation}")
        spec, namespace = (write.new or {}).get("spec") or {}, write.call.namespace
        pod_name, account, signer = (spec.get(key, "") for key in ("podName", "serviceAccountName", "signerName"))
        if spec.get("nodeName") != node:
            reason = (
                f"PodCertificateRequest.Spec.NodeName={quote(spec.get('nodeName', ''))}, which is not the requesting"
            )
            raise write.forbidden(f"{reason} node {quote(node)}")
        _require_uid(write, await self._get_required_object("nodes", "", node), spec.get("nodeUID"))
        pod = await self._get_required_object("pods", namespace, pod_name)
        _require_uid(write, pod, spec.get("podUID"))
        pod_label = quote(f"{namespace}/{pod_name}")
        if pod["spec"].get("nodeName") != node:
            raise write.forbidden(
                f"pod {pod_label} is not running on node {quote(node)} named in the PodCertificateRequest"
            )
        if MIRROR in (pod["metadata"].get("annotations") or {}):
            raise write.forbidden(f"pod {pod_label} is a mirror pod")
        if pod["spec"].get("serviceAccountName") != account:
            reason = (
                f"PodCertificateRequest for pod {pod_label} contains serviceAccountName ({quote(account)}) that differs"
            )
            raise write.forbidden(f"{reason} from running pod ({quote(pod['spec'].get('serviceAccountName', ''))})")
        _require_uid(
            write, await self._get_required_object("serviceaccounts", namespace, account), spec.get("serviceAccountUID")
        )
        if any(source.get("signerName") == signer for source in _iter_projected_sources(pod, "podCertificate")):
            return
        verb = "request-serviceaccounts-podcertificate-signer"
        if not await self._has_permission(write, verb, signer.replace("/", ":"), account):
            reason = f"pod {pod_label} does not mount a podCertificate projected volume for signer {quote(signer)}"
            raise write.forbidden(reason)

    # Questions

    async def _has_permission(self, write: Write, verb: str, resource: str, name: str) -> bool:
        """Whether the node has a permission whose resource stands for an audience or a signer."""
        written_resource = write.resource
        attributes = RequestAttributes(
            verb, written_resource.group, written_resource.version, resource, "", write.call.namespace, name
        )
        return await self._authorizer.prefetch_and_decide(write.call.identity, attributes) is not None

    async def _get_required_object(self, plural: str, namespace: str, name: str) -> Object:
        obj = await self._get_object(plural, namespace, name)
        if obj is None:
            raise errors.not_found("", plural, name)
        return obj

    async def _get_object(self, plural: str, namespace: str, name: str, group: str = "") -> Object | None:
        value = (await self._storage.get([object_key(group, plural, namespace, name)])).values[0]
        return None if value is None else to_encoded_object(value).decode()


def _get_requested_name(write: Write) -> str:
    """The name in the path or the body. Unlike ``Write.name``, it is never the prefix of a generated name."""
    return write.call.name or (write.new or {}).get("metadata", {}).get("name") or ""


def _check_pod_status(node: str, write: Write) -> None:
    new, old = write.new, write.old
    assert new is not None
    assert old is not None
    if (new["metadata"].get("labels") or {}) != (old["metadata"].get("labels") or {}):
        raise write.forbidden(f"node {quote(node)} cannot update labels through pod status")
    status, before = new.get("status") or {}, old.get("status") or {}
    for key, description in (
        ("resourceClaimStatuses", "resource claim statues"),  # upstream's spelling
        ("extendedResourceClaimStatus", "extended resource claim status"),
        ("nodeAllocatableResourceClaimStatuses", "node allocatable resource claim statuses"),
    ):
        if (status.get(key) or None) != (before.get(key) or None):
            raise write.forbidden(f"node {quote(node)} cannot update {description}")


def _strip_kubelet_fields(claim: Object) -> Object:
    hidden = ("resourceVersion", "managedFields")
    status = {key: value for key, value in (claim.get("status") or {}).items() if key not in CLAIM_STATUS}
    metadata = {key: value for key, value in claim["metadata"].items() if key not in hidden}
    return claim | {"metadata": metadata, "status": status}


def _iter_projected_sources(pod: Object, kind: str) -> Iterable[Object]:
    """The sources of one kind in the pod's projected volumes."""
    for volume in pod["spec"].get("volumes") or ():
        for source in (volume.get("projected") or {}).get("sources") or ():
            if source.get(kind):
                yield source[kind]


def _require_uid(write: Write, obj: Object, uid: str | None) -> None:
    """Check a uid. A mismatch raises Conflict, not Forbidden, because the request may be valid for the current
    object."""
    metadata = obj["metadata"]
    if metadata["uid"] != uid:
        reason = f"the request names {metadata['name']} with UID {quote(uid or '')}, but its UID is {metadata['uid']}"
        raise errors.conflict(write.resource.group, write.resource.plural, write.name, reason)


def forbidden_labels(new: dict[str, str], old: dict[str, str]) -> list[str]:
    """The changed labels that a node may not change on itself, sorted."""
    changed = {key for key in new.keys() | old.keys() if new.get(key) != old.get(key)}
    return sorted(key for key in changed if _is_forbidden_label(key))


def _is_forbidden_label(label: str) -> bool:
    domain = label.rpartition("/")[0] if "/" in label else ""
    if _is_within_domain(domain, RESTRICTED_DOMAIN):
        return True
    if not _is_within_domain(domain, "kubernetes.io") and not _is_within_domain(domain, "k8s.io"):
        return False
    return label not in KUBELET_LABELS and not any(
        _is_within_domain(domain, allowed_domain) for allowed_domain in KUBELET_DOMAINS
    )


def _is_within_domain(domain: str, parent: str) -> bool:
    return domain == parent or domain.endswith(f".{parent}")


def _get_machine_address(node: Object) -> str | None:
    """The annotation that tells all machines where to send packets."""
    annotations: dict[str, str] = (node.get("metadata") or {}).get("annotations") or {}
    return annotations.get(MACHINE_ADDRESS_ANNOTATION)
