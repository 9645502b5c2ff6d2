"""Authorization, admission and allocation. Each object is followed by requests that the object decides."""

from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import build_cluster, is_running, wait_for_count
from bench.growth.objects import Object, build_labels, build_object, build_pod, build_selector, build_service
from orchestrator.apiserver.authorization.rbac import FEW_BINDINGS
from orchestrator.client import requests
from orchestrator.client.kinds import CONFIGMAPS, PODS, SERVICES
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import Identity, Response
from podium import Cluster

RBAC, ADMISSION = "rbac.authorization.k8s.io/v1", "admissionregistration.k8s.io/v1"
ADMISSION_CODE = ("apiserver/admission", "apiserver/mirror.py")
RULE = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"], "operations": ["CREATE"]}


async def create_team_namespaces(cluster: Cluster, count: int) -> None:
    await cluster.apply([build_object("v1", "Namespace", f"team-{number}") for number in range(count)])
    await cluster.advance(1)


async def create_config_map(cluster: Cluster, number: int) -> Response:
    config_map = build_object("v1", "ConfigMap", "settings", metadata={"labels": build_labels(number)})
    return await cluster.client.transport.request(requests.create(CONFIGMAPS, config_map, f"team-{number}"))


def build_team_selectors(number: int) -> Object:
    """Half of the teams are selected by their namespace, and the others by the labels of their objects."""
    if number % 2:
        return {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": f"team-{number}"}}}
    return {"objectSelector": build_selector(number)}


def build_grant(scope: str, name: str) -> list[Object]:
    """A role for one ConfigMap, bound to the group ``developers``. ``scope`` is "Cluster" or ""."""
    rule = {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get"], "resourceNames": [name]}
    reference, subject = {"kind": f"{scope}Role", "name": name}, {"kind": "Group", "name": "developers"}
    return [
        build_object(RBAC, f"{scope}Role", name, rules=[rule]),
        build_object(RBAC, f"{scope}RoleBinding", name, roleRef=reference, subjects=[subject]),
    ]


@register_axis("role-bindings", 100, traced=("apiserver/authorization", "apiserver/mirror.py"))
async def create_role_bindings(size: int, measured: Measured) -> None:
    """RoleBindings and ClusterRoleBindings of one user, with allowed and denied requests."""
    async with build_cluster() as cluster:
        await create_team_namespaces(cluster, size)
        for number in range(FEW_BINDINGS):  # All sizes then run the same code.
            await cluster.apply(build_grant("Cluster", f"common-{number}"))
        api = cluster.client.transport.server
        assert api is not None
        user = MailboxTransport(api, Identity("jane", ("developers", "system:authenticated")))
        with measured():
            for number in range(size):
                namespace = f"team-{number}"
                await cluster.apply(build_grant("", "local") + build_grant("Cluster", namespace), namespace=namespace)
                for name, code in (("local", 404), (namespace, 404), ("other", 403)):
                    assert (await user.request(requests.get(CONFIGMAPS, name, namespace))).code == code


@register_axis("webhooks", 100, traced=ADMISSION_CODE)
async def create_webhooks(size: int, measured: Measured) -> None:
    """A mutating and a validating webhook for each team. Their Service is missing, so a call needs no socket."""
    async with build_cluster() as cluster:
        await create_team_namespaces(cluster, size)
        with measured():
            for number in range(size):
                name = f"team-{number}.example.com"
                webhook = build_team_selectors(number) | {
                    "name": name,
                    "rules": [RULE],
                    "clientConfig": {"service": {"namespace": "default", "name": "missing"}},
                    "sideEffects": "None",
                    "admissionReviewVersions": ["v1"],
                }
                for phase, policy in (("Mutating", "Ignore"), ("Validating", "Fail")):
                    webhooks = [webhook | {"failurePolicy": policy}]
                    await cluster.apply(
                        build_object(ADMISSION, f"{phase}WebhookConfiguration", name, webhooks=webhooks)
                    )
                response = await create_config_map(cluster, number)
                assert f'failed calling webhook "{name}"'.encode() in response.body, response


def build_policy(name: str) -> Object:
    spec = {"matchConstraints": {"resourceRules": [RULE]}, "validations": [{"expression": "has(object.data)"}]}
    return build_object(ADMISSION, "ValidatingAdmissionPolicy", name, spec=spec)


def build_policy_binding(policy: str, number: int) -> Object:
    spec = {"policyName": policy, "validationActions": ["Warn"], "matchResources": build_team_selectors(number)}
    return build_object(ADMISSION, "ValidatingAdmissionPolicyBinding", f"{policy}-{number}", spec=spec)


@register_axis("policy-bindings", 100, traced=ADMISSION_CODE)
async def create_policy_bindings(size: int, measured: Measured) -> None:
    """Teams that each bind a shared admission policy and a policy of their own."""
    async with build_cluster() as cluster:
        await create_team_namespaces(cluster, size)
        await cluster.apply(build_policy("shared"))
        with measured():
            for number in range(size):
                await cluster.apply(build_policy(f"team-{number}"))
                await cluster.apply([build_policy_binding(policy, number) for policy in ("shared", f"team-{number}")])
                assert len((await create_config_map(cluster, number)).warnings) == 2


@register_axis("namespace-limits", 100, traced=ADMISSION_CODE)
async def create_limited_pods(size: int, measured: Measured) -> None:
    """Namespaces in which a LimitRange gives a pod a limit, for which a quota refuses the pod."""
    limits = {"limits": [{"type": "Container", "default": {"cpu": "2"}}]}
    objects = [
        build_object("v1", "LimitRange", "defaults", spec=limits),
        build_object("v1", "ResourceQuota", "total", spec={"hard": {"limits.cpu": "1"}}),
    ]
    async with build_cluster() as cluster:
        await create_team_namespaces(cluster, size)
        for number in range(size):
            await cluster.apply(objects, namespace=f"team-{number}")
        await wait_for_count(cluster, "resourcequotas", size, lambda quota: quota["status"].get("used"))
        with measured():
            for number in range(size):
                request = requests.create(PODS, build_pod(number), f"team-{number}")
                assert b"exceeded quota" in (await cluster.client.transport.request(request)).body


@register_axis("node-ports", 250, traced=("apiserver/registry", "apiserver/mirror.py", "store/mvcc"))
async def allocate_node_ports(size: int, measured: Measured) -> None:
    """Services with an address and a node port. The large size takes nine tenths of the ports."""
    manifests = [build_service(number, type="NodePort", selector={}) for number in range(size)]
    async with build_cluster() as cluster:
        with measured():
            specs = [(await cluster.client.create(SERVICES, manifest, "default"))["spec"] for manifest in manifests]
    assert len({spec["clusterIP"] for spec in specs}) == len({spec["ports"][0]["nodePort"] for spec in specs}) == size


@register_axis(
    "evictions-under-budgets",
    50,
    nonlinear_reason="an eviction reads all budgets of its namespace from the store, so that it misses no new budget",
)
async def evict_pods(size: int, measured: Measured) -> None:
    """Evictions of pods that each have a disruption budget, in one namespace."""
    async with build_cluster(pods=size) as cluster:
        for number in range(size):
            spec = {"selector": build_selector(number), "minAvailable": 0}
            budget = build_object("policy/v1", "PodDisruptionBudget", f"app-{number}", spec=spec)
            await cluster.apply([build_pod(number), budget])
        await wait_for_count(cluster, "pods", size, is_running)
        with measured():
            for number in range(size):
                eviction = build_object("policy/v1", "Eviction", f"app-{number}")
                await cluster.client.request(
                    requests.create_sub(PODS, f"app-{number}", "default", "eviction", eviction)
                )
            await wait_for_count(cluster, "pods", 0)
