"""A CustomResourceDefinition with the name of a built-in resource gives no access to that resource's objects."""

import pytest

from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS
from orchestrator.client.protocol import Request, Target, Verb
from tests.apiserver.harness import install_crd, start_api_server

GROUP, PLURAL = "scheduling.k8s.io", "priorityclasses"
NAME = f"{PLURAL}.{GROUP}"


def build_definition(version, scope):
    entry = {"name": version, "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": NAME, "annotations": {"api-approved.kubernetes.io": "unapproved"}},
        "spec": {"group": GROUP, "scope": scope, "names": {"plural": PLURAL, "kind": "Copy"}, "versions": [entry]},
    }


async def test_an_established_definition_does_not_serve_the_resource_in_another_scope():
    async with start_api_server() as api:
        await install_crd(api, build_definition("v9", "Namespaced"))
        assert (await api.ask(Request(Verb.LIST, Target(GROUP, "v9", PLURAL, "default")))).code == 404


@pytest.mark.cluster(nodes=0)
async def test_the_conflict_is_reported_and_the_deletion_spares_the_built_in_objects(cluster):
    await cluster.apply("{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: mine}, value: 1}")
    await cluster.apply(build_definition("v1", "Cluster"))
    await cluster.wait(f"crd/{NAME}", lambda definition: "PluralConflict" in str(definition["status"]))
    established = {"status": {"conditions": [{"type": "Established", "status": "True"}]}}  # as by an earlier release
    await cluster.client.patch(CUSTOMRESOURCEDEFINITIONS, NAME, "", established, subresource="status")
    await cluster.delete(f"crd/{NAME}")
    await cluster.wait(f"crd/{NAME}", "deleted")
    assert await cluster.find("priorityclass", "mine") is not None
