"""Random writes of every verb, as clients, controllers, the scheduler and kubelets make them."""

import random
from collections.abc import Callable
from typing import Any

from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.protocol import Options, PatchType, Request, Verb
from tests.apiserver.harness import ApiServerHarness, body_of, config_map, pod, request

SECOND = "2026-01-01T00:00:00Z"
IMAGES = ("nginx", "redis")


def running_pod_status(uid: str, address: str, **fields: Any) -> dict[str, Any]:
    """The status that a kubelet reports of a running pod."""
    container = {
        "name": "c",
        "image": "i",
        "imageID": "i",
        "ready": True,
        "restartCount": 0,
        "containerID": f"sim://{uid}.c.0",
        "state": {"running": {"startedAt": SECOND}},
        "lastState": {},
    }
    return {
        "phase": "Running",
        "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": SECOND}],
        "hostIP": "10.0.0.1",
        "hostIPs": [{"ip": "10.0.0.1"}],
        "podIP": address,
        "podIPs": [{"ip": address}],
        "containerStatuses": [container],
        **fields,
    }


def succeeded_pod_status(uid: str, address: str) -> dict[str, Any]:
    """The status that a kubelet reports of such a pod after its container has ended."""
    new = running_pod_status(uid, address, phase="Succeeded")
    [container] = new["containerStatuses"]
    end = {"exitCode": 0, "reason": "Completed", "finishedAt": SECOND, "containerID": container["containerID"]}
    container.update(ready=False, state={"terminated": end})
    return new


def scheduled_event(name: str, about: str, **fields: Any) -> dict[str, Any]:
    reference = {"apiVersion": "v1", "kind": "Pod", "namespace": "default", "name": about, "uid": f"uid-{about}"}
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": name, "namespace": "default"},
        "involvedObject": reference | {"resourceVersion": str(len(name) + 100)},
        "reason": "Scheduled",
        "message": f"assigned default/{about}",
        "type": "Normal",
        "source": {"component": "default-scheduler"},
        "firstTimestamp": SECOND,
        "lastTimestamp": SECOND,
        "count": 1,
        "reportingComponent": "default-scheduler",
        "reportingInstance": "",
        **fields,
    }


class RandomWriter:
    """Sends ``harness`` batches of random requests about the existing objects."""

    def __init__(self, harness: ApiServerHarness, seed: int) -> None:
        self.harness = harness
        self.random = random.Random(seed)
        self.number = 0
        self.codes: dict[int, int] = {}
        self._generators: tuple[Callable[[], list[Request]], ...] = (
            *[self._generate_pod_creates] * 3,
            *[self._generate_bindings] * 3,
            *[self._generate_status_writes] * 4,
            *[self._generate_event_creates] * 2,
            self._generate_config_map_writes,
            self._generate_pod_deletes,
            self._generate_other_writes,
        )
        self.pods: list[dict[str, Any]] = []

    async def write(self, count: int) -> None:
        """At least ``count`` writes."""
        while count > 0:
            await self._refresh_pods()
            requests = self.random.choice(self._generators)()
            count -= len(requests)
            if not requests:
                continue
            for response in await self.harness.batch(*requests):
                self.codes[response.code] = self.codes.get(response.code, 0) + 1
            if self.random.random() < 0.3:
                await self.harness.system.clock.sleep(self.random.choice((0.1, 1.0)))

    async def _refresh_pods(self) -> None:
        self.pods = [item.decode() for item in (await self.harness.list("pods")).items or ()]
        self.random.shuffle(self.pods)

    def _next_name(self, base: str) -> str:
        self.number += 1
        return f"{base}-{self.number}"

    def _draw_count(self) -> int:
        return self.random.randint(1, 8)

    def _generate_pod_creates(self) -> list[Request]:
        body = pod(containers=[{"name": "c", "image": self.random.choice(IMAGES)}])
        if self.random.random() < 0.2:
            body["metadata"] = {"name": self._next_name("own"), "labels": {"a": "b"}}
            return [request(Verb.CREATE, "pods", body=body)]
        return [request(Verb.CREATE, "pods", body=body) for _ in range(self._draw_count())]

    def _generate_bindings(self) -> list[Request]:
        node = self.random.choice(("node-1", "node-2"))
        requests = []
        for stored_pod in self.pods[: self._draw_count()]:
            metadata = {"name": stored_pod["metadata"]["name"]}
            if self.random.random() < 0.8:
                metadata["uid"] = stored_pod["metadata"]["uid"] if self.random.random() < 0.9 else "another"
            body = {"metadata": metadata, "target": {"kind": "Node", "name": node}}
            requests.append(request(Verb.CREATE, "pods", metadata["name"], body=body, subresource="binding"))
        return requests

    def _generate_status_writes(self) -> list[Request]:
        fields = self.random.choice(({}, {"phase": "Failed"}, {"unknown": 1}, {"podIP": 7}, {"message": "x"}))
        fields = fields if self.random.random() < 0.4 else {}
        return [self._build_status_write(stored_pod, fields) for stored_pod in self.pods[: self._draw_count()]]

    def _build_status_write(self, stored_pod: dict[str, Any], fields: dict[str, Any]) -> Request:
        metadata = stored_pod["metadata"]
        address = f"10.{self.random.randrange(256)}.0.{self.random.randrange(256)}"
        current_address = (stored_pod.get("status") or {}).get("podIP")
        if current_address and self.random.random() < 0.6:
            new = succeeded_pod_status(metadata["uid"], current_address)
        else:
            new = running_pod_status(metadata["uid"], address, **fields)
        if self.random.random() < 0.2:
            return request(
                Verb.UPDATE, "pods", metadata["name"], body=stored_pod | {"status": new}, subresource="status"
            )
        preconditions: dict[str, Any] = {"uid": metadata["uid"], "resourceVersion": metadata["resourceVersion"]}
        if self.random.random() < 0.2:
            preconditions = {"resourceVersion": "1"} if self.random.random() < 0.5 else {}
        body = {"metadata": preconditions, "status": new}
        merge = PatchType.MERGE
        return request(Verb.PATCH, "pods", metadata["name"], body=body, subresource="status", patch_type=merge)

    def _generate_event_creates(self) -> list[Request]:
        fields = self.random.choice(({}, {}, {"reason": "Other"}, {"count": "1"}, {"action": "Binding"}))
        names = [self._next_name("Event" if self.random.random() < 0.1 else "event") for _ in range(self._draw_count())]
        events = [scheduled_event(name, name, **fields) for name in names]
        if self.random.random() < 0.5:
            events = list(map(self._report_from_node, events))
        return [request(Verb.CREATE, "events", body=event) for event in events]

    def _report_from_node(self, event: dict[str, Any]) -> dict[str, Any]:
        host = self.random.choice(("node-1", "node-2", "node-3", ""))
        reference = event["involvedObject"] | {"fieldPath": self.random.choice(("spec.a", "spec.b", "spec.c", ""))}
        source = {"component": "kubelet", "host": host}
        return event | {"involvedObject": reference, "source": source, "reportingInstance": host}

    def _generate_config_map_writes(self) -> list[Request]:
        name = f"map-{self.random.randrange(5)}"
        value = str(self.random.randrange(3))
        return [
            request(Verb.CREATE, "configmaps", body=config_map(name, a=value)),
            request(Verb.UPDATE, "configmaps", name, body=config_map(name, b=value)),
            request(Verb.PATCH, "configmaps", name, body={"data": {"c": value}}, patch_type=PatchType.MERGE),
            request(Verb.PATCH, "configmaps", name, body={"data": {"d": value}}, patch_type=PatchType.STRATEGIC),
        ]

    def _generate_pod_deletes(self) -> list[Request]:
        grace = self.random.choice((None, 0))
        names = [stored_pod["metadata"]["name"] for stored_pod in self.pods[: self._draw_count()]]
        return [request(Verb.DELETE, "pods", name, options=Options(grace_period_seconds=grace)) for name in names]

    def _generate_other_writes(self) -> list[Request]:
        dry = Options(dry_run=True)
        lease = {"metadata": {"name": "lease"}, "spec": {"holderIdentity": "a"}}
        renewed = {"spec": {"renewTime": "2026-01-01T00:00:00.000001Z"}}
        now = f"{rfc3339(self.harness.system.clock.time())[:-1]}.{self.random.randrange(10**6):06}Z"
        holders = [f"node-{self.random.randrange(9)}" for _ in range(self._draw_count())]
        return [
            request(Verb.CREATE, "pods", body=pod(), options=dry),
            request(Verb.CREATE, "leases", body=lease),
            request(Verb.PATCH, "leases", "lease", body=renewed, patch_type=PatchType.MERGE),
            *[
                request(Verb.CREATE, "leases", body={"metadata": {"name": name}, "spec": {"holderIdentity": name}})
                for name in holders
            ],
            *[
                request(Verb.PATCH, "leases", name, body={"spec": {"renewTime": now}}, patch_type=PatchType.MERGE)
                for name in holders
            ],
            request(Verb.DELETECOLLECTION, "events", options=Options(field_selector="reason=Other")),
        ]


async def list_pods(harness: ApiServerHarness) -> list[Any]:
    """Every pod as a client sees it."""
    return [body_of(item) for item in (await harness.list("pods")).items or ()]
