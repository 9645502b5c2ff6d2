"""A custom kind, and controllers of it that consist of one function."""

from podium import Controller

OPEN_SCHEMA = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
WRITES = "create,update,patch,delete"


def build_definition(plural="tenants", kind="Tenant", group="example.com", schema=OPEN_SCHEMA, **version):
    version |= {"name": "v1", "served": True, "storage": True, "subresources": {"status": {}}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {
            "group": group,
            "scope": "Namespaced",
            "names": {"plural": plural, "kind": kind},
            "versions": [version | {"schema": {"openAPIV3Schema": schema}}],
        },
    }


def build_tenant(name="a", **spec):
    return {"apiVersion": "example.com/v1", "kind": "Tenant", "metadata": {"name": name}, "spec": {"size": 1} | spec}


def build_config_map(name="a", **data):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data}


def define_controller(plan, name="Tenants", **attributes):
    """``plan`` gets the object and the observed objects."""
    attributes = {"owns": ("configmaps",), "plan": lambda self, obj, observed, now: plan(obj, observed)} | attributes
    return type(name, (Controller,), attributes, kind="tenants.example.com/v1")


async def install_tenants(cluster, **options):
    await cluster.apply(build_definition(**options))
    await cluster.wait("crd/tenants.example.com", "Established")


def list_writes(cluster, path="*"):
    return cluster.list_requests(verb=WRITES, path=path)


async def list_event_messages(cluster, reason):
    return [event.message for event in await cluster.list("events") if event.reason == reason]
