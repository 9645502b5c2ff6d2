"""Measures how long after its response a write takes effect: ``python -m tests.differential.delays IMAGE``.

The cluster is that of ``KUBECONFIG``, and must be disposable. ``IMAGE`` must have busybox. The results for Kubernetes
are the source of ``orchestrator/embedding/injection/usual_delays.py``.
"""

import asyncio
import os
import random
import statistics
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path

from actors import Clock
from actors.clock import LoopClock
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client import kinds
from orchestrator.client.client import Client
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import Kind
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.client.protocol import Options

ROUNDS = 20
POLL_SECONDS = 0.002
ADMISSION = "admissionregistration.k8s.io"
POLICY_BINDINGS = Kind(ADMISSION, "v1", "validatingadmissionpolicybindings", "ValidatingAdmissionPolicyBinding", False)
WEBHOOKS = Kind(ADMISSION, "v1", "validatingwebhookconfigurations", "ValidatingWebhookConfiguration", False)
ROLE_BINDINGS = Kind("rbac.authorization.k8s.io", "v1", "rolebindings", "RoleBinding")
CONFIG_MAP_RULE = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}


class Probes:
    """Each ``measure_`` method returns seconds, which are 0 if the first request after the write saw the effect.

    The methods work in the namespace ``name``. Call them in the order of ``PROBES``.
    """

    def __init__(self, client: Client, clock: Clock, name: str, image: str) -> None:
        self.client, self.clock, self.name, self.image = client, clock, name, image
        self.selector = {"matchLabels": {"kubernetes.io/metadata.name": name}}

    async def create(self, kind: Kind, *, name: str = "", dry_run: bool = False, **fields) -> dict:
        obj = {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": {"name": name or self.name}, **fields}
        return await self.client.create(kind, obj, self.name * kind.namespaced, options=Options(dry_run=dry_run))

    async def time_until(self, has_effect: Callable[[], Awaitable[object]]) -> float:
        started_at = self.clock.monotonic()
        if await has_effect():
            return 0.0
        while self.clock.monotonic() < started_at + 60:
            await self.clock.sleep(POLL_SECONDS)
            asked_at = self.clock.monotonic()
            if await has_effect():
                return asked_at - started_at
        raise TimeoutError(f"no effect in {self.name}")

    async def time_until_code(self, code: int, send: Callable[[], Awaitable[object]]) -> float:
        async def has_code() -> bool:
            try:
                await send()
            except StatusError as error:
                return error.code == code
            return code == 200

        return await self.time_until(has_code)

    async def measure_service_account(self) -> float:
        await self.create(kinds.NAMESPACES)
        return await self.time_until_code(200, lambda: self.client.get(kinds.SERVICEACCOUNTS, "default", self.name))

    async def measure_definition(self) -> float:
        kind = Kind(f"{self.name}.example.com", "v1", "gadgets", "Gadget")
        version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
        names = {"plural": kind.resource, "kind": kind.kind}
        spec = {"group": kind.group, "scope": "Namespaced", "names": names, "versions": [version]}
        await self.create(kinds.CUSTOMRESOURCEDEFINITIONS, name=f"gadgets.{kind.group}", spec=spec)
        return await self.time_until_code(200, lambda: self.client.list(kind, self.name))

    async def measure_role_binding(self) -> float:
        role = {"apiGroup": ROLE_BINDINGS.group, "kind": "ClusterRole", "name": "view"}
        await self.create(ROLE_BINDINGS, roleRef=role, subjects=[{"kind": "User", "name": "jane"}])
        spec = {"user": "jane", "resourceAttributes": {"namespace": self.name, "verb": "list", "resource": "pods"}}
        review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": spec}

        async def is_allowed() -> bool:
            return (await self.client.create(kinds.SUBJECTACCESSREVIEWS, review))["status"]["allowed"]

        return await self.time_until(is_allowed)

    async def measure_quota(self) -> float:
        await self.create(kinds.RESOURCEQUOTAS, spec={"hard": {"secrets": "0"}})
        return await self.time_until_code(403, lambda: self.create(kinds.SECRETS, dry_run=True))

    async def measure_container_start(self) -> float:
        command = ["busybox", "sh", "-c", "trap exit TERM; busybox sleep 3600 & wait"]
        container = {"name": "main", "image": self.image, "imagePullPolicy": "IfNotPresent", "command": command}
        await self.create(kinds.PODS, spec={"containers": [container], "automountServiceAccountToken": False})

        async def is_running() -> bool:
            return (await self.client.get(kinds.PODS, self.name, self.name))["status"]["phase"] == "Running"

        return await self.time_until(is_running)

    async def measure_container_stop(self) -> float:
        await self.client.delete(kinds.PODS, self.name, self.name)
        return await self.time_until_code(404, lambda: self.client.get(kinds.PODS, self.name, self.name))

    async def measure_policy(self) -> float:
        constraints = {"resourceRules": [CONFIG_MAP_RULE | {"resources": ["serviceaccounts"]}]}
        spec = {"matchConstraints": constraints, "validations": [{"expression": "false"}]}
        await self.create(kinds.VALIDATINGADMISSIONPOLICIES, spec=spec)
        resources = {"namespaceSelector": self.selector}
        spec = {"policyName": self.name, "validationActions": ["Deny"], "matchResources": resources}
        await self.create(POLICY_BINDINGS, spec=spec)
        return await self.time_until_code(422, lambda: self.create(kinds.SERVICEACCOUNTS, dry_run=True))

    async def measure_webhook(self) -> float:
        webhook = {
            "name": "absent.example.com",
            "clientConfig": {"service": {"namespace": self.name, "name": "absent"}},
            "rules": [CONFIG_MAP_RULE],
            "namespaceSelector": self.selector,
            "sideEffects": "None",
            "admissionReviewVersions": ["v1"],
        }
        await self.create(WEBHOOKS, webhooks=[webhook])
        return await self.time_until_code(500, lambda: self.create(kinds.CONFIGMAPS, dry_run=True))

    async def measure_namespace_deletion(self) -> float:
        await self.client.delete(kinds.NAMESPACES, self.name)
        return await self.time_until_code(404, lambda: self.client.get(kinds.NAMESPACES, self.name))


PROBES = {name.removeprefix("measure_"): probe for name, probe in vars(Probes).items() if name.startswith("measure_")}


async def measure_delays(client: Client, clock: Clock, image: str, rounds: int) -> dict[str, list[float]]:
    delays = {name: [] for name in PROBES}
    pauses = random.Random(1)
    for number in range(rounds):
        probes = Probes(client, clock, f"delays-{number}", image)
        for name, probe in PROBES.items():
            await clock.sleep(pauses.random())  # Otherwise the probes would fall into step with periodic work.
            delays[name].append(await probe(probes))
    return delays


async def main(image: str) -> None:
    transport = HttpTransport(load_kubeconfig(Path(os.environ["KUBECONFIG"])))
    try:
        delays = await measure_delays(Client(transport), LoopClock(asyncio.get_running_loop()), image, ROUNDS)
    finally:
        await transport.close()
    print(f"{'effect':20} {'late':>8} {'least':>8} {'median':>8} {'most':>8}")
    for name, seconds in delays.items():
        figures = (f"{figure:8.3f}" for figure in (min(seconds), statistics.median(seconds), max(seconds)))
        print(f"{name:20} {sum(map(bool, seconds)):2} of {ROUNDS}", *figures)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
