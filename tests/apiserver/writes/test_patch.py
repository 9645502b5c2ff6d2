"""What a patch is answered with, besides the object."""

from __future__ import annotations

import pytest

from orchestrator.client.protocol import Options, PatchType
from tests.apiserver.desk import body_of, config_map, desk, pod


@pytest.mark.parametrize(("revision", "code"), [("abc", 400), ("999999", 409)])
async def test_an_apply_reports_conflicts_of_managers_before_a_bad_revision(revision: str, code: int) -> None:
    metadata = {"name": "a", "resourceVersion": revision}
    applied = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"color": "red"}}
    async with desk() as api:
        await api.create("configmaps", config_map("a", color="blue"))
        plain, forced = [
            await api.patch(
                "configmaps", "a", applied, PatchType.APPLY, options=Options(field_manager="me", force=force)
            )
            for force in (False, True)
        ]
        assert body_of(plain)["message"].startswith("Apply failed with 1 conflict")
        assert forced.code == code
        assert (await api.get("configmaps", "a"))["data"] == {"color": "blue"}


async def test_scaling_repeats_the_warnings_of_the_workload() -> None:
    labels = {"app": "web"}
    template = {"metadata": {"labels": labels}, "spec": pod(imagePullSecrets=[{"name": ""}])["spec"]}
    spec = {"selector": {"matchLabels": labels}, "template": template}
    async with desk() as api:
        created = await api.create("deployments", {"metadata": {"name": "web"}, "spec": spec})
        scaled, same = [
            await api.patch("deployments", "web", {"spec": {"replicas": 2}}, subresource="scale") for _ in range(2)
        ]
        assert len(created.warnings) == 1
        assert scaled.warnings == created.warnings
        assert not same.warnings
