"""The harness fails a test whose controller has a planted fault, although the test asserts nothing about it."""

import pytest

from orchestrator.client.kinds import CONFIGMAPS, REPLICASETS, SECRETS
from orchestrator.client.requests import create
from orchestrator.controllers.accounts.root_ca import RootCaPublisher
from orchestrator.controllers.accounts.serviceaccount import ServiceAccountController
from orchestrator.controllers.framework.outcome import DONE
from orchestrator.controllers.workloads.replicaset import ReplicaSetController
from tests.controllers.harness import ControllerHarness, replicaset


async def test_a_permission_that_is_removed_from_a_role_fails_the_test():
    with pytest.raises(AssertionError, match='kube-system:replicaset-controller" cannot create resource "pods"'):  # noqa: PT012
        async with ControllerHarness.start() as harness:
            await harness.patch("clusterroles", "system:controller:replicaset-controller", {"rules": []})
            await harness.start_controller(ReplicaSetController)
            await harness.client.create(REPLICASETS, replicaset())
            await harness.settle()


async def test_a_read_beyond_the_role_fails_the_test():
    class SecretReader(ServiceAccountController):
        async def reconcile(self, key):
            await self.client.list(SECRETS, key)
            return DONE

    with pytest.raises(AssertionError, match='service-account-controller" cannot list resource "secrets"'):
        await run_controller(SecretReader)


@pytest.mark.parametrize(
    ("data", "message"), [({"data": {"a b": ""}}, "is invalid: data"), ({"date": {}}, 'unknown field "date"')]
)
async def test_an_invalid_object_fails_the_test(data, message):
    class CarelessWriter(RootCaPublisher):
        async def reconcile(self, key):
            await self.client.batch([create(CONFIGMAPS, {"metadata": {"name": "planted"}} | data, key)])
            return DONE

    with pytest.raises(AssertionError, match=f"root-ca-cert-publisher: create configmaps: .*{message}"):
        await run_controller(CarelessWriter, certificate="PEM")


async def run_controller(controller, **options):
    async with ControllerHarness.start() as harness:
        await harness.start_controller(controller, **options)
        await harness.settle()
