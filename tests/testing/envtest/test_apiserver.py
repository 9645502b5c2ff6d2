"""The API server of envtest, within this process."""

import asyncio

import pytest

from orchestrator.client.kinds import NAMESPACES, PERSISTENTVOLUMECLAIMS
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.testing.envtest.apiserver import REMOVAL_SECONDS, EnvtestApiServer
from tests.apiserver.harness import ApiServerHarness, body_of, pod


async def test_operators_have_time_to_see_that_a_pod_is_deleted() -> None:
    async with EnvtestApiServer(None, MemoryLog()) as plane:
        api = ApiServerHarness(plane.system, plane.api)
        await api.create("serviceaccounts", {"metadata": {"name": "default"}})  # no controller creates it
        assert (await api.create("pods", pod("p"))).code == 201
        clock = asyncio.get_running_loop().time
        began = clock()
        removed = body_of(await api.delete("pods", "p"))
        assert clock() - began >= REMOVAL_SECONDS
        assert removed["metadata"]["deletionTimestamp"]
        assert (await api.get("pods", "p"))["code"] == 404


@pytest.mark.parametrize(("controllers", "code"), [("none", None), ("gc", 404), ("all", 404)])
async def test_the_controllers_decide_whether_dependents_and_namespaces_are_deleted(controllers, code):
    async with EnvtestApiServer(None, MemoryLog(), controllers=controllers) as plane:
        api = ApiServerHarness(plane.system, plane.api)
        owner = body_of(await api.create("configmaps", {"metadata": {"name": "owner"}}))["metadata"]
        reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner["uid"]}
        await api.create("configmaps", {"metadata": {"name": "dependent", "ownerReferences": [reference]}})
        await plane.client.create(NAMESPACES, {"metadata": {"name": "suite"}})
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        await plane.client.create(
            PERSISTENTVOLUMECLAIMS, {"metadata": {"name": "c", "namespace": "suite"}, "spec": claim}
        )
        await api.delete("configmaps", "owner")
        await api.delete("namespaces", "suite")
        await asyncio.sleep(60)
        assert (await api.get("configmaps", "dependent")).get("code") == code
        assert (await api.get("namespaces", "suite")).get("code") == code
        assert ((await api.get("serviceaccounts", "default")).get("code") != 404) is (controllers == "all")


async def test_a_quota_applies_once_its_status_is_written() -> None:
    async with EnvtestApiServer(None, MemoryLog()) as plane:
        api = ApiServerHarness(plane.system, plane.api)
        await api.create("resourcequotas", {"metadata": {"name": "q"}, "spec": {"hard": {"configmaps": "0"}}})
        creation = {"metadata": {"generateName": "settings-"}}
        codes = [(await api.create("configmaps", creation)).code]
        status = {"hard": {"configmaps": "1"}, "used": {"configmaps": "0"}}
        await api.patch("resourcequotas", "q", {"status": status}, subresource="status")
        codes += [(await api.create("configmaps", creation)).code for _ in range(2)]
        assert codes == [201, 201, 403]
