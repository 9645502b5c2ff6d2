"""The labels of a namespace decide which pods are refused, and for which users get a warning."""

from typing import Any

import pytest

from orchestrator.apiserver.admission.pod_security.policy import Level, PodSecuritySettings, SecurityPolicy, Standard
from orchestrator.apiserver.config import ServerConfig
from orchestrator.client.protocol import PatchType, Verb
from tests.apiserver.harness import ApiServerHarness, body_of, pod, request, start_api_server

PRIVILEGED = [{"name": "c", "image": "nginx", "securityContext": {"privileged": True}}]
DETAIL = 'privileged (container "c" must not set securityContext.privileged=true)'


async def set_security_labels(api: ApiServerHarness, namespace: str = "default", **labels: str) -> Any:
    texts = {f"pod-security.kubernetes.io/{key.replace('_', '-')}": value for key, value in labels.items()}
    return await api.patch("namespaces", namespace, {"metadata": {"labels": texts}})


async def test_a_namespace_refuses_pods_that_violate_what_it_enforces() -> None:
    async with start_api_server() as api:
        await set_security_labels(api, enforce="baseline")
        response = await api.create("pods", pod("strong", containers=PRIVILEGED))
        message = f'pods "strong" is forbidden: violates PodSecurity "baseline:latest": {DETAIL}'
        assert (response.code, body_of(response)["message"]) == (403, message)
        assert (await api.create("pods", pod("weak"))).code == 201


async def test_a_namespace_warns_of_pods_that_it_takes() -> None:
    async with start_api_server() as api:
        await set_security_labels(api, enforce="privileged", warn="baseline", warn_version="v1.30")
        response = await api.create("pods", pod("strong", containers=PRIVILEGED))
        assert (response.code, response.warnings) == (201, (f'would violate PodSecurity "baseline:v1.30": {DETAIL}',))


@pytest.mark.parametrize("template", [{"spec": {"containers": PRIVILEGED}, "metadata": {"labels": {"a": "b"}}}])
async def test_a_workload_is_taken_with_a_warning(template: dict[str, Any]) -> None:
    """An enforced standard also causes warnings for workloads, so that the author of a Deployment learns why it will
    have no pods."""
    async with start_api_server() as api:
        await set_security_labels(api, enforce="baseline")
        spec = {"selector": {"matchLabels": {"a": "b"}}, "template": template}
        response = await api.create("deployments", {"metadata": {"name": "d"}, "spec": spec})
        assert (response.code, response.warnings) == (201, (f'would violate PodSecurity "baseline:latest": {DETAIL}',))


async def test_an_update_is_checked_if_it_changes_an_image() -> None:
    async with start_api_server() as api:
        await api.create("pods", pod("strong", containers=PRIVILEGED))
        await set_security_labels(api, enforce="baseline")
        assert (await api.patch("pods", "strong", {"metadata": {"labels": {"a": "b"}}})).code == 200
        image = {"spec": {"containers": [{"name": "c", "image": "other"}]}}
        assert (await api.patch("pods", "strong", image, PatchType.STRATEGIC)).code == 403


async def test_an_ephemeral_container_is_checked() -> None:
    async with start_api_server() as api:
        await api.create("pods", pod("p"))
        await set_security_labels(api, enforce="baseline")
        patch = {
            "spec": {"ephemeralContainers": [{"name": "e", "image": "i", "securityContext": {"privileged": True}}]}
        }
        response = await api.patch("pods", "p", patch, PatchType.STRATEGIC, subresource="ephemeralcontainers")
        assert 'container "e" must not set securityContext.privileged=true' in body_of(response)["message"]


@pytest.mark.parametrize(
    ("labels", "why"),
    [
        ({"enforce": "strict"}, 'enforce]: Invalid value: "strict": must be one of privileged, baseline, restricted'),
        ({"warn_version": "1.30"}, 'warn-version]: Invalid value: "1.30": must be "latest" or "v1.x"'),
    ],
)
async def test_a_label_with_an_unknown_value_is_refused(labels: dict[str, str], why: str) -> None:
    async with start_api_server() as api:
        response = await set_security_labels(api, **labels)
        head = 'Namespace "default" is invalid: metadata.labels[pod-security.kubernetes.io/'
        assert (response.code, body_of(response)["message"]) == (422, head + why)


async def test_a_namespace_names_the_pods_that_its_new_label_would_refuse() -> None:
    async with start_api_server() as api:
        for name in ("a", "b"):
            await api.create("pods", pod(name, containers=PRIVILEGED))
        response = await set_security_labels(api, enforce="baseline")
        assert response.warnings == (
            'existing pods in namespace "default" violate the new PodSecurity enforce level "baseline:latest"',
            "a (and 1 other pod): privileged",
        )
        assert not (await set_security_labels(api, enforce="privileged")).warnings


async def test_exempt_users_classes_and_namespaces_are_not_checked() -> None:
    settings = PodSecuritySettings(
        SecurityPolicy(enforce=Standard(Level.BASELINE)),
        frozenset(("admin",)),
        frozenset(),
        frozenset(("kube-system",)),
    )
    async with start_api_server(ServerConfig(pod_security=settings, authorize=False)) as api:
        strong = pod("strong", containers=PRIVILEGED)
        assert (await api.create("pods", strong)).code == 201
        assert (await api.as_("jane").create("pods", pod("other", containers=PRIVILEGED))).code == 403
        response = await set_security_labels(api, "kube-system", enforce="restricted", audit="baseline")
        assert response.warnings == (
            'namespace "kube-system" is exempt from Pod Security, and the policy '
            "(enforce=restricted:latest, audit=baseline:latest) will be ignored",
        )


async def test_pods_that_are_made_of_one_template_all_get_the_warning() -> None:
    async with start_api_server() as api:
        await set_security_labels(api, warn="baseline")
        many = [request(Verb.CREATE, "pods", body=pod(containers=PRIVILEGED)) for _ in range(3)]
        assert [len(response.warnings) for response in await api.batch(*many)] == [1, 1, 1]


async def test_the_pod_of_an_exempt_user_is_no_template_for_other_users() -> None:
    settings = PodSecuritySettings(
        SecurityPolicy(enforce=Standard(Level.BASELINE)), frozenset(("admin",)), frozenset(), frozenset()
    )
    async with start_api_server(ServerConfig(pod_security=settings, authorize=False)) as api:
        assert (await api.create("pods", pod(containers=PRIVILEGED))).code == 201
        assert (await api.as_("jane").create("pods", pod(containers=PRIVILEGED))).code == 403
