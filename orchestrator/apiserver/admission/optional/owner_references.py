"""OwnerReferencesPermissionEnforcement: owner references give no power that the caller does not have already.

A changed reference can get an object deleted, and ``blockOwnerDeletion`` can delay the deletion of the owner.
"""

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.writes.write import Operation, Write

FINALIZE_ANYTHING = RequestAttributes("update", "*", "*", "*", "finalizers", name="*")


def changes_owners(write: Write) -> bool:
    """Whether a client changes owner references. Podium's own components, which are not remote, are trusted."""
    return write.call.identity.remote and _list_owners(write.new) != _list_owners(write.old)


def _list_owners(obj: Object | None) -> list[Object]:
    return ((obj or {}).get("metadata") or {}).get("ownerReferences") or []


class OwnerReferenceEnforcement:
    def __init__(self, kinds: ResourceCatalog, authorizer: Authorizer) -> None:
        self._kinds = kinds
        self._authorizer = authorizer

    def handles(self, operation: Operation, resource: Resource, subresource: str) -> bool:
        return operation in (Operation.CREATE, Operation.UPDATE) and subresource in ("", "status", "approval")

    async def check(self, write: Write) -> None:
        if not changes_owners(write):
            return
        call, resource = write.call, write.resource
        deletion = RequestAttributes(
            "delete", resource.group, resource.version, resource.plural, call.subresource, call.namespace, call.name
        )
        if write.old is not None and not await self._allows(write, deletion):
            raise write.forbidden("cannot set an ownerRef on a resource you can't delete: , <nil>")
        blocking = {owner.get("uid") for owner in _list_owners(write.old) if owner.get("blockOwnerDeletion")}
        for owner in _list_owners(write.new):
            if owner.get("blockOwnerDeletion") and owner.get("uid") not in blocking:
                await self._require_finalizer_permission(write, owner)

    async def _require_finalizer_permission(self, write: Write, owner: Object) -> None:
        if await self._allows(write, FINALIZE_ANYTHING):
            return
        group, _, version = owner["apiVersion"].rpartition("/")
        resource = self._kinds.kind(group, version, owner["kind"])
        if resource is None:
            mapping = f"RESTMapping for APIVersion {owner['apiVersion']} Kind {owner['kind']}"
            raise write.forbidden(f"cannot set blockOwnerDeletion in this case because cannot find {mapping}")
        namespace = write.call.namespace if resource.namespaced else ""
        request = RequestAttributes("update", group, version, resource.plural, "finalizers", namespace, owner["name"])
        if not await self._allows(write, request):
            raise write.forbidden(
                "cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't set finalizers on"
                ": , <nil>"
            )

    async def _allows(self, write: Write, request: RequestAttributes) -> bool:
        return await self._authorizer.prefetch_and_decide(write.call.identity, request) is not None
