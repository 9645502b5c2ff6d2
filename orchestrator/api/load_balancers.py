"""Decides whether the load balancer of a Service is Podium's."""

from orchestrator.apimachinery.encoded import Object

OWN_MANAGERS = ("kube-controller-manager", "before-first-apply")
"""The field manager of Podium's controllers, and the owner of fields whose writer is not known."""
DEFERRED_REASON = "AddressNotAssigned"
"""The reason of the Event that says why Podium leaves a Service to another load balancer."""


def has_foreign_balancer(metadata: Object, spec: Object) -> bool:
    """Whether a Service names a ``loadBalancerClass``, or another field manager has written its addresses."""
    return bool(spec.get("loadBalancerClass")) or any(
        entry.get("manager") not in OWN_MANAGERS
        and "f:ingress" in (entry.get("fieldsV1") or {}).get("f:status", {}).get("f:loadBalancer", {})
        for entry in metadata.get("managedFields") or ()
    )
