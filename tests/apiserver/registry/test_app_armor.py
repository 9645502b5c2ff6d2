"""The deprecated AppArmor annotation of a new pod."""

import pytest

from orchestrator.api.pod.deprecations import APP_ARMOR
from tests.apiserver.harness import body_of, start_api_server

DEFAULT = {"type": "RuntimeDefault"}


@pytest.mark.parametrize(
    ("annotation", "pod_profile", "expected", "warnings"),
    [
        ("localhost/strict", None, {"type": "Localhost", "localhostProfile": "strict"}, 1),
        ("unconfined", DEFAULT, {"type": "Unconfined"}, 1),
        ("runtime/default", DEFAULT, None, 0),
        ("", None, None, 1),
    ],
)
async def test_the_annotation_sets_the_profile_of_its_container(annotation, pod_profile, expected, warnings):
    containers = [{"name": name, "image": "app:1"} for name in ("app", "other")]
    spec = {"containers": containers, "securityContext": {"appArmorProfile": pod_profile}}
    metadata = {"name": "web", "annotations": {f"{APP_ARMOR}app": annotation}}
    async with start_api_server() as api:
        response = await api.create("pods", {"metadata": metadata, "spec": spec})
    contexts = [container.get("securityContext", {}) for container in body_of(response)["spec"]["containers"]]
    assert [context.get("appArmorProfile") for context in contexts] == [expected, None]
    assert len(response.warnings) == warnings
