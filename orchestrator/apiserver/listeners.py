"""Passes changes of mirrored objects to RBAC, to the allocator of Service addresses, and to the catalog of custom
kinds."""

from collections.abc import Callable
from typing import Any

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.compiled import pack_definition
from orchestrator.apiserver.authorization.rbac import RBAC_GROUP, RbacAuthorizer
from orchestrator.apiserver.keys import split_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.registry.allocator import ServiceAllocator

RBAC_KINDS = {
    "roles": "Role",
    "clusterroles": "ClusterRole",
    "rolebindings": "RoleBinding",
    "clusterrolebindings": "ClusterRoleBinding",
}


def connect_mirror_listeners(
    mirror: ObjectMirror, rbac: RbacAuthorizer, allocator: ServiceAllocator, catalog: ResourceCatalog
) -> None:
    mirror.add_listener("", "services", allocator.on_service_changed)
    mirror.add_listener("networking.k8s.io", "servicecidrs", allocator.on_service_cidr_changed)
    mirror.set_transform("apiextensions.k8s.io", "customresourcedefinitions", pack_definition)
    mirror.add_listener("apiextensions.k8s.io", "customresourcedefinitions", _make_catalog_listener(catalog))
    for plural in RBAC_KINDS:
        mirror.add_listener(RBAC_GROUP, plural, _make_rbac_listener(rbac, RBAC_KINDS[plural]))


def _make_catalog_listener(catalog: ResourceCatalog) -> Callable[[str, Any, Any], None]:
    def listener(key: str, before: Any, after: Any) -> None:
        if after is not None:
            catalog.put(after)
        else:
            catalog.drop(split_key(key)[3])

    return listener


def _make_rbac_listener(rbac: RbacAuthorizer, kind: str) -> Callable[[str, Any, Any], None]:
    def listener(key: str, before: Any, after: Any) -> None:
        if after is not None:
            rbac.put(kind, after)
        else:
            _, _, namespace, name = split_key(key)
            rbac.drop(kind, namespace, name)

    return listener
