"""A request that relies on a part of a feature gate that Podium lacks gets a Warning header."""

import pytest

from tests.apiserver.sessions import open_session

pytestmark = pytest.mark.real_loop

NAMESPACE = "namespaces/default"
MERGE = {"Content-Type": "application/merge-patch+json"}
POD_SPEC = {"containers": [{"name": "a", "image": "a"}], "hostUsers": False}
NO_USER_NAMESPACES = (
    "hostUsers: in Podium, nodes create no user namespaces, so the pod will not start"
    " (feature gate UserNamespacesSupport)"
)


async def fetch_warnings(session, method, path, **options):
    async with session.request(method, path, **options) as response:
        return [text.removeprefix('299 - "').removesuffix('"') for text in response.headers.getall("Warning", ())]


async def test_every_new_pod_gets_the_warning():
    async with open_session("docker") as session:
        for name in "abcd":  # The later pods reuse the result of the first ones.
            pod = {"metadata": {"name": name}, "spec": POD_SPEC}
            warnings = await fetch_warnings(session, "POST", f"/api/v1/{NAMESPACE}/pods", json=pod)
            assert warnings == [f"spec.{NO_USER_NAMESPACES}"]


@pytest.mark.parametrize(("runtime", "expected"), [("process", [f"template.spec.{NO_USER_NAMESPACES}"]), ("", [])])
async def test_a_template_gets_the_warning_unless_only_its_metadata_changes(runtime, expected):
    path = f"/api/v1/{NAMESPACE}/podtemplates"
    async with open_session(runtime) as session:
        template = {"metadata": {"name": "a"}, "template": {"spec": POD_SPEC}}
        assert await fetch_warnings(session, "POST", path, json=template) == expected
        for change, warnings in (
            ({"metadata": {"labels": {"a": "b"}}}, []),
            ({"template": {"spec": {"hostname": "a"}}}, expected),
        ):
            assert await fetch_warnings(session, "PATCH", f"{path}/a", json=change, headers=MERGE) == warnings


async def test_only_a_resize_is_warned_of_preemption():
    async with open_session("simulated", "InPlacePodVerticalScalingSchedulerPreemption") as session:
        containers = [[{"name": "a", "image": "a", "resources": {"requests": {"cpu": cpu}}}] for cpu in "12"]
        pod = {"metadata": {"name": "a"}, "spec": {"containers": containers[0]}}
        assert await fetch_warnings(session, "POST", f"/api/v1/{NAMESPACE}/pods", json=pod) == []
        change, path = {"spec": {"containers": containers[1]}}, f"/api/v1/{NAMESPACE}/pods/a/resize"
        [warning] = await fetch_warnings(session, "PATCH", path, json=change, headers=MERGE)
        assert "the scheduler does not preempt other pods" in warning
