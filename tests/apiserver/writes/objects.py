"""Objects for the tests of writes, and the requests that write them."""

from orchestrator.client.protocol import Options, PatchType
from tests.apiserver.harness import body_of, pod

METADATA = {"name": "a", "labels": {"team": "a"}, "annotations": {"note": "b"}, "finalizers": ["example.com/wipe"]}
TEMPLATE = {"metadata": {"labels": {"app": "a"}}, "spec": pod()["spec"]}
WORKLOAD = {"selector": {"matchLabels": {"app": "a"}}, "template": TEMPLATE}
JOB = {"template": TEMPLATE | {"spec": pod(restartPolicy="Never")["spec"]}}
VOLUME = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/a"}}


async def create(api, resource, spec, **fields):
    response = await api.create(resource, {"metadata": METADATA, "spec": spec} | fields)
    assert response.code == 201, body_of(response)
    return body_of(response)


async def apply(api, resource, body, subresource="", force=False):
    options = Options(field_manager="applier", force=force)
    return await api.patch(resource, "a", body, PatchType.APPLY, subresource=subresource, options=options)


async def put_bare_status(api, resource, status):
    version = (await api.get(resource, "a"))["metadata"]["resourceVersion"]
    body = {"metadata": {"name": "a", "resourceVersion": version}, "status": status}
    return body_of(await api.update(resource, body, "status"))


def get_managed_fields(obj, subresource=None):
    return [entry["fieldsV1"] for entry in obj["metadata"]["managedFields"] if entry.get("subresource") == subresource]
