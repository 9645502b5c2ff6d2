"""Who may change which part of a ResourceClaim's status, in addition to the permission for ``resourceclaims/status``.

| changed field | resource | verb | scope |
|---|---|---|---|
| ``allocation``, ``reservedFor`` | ``resourceclaims/binding`` | the request's | the cluster |
| ``devices`` | ``resourceclaims/driver`` | the request's, with a prefix | the namespace; the name is the driver's |

Neither subresource is served: they exist only in the rules of roles. A missing permission is a validation error (422),
not a 403. Source: ``pkg/registry/resource/utils.go`` in kubernetes/kubernetes.
"""

from collections.abc import Iterator
from functools import partial
from typing import NamedTuple

from orchestrator.api.groups.devices.allocation import device_id
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden
from orchestrator.apimachinery.names import check_dns_subdomain
from orchestrator.apiserver.authentication.impersonation import is_service_account
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.registry.devices import GROUP
from orchestrator.apiserver.writes.write import Write
from orchestrator.client.protocol import Identity

NODE_NAME = "authentication.kubernetes.io/node-name"
"""The key in ``Identity.extra`` for the node that a ServiceAccount's token is bound to, directly or through its pod."""
OWN_NODE, ANY_NODE = "associated-node", "arbitrary-node"
"""The prefixes of the verbs for ``resourceclaims/driver``."""


class RequiredPermission(NamedTuple):
    """What one change of the status requires."""

    field: str
    """The field of the status that the error names."""
    message: str
    alternatives: tuple[RequestAttributes, ...]
    """It is enough that one is allowed. The error explains why the first is denied."""


def is_claim_status(resource: Resource, subresource: str) -> bool:
    return subresource == "status" and resource.group == GROUP and resource.kind == "ResourceClaim"


class ClaimStatusAuthorizer:
    """Authorizes the writes for which ``is_claim_status`` is true."""

    def __init__(self, authorizer: Authorizer) -> None:
        self._authorizer = authorizer

    def needs_fetch(self, write: Write) -> bool:
        """Whether ``fetch_decisions`` has to run before ``find_missing_permissions``, as it has if a webhook authorizes
        the caller."""
        return self._authorizer.needs_prefetch(write.call.identity) and any(_iter_required_permissions(write))

    async def fetch_decisions(self, write: Write) -> None:
        """Fetch the decisions that ``find_missing_permissions`` reads."""
        for permission in _iter_required_permissions(write):
            for attributes in permission.alternatives:
                if await self._authorizer.prefetch_and_decide(write.call.identity, attributes) is not None:
                    break

    def find_missing_permissions(self, write: Write) -> list[FieldError]:
        """One error for each permission that the caller lacks."""
        identity, authorizer = write.call.identity, self._authorizer
        return [
            forbidden(
                Path("status").child(field),
                f"{text}: {authorizer.forbidden(identity, choices[0]).status['message']}",
            )
            for field, text, choices in _iter_required_permissions(write)
            if all(authorizer.allows(identity, attributes) is None for attributes in choices)
        ]


def _iter_required_permissions(write: Write) -> Iterator[RequiredPermission]:
    assert write.new is not None
    call, new, old = write.call, write.new.get("status") or {}, (write.old or {}).get("status") or {}
    make_attributes = partial(
        RequestAttributes, group=GROUP, version=call.resource.version, resource=call.resource.plural
    )
    allocation = new.get("allocation")
    if allocation != old.get("allocation") or (new.get("reservedFor") or []) != (old.get("reservedFor") or []):
        text = _format_requirement("status.allocation or status.reservedFor", "binding", call.verb)
        yield RequiredPermission("allocation", text, (make_attributes(str(call.verb), subresource="binding"),))
    if allocation is None:
        return  # whoever may deallocate a claim also removes what the drivers reported
    prefixes = (OWN_NODE, ANY_NODE) if _is_on_node(call.identity, allocation) else (ANY_NODE,)
    verbs = [f"{prefix}:{call.verb}" for prefix in prefixes]
    text = _format_requirement("status.devices", "driver", f"[{' '.join(verbs)}]")
    for driver in _list_changed_drivers(new, old):
        choices = (make_attributes(verb, subresource="driver", namespace=call.namespace, name=driver) for verb in verbs)
        yield RequiredPermission("devices", text, tuple(choices))


def _format_requirement(fields: str, subresource: str, verb: str) -> str:
    return f'changing {fields} requires resource="resourceclaims/{subresource}", verb="{verb}" permission'


def _list_changed_drivers(new: Object, old: Object) -> list[str]:
    """The drivers whose entries in ``devices`` differ between two statuses, sorted. The order of entries is ignored."""
    after, before = _group_devices_by_driver(new), _group_devices_by_driver(old)
    return sorted(driver for driver in after.keys() | before.keys() if after.get(driver) != before.get(driver))


def _group_devices_by_driver(status: Object) -> dict[str, list[Object]]:
    by_driver: dict[str, list[Object]] = {}
    for entry in sorted(
        status.get("devices") or (), key=lambda device: (device_id(device), device.get("shareID") or "")
    ):
        conditions = entry.get("conditions") or []  # decoding keeps this list if it is empty, unlike the others
        by_driver.setdefault(entry.get("driver") or "", []).append(entry | {"conditions": conditions})
    return by_driver


def _is_on_node(identity: Identity, allocation: Object) -> bool:
    """Whether ``identity`` is a ServiceAccount whose token names a node, and the allocation selects that node by name
    and by nothing else."""
    nodes = identity.extra.get(NODE_NAME) or []
    if len(nodes) != 1 or check_dns_subdomain(nodes[0]) or not is_service_account(identity.user):
        return False
    terms = (allocation.get("nodeSelector") or {}).get("nodeSelectorTerms") or []
    by_name = [{"key": "metadata.name", "operator": "In", "values": nodes}]
    return len(terms) == 1 and not terms[0].get("matchExpressions") and terms[0].get("matchFields") == by_name
