"""The pods that the process runtime confines strictly."""

import pytest

from actors import LoopClock
from orchestrator.client.kinds import NAMESPACES
from orchestrator.kubelet.container_config.strictness import ENFORCE_LABEL, StrictnessPolicy
from orchestrator.kubelet.pods.pod import CONFIG_HASH
from orchestrator.kubelet.volumes.sources import VolumeSources
from tests.controllers.control_plane import start_control_plane
from tests.kubelet.pod_builders import container, manifest, view


@pytest.mark.parametrize(
    ("policy", "level", "required"),
    [
        (StrictnessPolicy(), None, False),
        (StrictnessPolicy(), "privileged", False),
        (StrictnessPolicy(), "baseline", True),
        (StrictnessPolicy(), "restricted", True),
        (StrictnessPolicy(everywhere=True), "privileged", False),
        (StrictnessPolicy(enforced_by_default=True), None, True),
        (StrictnessPolicy(enforced_by_default=True), "privileged", False),
        (StrictnessPolicy(exempt_namespaces=frozenset(["default"])), "restricted", False),
    ],
)
async def test_pod_security_requires_strictness(policy: StrictnessPolicy, level: str | None, required: bool) -> None:
    async with start_control_plane() as plane:
        await plane.client.patch(NAMESPACES, "default", "", {"metadata": {"labels": {ENFORCE_LABEL: level}}})
        pod = manifest(container())
        pod["metadata"]["annotations"] = {CONFIG_HASH: "a"}  # A pod cannot escape by pretending to be static.
        assert await policy.is_required_for(view(pod), VolumeSources(plane.client, LoopClock())) is required
