"""The classes that a daemon adds at its start."""

from orchestrator.api.ingress import CONTROLLER
from orchestrator.client.kinds import INGRESSCLASSES, INGRESSES, STORAGECLASSES
from orchestrator.daemon.manifests.classes import create_local_path_class, sync_ingress_classes
from tests.apiserver.harness import start_api_server
from tests.network.ingress.manifests import build_ingress


async def test_an_ingress_class_and_its_addresses_go_with_the_setting():
    async with start_api_server() as api:
        for _ in range(2):
            assert await sync_ingress_classes(api.client, ["nginx", "traefik"]) == []
        ingress = await api.client.create(INGRESSES, build_ingress("web", {}, class_name="nginx"))
        await api.client.update_status(INGRESSES, ingress | {"status": {"loadBalancer": {"ingress": [{"ip": "::1"}]}}})
        await sync_ingress_classes(api.client, ["traefik"])
        assert [entry["metadata"]["name"] for entry in (await api.client.list(INGRESSCLASSES)).objects()] == ["traefik"]
        assert (await api.client.get(INGRESSES, "web", "default"))["status"] == {"loadBalancer": {}}


async def test_the_users_ingress_classes_are_neither_changed_nor_deleted():
    async with start_api_server() as api:
        own = [
            await api.client.create(INGRESSCLASSES, {"metadata": {"name": name}, "spec": {"controller": controller}})
            for name, controller in (("nginx", "k8s.io/ingress-nginx"), ("traefik", CONTROLLER))
        ]
        assert await sync_ingress_classes(api.client, ["nginx", "traefik"]) == ["nginx"]
        assert await sync_ingress_classes(api.client, []) == []
        assert (await api.client.list(INGRESSCLASSES)).objects() == own


async def test_the_users_local_path_class_is_kept():
    async with start_api_server() as api:
        own = await api.client.create(STORAGECLASSES, {"metadata": {"name": "local-path"}, "provisioner": "a.test/b"})
        await create_local_path_class(api.client)
        assert (await api.client.list(STORAGECLASSES)).objects() == [own]


async def test_an_embedded_cluster_gets_no_further_classes(cluster):
    assert [entry["metadata"]["name"] for entry in (await cluster.client.list(STORAGECLASSES)).objects()] == [
        "standard"
    ]
