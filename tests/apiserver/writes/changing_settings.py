"""Random changes of everything outside a request that decides its result."""

from orchestrator.client.protocol import Options, PatchType
from tests.http.limits.clients import settle

RBAC = "rbac.authorization.k8s.io"
ALL_WRITES = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["CREATE", "UPDATE"]}
RULES = [{**ALL_WRITES, "resources": ["configmaps", "widgets", "deployments"]}]
SIZE_SCHEMAS = (
    {"type": "integer"},
    {"type": "integer", "maximum": 1},
    {"type": "integer", "default": 7},
    {"type": "integer", "x-kubernetes-validations": [{"rule": "self != oldSelf"}]},
    None,
)
TOGGLED = {
    "clusterrolebindings": {
        "subjects": [{"kind": "Group", "apiGroup": RBAC, "name": "system:authenticated"}],
        "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": "cluster-admin"},
    },
    "validatingadmissionpolicybindings": {"spec": {"policyName": "no-bob", "validationActions": ["Deny"]}},
    "validatingwebhookconfigurations": {
        "webhooks": [
            {
                "name": "absent.example.com",
                "rules": RULES,
                "clientConfig": {"service": {"namespace": "default", "name": "absent"}},
                "sideEffects": "None",
                "admissionReviewVersions": ["v1"],
            }
        ]
    },
}


def build_widget_definition(size_schema):
    properties = {"color": {"type": "string"}} | ({"size": size_schema} if size_schema else {})
    schema = {"type": "object", "properties": {"spec": {"type": "object", "properties": properties}}}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    names = {"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"}
    spec = {"group": "example.com", "scope": "Namespaced", "names": names, "versions": [version]}
    return {"metadata": {"name": "widgets.example.com"}, "spec": spec}


async def install_settings(api):
    definition = build_widget_definition(SIZE_SCHEMAS[0])
    assert (await api.create("customresourcedefinitions", definition)).code == 201
    status = {"conditions": [{"type": "Established", "status": "True"}], "acceptedNames": definition["spec"]["names"]}
    await api.patch("customresourcedefinitions", "widgets.example.com", {"status": status}, subresource="status")
    validations = [{"expression": "request.userInfo.username != 'bob'"}]
    spec = {"matchConstraints": {"resourceRules": RULES}, "validations": validations}
    assert (await api.create("validatingadmissionpolicies", {"metadata": {"name": "no-bob"}, "spec": spec})).code == 201
    await toggle_object(api, "clusterrolebindings")


async def toggle_object(api, resource):
    """Create the object of ``TOGGLED``, or delete it if it exists."""
    if (await api.create(resource, {"metadata": {"name": "toggled"}, **TOGGLED[resource]})).code != 201:
        assert (await api.delete(resource, "toggled")).code == 200
    await settle()


async def change_schema(api, random):
    versions = build_widget_definition(random.choice(SIZE_SCHEMAS))["spec"]["versions"]
    response = await api.patch("customresourcedefinitions", "widgets.example.com", {"spec": {"versions": versions}})
    assert response.code == 200
    await settle()


async def change_pod_security(api, random):
    labels = {"pod-security.kubernetes.io/warn": random.choice(["restricted", "privileged"])}
    assert (await api.patch("namespaces", "default", {"metadata": {"labels": labels}})).code == 200
    await settle()


def draw_object(random):
    """A resource, and an object from so small a set that equal writes are frequent."""
    number, metadata = random.choice([1, 1, 1, 2]), {"name": "a"}
    labels = {"app": "a"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": f"web:{number}"}]}}
    deployment = {"selector": {"matchLabels": labels}, "template": template, "strategy": {}}
    resource, version, kind, fields = random.choice(
        [
            ("configmaps", "v1", "ConfigMap", {"data": {"number": str(number)}}),
            ("services", "v1", "Service", {"spec": {"clusterIP": "None", "ports": [{"port": number}]}}),
            ("deployments", "apps/v1", "Deployment", {"spec": deployment}),
            ("widgets", "example.com/v1", "Widget", {"spec": {"size": number, "color": "red"}}),
            ("widgets", "example.com/v1", "Widget", {"spec": {"color": "red"}}),
        ]
    )
    return resource, {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def draw_patch(random):
    """The arguments of ``ApiServerHarness.patch``."""
    resource, body = draw_object(random)
    manager, force, dry_run = random.choice("aaab"), random.random() < 0.8, random.random() < 0.1
    patch_type = random.choice([PatchType.APPLY, PatchType.APPLY, PatchType.MERGE])
    options = Options(field_manager=manager, force=force and patch_type is PatchType.APPLY, dry_run=dry_run)
    return {"resource": resource, "name": "a", "body": body, "kind": patch_type, "options": options}
