"""A ``Controller`` takes plurals and scopes from discovery."""

import pytest

from orchestrator.apimachinery import errors
from orchestrator.apiserver import server
from orchestrator.apiserver.call import error_response
from podium import Apply, Cluster, Controller
from tests.embedding.manifests import define_kind_with_object


def build_maker(api_version, kind_name, owned_kinds=()):
    class Maker(Controller, kind="serviceaccounts"):
        owns = owned_kinds

        def plan(self, obj, observed, now):
            if obj.key == "default/default":
                yield Apply({"apiVersion": api_version, "kind": kind_name, "metadata": {"name": "made"}}, owned=False)

    return Maker


@pytest.mark.parametrize("scope", ["Namespaced", "Cluster"])
@pytest.mark.parametrize("owns", [(), ("people.example.com/v1",)])
async def test_apply_finds_a_kind_that_is_defined_later(scope, owns):
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.run(build_maker("example.com/v1", "Human", owns))
        await cluster.advance(1)
        await cluster.apply(define_kind_with_object("Human", "people").replace("Namespaced", scope))
        await cluster.wait("human/made", "exists")


async def test_apply_finds_the_scope_of_a_built_in_kind():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.run(build_maker("rbac.authorization.k8s.io/v1", "ClusterRole"))
        await cluster.wait("clusterrole/made", "exists")


@pytest.mark.parametrize(("kind", "plural", "is_watched"), [("Widget", "widgets", False), ("Index", "indices", True)])
async def test_apply_works_without_the_permission_for_discovery(kind, plural, is_watched, monkeypatch):
    monkeypatch.setattr(server, "serve_discovery", lambda *_: error_response(errors.status(403, "Forbidden", "no")))
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.apply(define_kind_with_object(kind, plural))
        await cluster.run(build_maker("example.com/v1", kind, [f"{plural}.example.com/v1"] * is_watched))
        await cluster.wait(f"{plural}/made", "exists")


async def test_a_custom_owner_without_a_namespace_restores_its_object():
    class Tenants(Controller, kind="tenants.example.com/v1"):
        owns = ("configmaps",)

        def plan(self, obj, observed, now):
            yield Apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "made", "namespace": "default"}})

    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.apply(define_kind_with_object("Tenant", "tenants").replace("Namespaced", "Cluster"))
        await cluster.run(Tenants)
        await cluster.settle()
        await cluster.delete("configmap/made")
        await cluster.wait("configmap/made", "exists")
