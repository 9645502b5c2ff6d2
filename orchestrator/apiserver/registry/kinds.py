"""Kinds that need more of the server than their rules: what is checked or reserved before they are validated."""

from collections.abc import Callable

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.apiserver.authorization.authorizer import Authorizer, attributes_of_target
from orchestrator.apiserver.authorization.write_checks import is_caller_allowed
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.registry.allocator import ServiceAllocator
from orchestrator.apiserver.registry.claim_status import ClaimStatusAuthorizer
from orchestrator.apiserver.registry.devices import GROUP as DEVICES
from orchestrator.apiserver.registry.devices import admit_device_write
from orchestrator.apiserver.registry.escalation import check_binding_escalation, check_role_escalation
from orchestrator.apiserver.registry.mandatory_flows import check_mandatory_spec
from orchestrator.apiserver.registry.pod_certificates import check_pod_certificate
from orchestrator.apiserver.registry.policy_parameters import GROUP as ADMISSION
from orchestrator.apiserver.registry.policy_parameters import check_parameter_access
from orchestrator.apiserver.registry.services import reserve_addresses_and_ports
from orchestrator.apiserver.registry.signing_requests import GROUP as CERTIFICATES
from orchestrator.apiserver.registry.signing_requests import check_signing_request, check_trust_bundle
from orchestrator.apiserver.registry.tls_secrets import warn_of_unusable_key_pair
from orchestrator.apiserver.resource_lookup import require_creatable
from orchestrator.apiserver.writes.write import Write
from orchestrator.client.protocol import Verb

RBAC = "rbac.authorization.k8s.io"
AUTHORIZING_GROUPS = frozenset((RBAC, CERTIFICATES, DEVICES, ADMISSION))
"""The API groups whose checks depend on the permissions of the caller."""
CERTIFICATE_CHECKS: dict[str, Callable[[Authorizer, Write], None]] = {
    "CertificateSigningRequest": check_signing_request,
    "ClusterTrustBundle": check_trust_bundle,
    "PodCertificateRequest": check_pod_certificate,
}
ESCALATION_CHECKS: dict[tuple[str, str], Callable[[Authorizer, Write], None]] = {
    (RBAC, "Role"): check_role_escalation,
    (RBAC, "ClusterRole"): check_role_escalation,
    (RBAC, "RoleBinding"): check_binding_escalation,
    (RBAC, "ClusterRoleBinding"): check_binding_escalation,
}


class KindChecks:
    def __init__(
        self, authorizer: Authorizer, allocator: ServiceAllocator, mirror: ObjectMirror, kinds: ResourceCatalog
    ) -> None:
        self._kinds = kinds
        self._mirror = mirror
        self._authorizer = authorizer
        self._allocator = allocator
        self.claim_status = ClaimStatusAuthorizer(authorizer)

    def check_write(self, write: Write) -> None:
        """Run the checks of the written kind. Raises ``StatusError`` for what the caller may not put into such an
        object."""
        resource = write.resource
        if resource.group == CERTIFICATES:
            CERTIFICATE_CHECKS[resource.kind](self._authorizer, write)
            return
        if resource.group == DEVICES:
            admit_device_write(self._mirror, write)
            return
        if resource.kind == "PersistentVolume" and not resource.group:
            _set_phase_transition_time(write)
        if write.call.subresource:
            return
        grants = ESCALATION_CHECKS.get((resource.group, resource.kind))
        if grants is not None:
            grants(self._authorizer, write)
        elif resource.group == ADMISSION:
            check_parameter_access(self._authorizer, self._kinds, self._mirror, write)
        elif resource.kind == "Secret" and not resource.group:
            warn_of_unusable_key_pair(write)
        elif resource.group == "flowcontrol.apiserver.k8s.io":
            check_mandatory_spec(write)

    def authorize_creation(self, write: Write) -> None:
        """A PUT or a server-side apply that creates its object needs the permission to create, too."""
        if write.old is None:
            attributes = attributes_of_target(Verb.CREATE, write.call.request.target)
            if not is_caller_allowed(self._authorizer, write, attributes):
                raise self._authorizer.forbidden(write.call.identity, attributes)
            require_creatable(write.resource)

    def reserve_allocations(self, write: Write) -> Callable[[], None] | None:
        """Reserve a Service's addresses and ports. Returns a function that releases them; None if there are none."""
        assert write.new is not None
        return reserve_addresses_and_ports(self._allocator, write.key, write.new, write.old)


def _set_phase_transition_time(write: Write) -> None:
    """Record when the phase of a PersistentVolume changed, unless the client gives a new time."""
    assert write.new is not None
    key = "lastPhaseTransitionTime"
    status, before = write.new.get("status") or {}, (write.old or {}).get("status") or {}
    if status.get(key) in (None, before.get(key)):
        time = before.get(key) if status.get("phase") == before.get("phase") else rfc3339(write.call.now)
        if time is not None:
            write.new["status"] = status | {key: time}
