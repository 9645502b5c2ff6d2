"""Kinds that need more of the server than their rules: what is checked or reserved before they are validated."""

from __future__ import annotations

from collections.abc import Callable

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.apiserver.authorizer import Authorizer
from orchestrator.apiserver.mirror import Mirror
from orchestrator.apiserver.special.allocator import Allocator
from orchestrator.apiserver.special.claim_status import ClaimStatus
from orchestrator.apiserver.special.devices import GROUP as DEVICES
from orchestrator.apiserver.special.devices import check_devices
from orchestrator.apiserver.special.ephemeral import check_pod
from orchestrator.apiserver.special.escalation import check_binding, check_role
from orchestrator.apiserver.special.pod_certificates import check_pod_certificate
from orchestrator.apiserver.special.services import reserve_service
from orchestrator.apiserver.special.signing_requests import GROUP as CERTIFICATES
from orchestrator.apiserver.special.signing_requests import check_signing_request, check_trust_bundle
from orchestrator.apiserver.writes.write import Write

RBAC = "rbac.authorization.k8s.io"
OF_CERTIFICATES: dict[str, Callable[[Authorizer, Write], None]] = {
    "CertificateSigningRequest": check_signing_request,
    "ClusterTrustBundle": check_trust_bundle,
    "PodCertificateRequest": check_pod_certificate,
}
GRANTS: dict[tuple[str, str], Callable[[Authorizer, Write], None]] = {
    (RBAC, "Role"): check_role,
    (RBAC, "ClusterRole"): check_role,
    (RBAC, "RoleBinding"): check_binding,
    (RBAC, "ClusterRoleBinding"): check_binding,
}


class Guards:
    def __init__(self, authorizer: Authorizer, allocator: Allocator, mirror: Mirror) -> None:
        self._mirror = mirror
        self._authorizer = authorizer
        self._allocator = allocator
        self.claim_status = ClaimStatus(authorizer)

    def check(self, write: Write) -> None:
        """Raises ``StatusError`` for what the caller may not put into an object of this kind."""
        resource = write.resource
        if resource.group == CERTIFICATES:
            OF_CERTIFICATES[resource.kind](self._authorizer, write)
            return
        if resource.group == DEVICES:
            check_devices(self._mirror, write)
            return
        if write.call.subresource:
            return
        grants = GRANTS.get((resource.group, resource.kind))
        if grants is not None:
            grants(self._authorizer, write)
        elif write.old is None and not resource.group:
            _check_new(write, resource.kind)

    def reserve(self, write: Write) -> Callable[[], None] | None:
        """Reserve a Service's addresses and ports. Returns a function that releases them; None if there are none."""
        resource = write.resource
        if resource.kind == "Service" and not resource.group and not write.call.subresource:
            assert write.new is not None
            return reserve_service(self._allocator, write.key, write.new, write.old)
        return None


def _check_new(write: Write, kind: str) -> None:
    obj: Object | None = write.new
    assert obj is not None
    if kind == "Pod":
        check_pod(obj)
    elif kind == "PersistentVolume":
        obj["status"] = (obj.get("status") or {}) | {"lastPhaseTransitionTime": rfc3339(write.call.now)}
