"""Namespaces: the objects that each one has, and their deletion."""

import pytest

from orchestrator.client.kinds import CONFIGMAPS, EVENTS, NAMESPACES, PODS, SECRETS, SERVICEACCOUNTS
from orchestrator.controllers.accounts.namespace import NamespaceController, RemainingContent, build_terminating_status
from orchestrator.controllers.accounts.root_ca import RootCaPublisher
from orchestrator.controllers.accounts.serviceaccount import ServiceAccountController
from tests.controllers.harness import ControllerHarness, bare_pod
from tests.controllers.views import view


def namespace(name: str, **metadata: object) -> dict[str, object]:
    return {
        "apiVersion": "v1",
        "kind": "Namespace",
        "metadata": {"name": name, **metadata},
        "spec": {"finalizers": ["kubernetes"]},
        "status": {"phase": "Active"},
    }


async def test_every_namespace_has_a_default_account_which_is_recreated() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(ServiceAccountController)
        await harness.client.create(NAMESPACES, namespace("team"))
        await harness.settle()
        assert [account["metadata"]["name"] for account in await harness.objects(SERVICEACCOUNTS, "team")] == [
            "default"
        ]
        await harness.client.delete(SERVICEACCOUNTS, "default", "team")
        await harness.settle()
        assert len(await harness.objects(SERVICEACCOUNTS, "team")) == 1


async def test_the_root_certificate_is_published_and_corrected() -> None:
    class FixedRootCertificates(RootCaPublisher):
        def __init__(self, *args: object, **options: object) -> None:
            super().__init__(*args, certificate="PEM", **options)

    async with ControllerHarness.start() as harness:
        await harness.start_controller(FixedRootCertificates)
        await harness.client.create(NAMESPACES, namespace("team"))
        await harness.settle()
        change = {"data": {"ca.crt": "wrong", "more": "x"}}
        await harness.client.patch(CONFIGMAPS, "kube-root-ca.crt", "team", change)
        await harness.settle()
        assert (await harness.client.get(CONFIGMAPS, "kube-root-ca.crt", "team"))["data"] == {"ca.crt": "PEM"}


async def test_with_kubernetes_delay_a_client_can_delete_the_objects_that_follow_their_namespace():
    async with ControllerHarness.start() as harness:
        await harness.start_controller(NamespaceController, delays_deletion=True)
        await harness.client.create(NAMESPACES, namespace("team"))
        await harness.client.create(SECRETS, {"metadata": {"name": "key"}}, "team")
        await harness.client.delete(NAMESPACES, "team")
        await harness.system.clock.sleep(3)
        await harness.client.delete(SECRETS, "key", "team")
        await harness.system.clock.sleep(3)
        assert "team" not in [entry["metadata"]["name"] for entry in await harness.objects(NAMESPACES)]


@pytest.mark.slow
async def test_a_deleted_namespace_is_emptied_pods_first() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(NamespaceController)
        await harness.client.create(NAMESPACES, namespace("team"))
        pod = {**bare_pod("held", {}), "metadata": {"name": "held", "finalizers": ["example.com/hold"]}}
        await harness.client.create(PODS, pod, "team")
        await harness.client.create(
            SECRETS, {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "kept"}}, "team"
        )
        await harness.client.delete(NAMESPACES, "team")
        await harness.settle()
        assert len(await harness.objects(SECRETS, "team")) == 1
        conditions = (await harness.client.get(NAMESPACES, "team"))["status"]["conditions"]
        remaining = next(condition for condition in conditions if condition["type"] == "NamespaceFinalizersRemaining")
        assert remaining["status"] == "True"
        assert "example.com/hold in 1 resource instances" in remaining["message"]
        await harness.client.patch(PODS, "held", "team", {"metadata": {"finalizers": None}})
        await harness.settle(10.0)
        assert await harness.objects(SECRETS, "team") == []
        assert (await harness.get("namespaces", "team"))["reason"] == "NotFound"


async def test_the_events_of_a_deleted_namespace_are_deleted() -> None:
    """Otherwise a new namespace of the same name begins with them."""
    async with ControllerHarness.start() as harness:
        await harness.start_controller(NamespaceController)
        await harness.client.create(NAMESPACES, namespace("team"))
        regarding = {"kind": "Pod", "name": "web", "namespace": "team"}
        event = {"metadata": {"name": "web.1"}, "involvedObject": regarding, "reason": "Started", "type": "Normal"}
        await harness.client.create(EVENTS, {"apiVersion": "v1", "kind": "Event", **event}, "team")
        await harness.client.delete(NAMESPACES, "team")
        await harness.settle()
        assert await harness.objects(EVENTS, "team") == []


def test_the_conditions_report_remaining_content() -> None:
    status = build_terminating_status(view(namespace("team")), RemainingContent({"pods": 2}, {}, []), 0.0)
    by_type = {condition["type"]: condition for condition in status["conditions"]}
    assert by_type["NamespaceContentRemaining"]["reason"] == "SomeResourcesRemain"
    assert "pods. has 2 resource instances" in by_type["NamespaceContentRemaining"]["message"]
    assert by_type["NamespaceDeletionContentFailure"]["status"] == "False"
    assert status["phase"] == "Terminating"
