"""The garbage collector, and the controllers that follow CustomResourceDefinitions."""

from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import build_cluster, wait_for_count
from bench.growth.objects import (
    Object,
    build_object,
)
from orchestrator.apimachinery import conditions

GROUP = "example.com"


def build_definition(kind: str, group: str = GROUP, version: str = "v1", scope: str = "Namespaced") -> Object:
    plural, schema = f"{kind.lower()}s", {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    versions = [{"name": version, "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}]
    spec = {"group": group, "scope": scope, "names": {"plural": plural, "kind": kind}, "versions": versions}
    return build_object("apiextensions.k8s.io/v1", "CustomResourceDefinition", f"{plural}.{group}", spec=spec)


def build_dependent(name: str, owner_uid: str, *finalizers: str) -> Object:
    reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner_uid, "blockOwnerDeletion": True}
    return build_object(
        "v1", "ConfigMap", name, metadata={"ownerReferences": [reference], "finalizers": list(finalizers)}
    )


def has_succeeded(migration: Object) -> bool:
    return conditions.is_true(migration["status"].get("conditions") or (), "Succeeded")


@register_axis("dependents", 100, covers=("garbage-collector",))
async def collect_dependents(size: int, measured: Measured) -> None:
    """Dependents are orphaned, deleted in the background, or end one by one in the foreground. Others have no owner."""
    async with build_cluster() as cluster:
        with measured():
            for policy in ("Orphan", "Background", "Foreground"):
                await cluster.apply(build_object("v1", "ConfigMap", "owner"))
                uid = (await cluster.get("configmap/owner"))["metadata"]["uid"]
                finalizers = [f"{GROUP}/cleanup"] if policy == "Foreground" else []
                await cluster.apply(
                    [build_dependent(f"{policy.lower()}-{number}", uid, *finalizers) for number in range(size)]
                )
                await cluster.delete("configmap/owner", propagation=policy)
                await cluster.advance(2)
            for number in range(size):
                await cluster.patch(f"configmap/foreground-{number}", {"metadata": {"finalizers": None}})
                await cluster.apply(build_dependent(f"restored-{number}", f"absent-{number}"))
            await wait_for_count(
                cluster,
                "configmaps",
                size,
                lambda item: item["metadata"]["namespace"] == "default" and "data" not in item,
            )


@register_axis(
    "definitions",
    50,
    covers=("customresourcedefinition", "apiservice-registration", "garbage-collector", "namespace"),
    traced=("embedding/kind_names.py",),
)
async def cycle_definitions(size: int, measured: Measured) -> None:
    """Definitions of one group get an object each. Then the objects' namespace and the definitions are deleted."""
    kinds = [f"Thing{number}" for number in range(size)]
    async with build_cluster() as cluster:
        await cluster.apply(build_object("v1", "Namespace", "team"))
        with measured():
            await cluster.apply([build_definition(kind) for kind in kinds])
            await cluster.apply([build_object(f"{GROUP}/v1", kind, "thing") for kind in kinds], namespace="team")
            await cluster.delete("namespace/team")
            await wait_for_count(cluster, "namespaces", 0, lambda item: item["metadata"]["name"] == "team")
            for kind in kinds:
                await cluster.delete("crd", f"{kind.lower()}s.{GROUP}")
            await wait_for_count(cluster, "apiservices", 0, lambda item: item["spec"].get("group") == GROUP)


@register_axis(
    "migrations-and-type-checks", 50, covers=("storage-version-migrator", "validatingadmissionpolicy-status")
)
async def migrate_and_check_definitions(size: int, measured: Measured) -> None:
    """Each definition gets a storage migration, and an admission policy whose types are checked."""
    async with build_cluster() as cluster:
        await cluster.apply([build_definition(f"Thing{number}") for number in range(size)])
        await cluster.advance(2)
        with measured():
            for plural in (f"thing{number}s" for number in range(size)):
                rule = {"apiGroups": [GROUP], "apiVersions": ["v1"], "resources": [plural], "operations": ["CREATE"]}
                policy = {"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": "true"}]}
                migration = {"resource": {"group": GROUP, "resource": plural}}
                await cluster.apply(
                    build_object("admissionregistration.k8s.io/v1", "ValidatingAdmissionPolicy", plural, spec=policy)
                )
                await cluster.apply(
                    build_object("storagemigration.k8s.io/v1", "StorageVersionMigration", plural, spec=migration)
                )
            await wait_for_count(cluster, "storageversionmigrations", size, has_succeeded)
            await wait_for_count(cluster, "validatingadmissionpolicies", size, lambda item: item["status"])
