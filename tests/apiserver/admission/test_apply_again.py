"""A manifest that did not change can be applied again, although the server has added fields to the object."""

from typing import Any

import pytest

from orchestrator.client.protocol import Options, PatchType
from tests.apiserver.harness import ApiServerHarness, body_of, start_api_server

LOST = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
"""The taints that DefaultTolerationSeconds adds tolerations for."""
CONTAINER = {"name": "c", "image": "nginx"}
SPECS: dict[str, dict[str, Any]] = {
    "toleration": {"tolerations": [{"key": "busy", "operator": "Exists"}]},
    "toleration of one lost node": {"tolerations": [{"key": LOST[1], "operator": "Exists", "effect": "NoExecute"}]},
    "no tolerations": {"tolerations": []},
    "priority class": {"priorityClassName": "high"},
    "account": {"serviceAccountName": "default", "imagePullSecrets": [{"name": "mine"}]},
    "limits": {"containers": [{**CONTAINER, "resources": {"limits": {"cpu": "1000m", "memory": "0.5Gi"}}}]},
    "ports of the host": {"hostNetwork": True, "containers": [{**CONTAINER, "ports": [{"containerPort": 80}]}]},
    "mounts": {
        "volumes": [{"name": "v"}, {"name": "t", "projected": {"sources": [{"serviceAccountToken": {"path": "t"}}]}}],
        "containers": [{**CONTAINER, "volumeMounts": [{"name": "v", "mountPath": "/v"}]}],
    },
    "constraint": {
        "topologySpreadConstraints": [
            {
                "maxSkew": 1,
                "topologyKey": "zone",
                "whenUnsatisfiable": "DoNotSchedule",
                "labelSelector": {"matchLabels": {"a": "b"}},
            }
        ]
    },
    "gate": {"schedulingGates": [{"name": "example.com/wait"}], "nodeSelector": {"a": "b"}},
    "probe": {"containers": [{**CONTAINER, "readinessProbe": {"httpGet": {"port": 80}}}]},
}


def manifest(spec: dict[str, Any]) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "p", "labels": {"a": "b"}},
        "spec": {"containers": [CONTAINER], **spec},
    }


async def create_priority_class_and_limit_range(api: ApiServerHarness) -> None:
    await api.create("priorityclasses", {"metadata": {"name": "high"}, "value": 7, "preemptionPolicy": "Never"})
    limits = {"type": "Container", "default": {"memory": "1Gi"}, "defaultRequest": {"cpu": "10m"}}
    await api.create("limitranges", {"metadata": {"name": "l"}, "spec": {"limits": [limits]}})


@pytest.mark.parametrize("spec", SPECS.values(), ids=SPECS)
async def test_server_side_apply_of_the_same_pod_changes_nothing(spec: dict[str, Any]) -> None:
    async with start_api_server() as api:
        await create_priority_class_and_limit_range(api)
        options = Options(field_manager="me")
        first = await api.patch("pods", "p", manifest(spec), PatchType.APPLY, options=options)
        again = await api.patch("pods", "p", manifest(spec), PatchType.APPLY, options=options)
        assert (first.code, again.code) == (201, 200), body_of(again)
        assert body_of(again) == body_of(first)


@pytest.mark.parametrize("spec", SPECS.values(), ids=SPECS)
async def test_the_patch_of_a_client_that_applies_the_same_pod_changes_nothing(spec: dict[str, Any]) -> None:
    """kubectl sends the fields of the manifest that differ from the stored object; here it is all of them."""
    async with start_api_server() as api:
        await create_priority_class_and_limit_range(api)
        first = await api.create("pods", manifest(spec))
        again = await api.patch("pods", "p", {"spec": manifest(spec)["spec"]}, PatchType.STRATEGIC)
        assert (first.code, again.code) == (201, 200), body_of(again)
        assert body_of(again)["spec"] == body_of(first)["spec"]


async def test_an_update_keeps_the_priority_that_its_class_gave() -> None:
    async with start_api_server() as api:
        await create_priority_class_and_limit_range(api)
        created = body_of(await api.create("pods", manifest({"priorityClassName": "high"})))
        for field in ("priority", "preemptionPolicy"):
            del created["spec"][field]
        spec = body_of(await api.update("pods", created))["spec"]
        assert (spec["priority"], spec["preemptionPolicy"]) == (7, "Never")


async def test_a_toleration_that_a_user_set_cannot_be_removed() -> None:
    async with start_api_server() as api:
        created = body_of(await api.create("pods", manifest({"tolerations": [{"key": "busy", "operator": "Exists"}]})))
        created["spec"]["tolerations"] = []
        status = body_of(await api.update("pods", created))
        assert "existing toleration can not be modified except its tolerationSeconds" in status["message"]
