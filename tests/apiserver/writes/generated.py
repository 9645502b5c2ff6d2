"""Random writes of every verb, as clients, controllers, the scheduler and kubelets make them."""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any

from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.protocol import Options, PatchType, Request, Verb
from tests.apiserver.harness import ApiServerHarness, body_of, config_map, pod, request

SECOND = "2026-01-01T00:00:00Z"
IMAGES = ("nginx", "redis")


def status(uid: str, address: str, **more: Any) -> dict[str, Any]:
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
        **more,
    }


def ended(uid: str, address: str) -> dict[str, Any]:
    """The status that a kubelet reports of such a pod after its container has ended."""
    new = status(uid, address, phase="Succeeded")
    [container] = new["containerStatuses"]
    end = {"exitCode": 0, "reason": "Completed", "finishedAt": SECOND, "containerID": container["containerID"]}
    container.update(ready=False, state={"terminated": end})
    return new


def event(name: str, about: str, **more: Any) -> dict[str, Any]:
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
        **more,
    }


class Writers:
    """Sends ``harness`` batches of random requests about the existing objects."""

    def __init__(self, harness: ApiServerHarness, seed: int) -> None:
        self.harness = harness
        self.random = random.Random(seed)
        self.number = 0
        self.codes: dict[int, int] = {}
        self._draws: tuple[Callable[[], list[Request]], ...] = (
            *[self._replicas] * 3,
            *[self._bindings] * 3,
            *[self._statuses] * 4,
            *[self._events] * 2,
            self._maps,
            self._deletes,
            self._others,
        )
        self.pods: list[dict[str, Any]] = []

    async def write(self, count: int) -> None:
        """At least ``count`` writes."""
        while count > 0:
            await self._look()
            requests = self.random.choice(self._draws)()
            count -= len(requests)
            if not requests:
                continue
            for response in await self.harness.batch(*requests):
                self.codes[response.code] = self.codes.get(response.code, 0) + 1
            if self.random.random() < 0.3:
                await self.harness.system.clock.sleep(self.random.choice((0.1, 1.0)))

    async def _look(self) -> None:
        self.pods = [item.decode() for item in (await self.harness.list("pods")).items or ()]
        self.random.shuffle(self.pods)

    def _name(self, base: str) -> str:
        self.number += 1
        return f"{base}-{self.number}"

    def _some(self) -> int:
        return self.random.randint(1, 8)

    def _replicas(self) -> list[Request]:
        body = pod(containers=[{"name": "c", "image": self.random.choice(IMAGES)}])
        if self.random.random() < 0.2:
            body["metadata"] = {"name": self._name("own"), "labels": {"a": "b"}}
            return [request(Verb.CREATE, "pods", body=body)]
        return [request(Verb.CREATE, "pods", body=body) for _ in range(self._some())]

    def _bindings(self) -> list[Request]:
        node = self.random.choice(("node-1", "node-2"))
        found = []
        for each in self.pods[: self._some()]:
            metadata = {"name": each["metadata"]["name"]}
            if self.random.random() < 0.8:
                metadata["uid"] = each["metadata"]["uid"] if self.random.random() < 0.9 else "another"
            body = {"metadata": metadata, "target": {"kind": "Node", "name": node}}
            found.append(request(Verb.CREATE, "pods", metadata["name"], body=body, subresource="binding"))
        return found

    def _statuses(self) -> list[Request]:
        more = self.random.choice(({}, {"phase": "Failed"}, {"unknown": 1}, {"podIP": 7}, {"message": "x"}))
        more = more if self.random.random() < 0.4 else {}
        return [self._status(each, more) for each in self.pods[: self._some()]]

    def _status(self, each: dict[str, Any], more: dict[str, Any]) -> Request:
        metadata = each["metadata"]
        address = f"10.{self.random.randrange(256)}.0.{self.random.randrange(256)}"
        held = (each.get("status") or {}).get("podIP")
        if held and self.random.random() < 0.6:
            new = ended(metadata["uid"], held)
        else:
            new = status(metadata["uid"], address, **more)
        if self.random.random() < 0.2:
            return request(Verb.UPDATE, "pods", metadata["name"], body=each | {"status": new}, subresource="status")
        asked: dict[str, Any] = {"uid": metadata["uid"], "resourceVersion": metadata["resourceVersion"]}
        if self.random.random() < 0.2:
            asked = {"resourceVersion": "1"} if self.random.random() < 0.5 else {}
        body = {"metadata": asked, "status": new}
        merge = PatchType.MERGE
        return request(Verb.PATCH, "pods", metadata["name"], body=body, subresource="status", patch_type=merge)

    def _events(self) -> list[Request]:
        more = self.random.choice(({}, {}, {"reason": "Other"}, {"count": "1"}, {"action": "Binding"}))
        names = [self._name("Event" if self.random.random() < 0.1 else "event") for _ in range(self._some())]
        return [request(Verb.CREATE, "events", body=event(name, name, **more)) for name in names]

    def _maps(self) -> list[Request]:
        name = f"map-{self.random.randrange(5)}"
        value = str(self.random.randrange(3))
        return [
            request(Verb.CREATE, "configmaps", body=config_map(name, a=value)),
            request(Verb.UPDATE, "configmaps", name, body=config_map(name, b=value)),
            request(Verb.PATCH, "configmaps", name, body={"data": {"c": value}}, patch_type=PatchType.MERGE),
            request(Verb.PATCH, "configmaps", name, body={"data": {"d": value}}, patch_type=PatchType.STRATEGIC),
        ]

    def _deletes(self) -> list[Request]:
        grace = self.random.choice((None, 0))
        found = [each["metadata"]["name"] for each in self.pods[: self._some()]]
        return [request(Verb.DELETE, "pods", name, options=Options(grace_period_seconds=grace)) for name in found]

    def _others(self) -> list[Request]:
        dry = Options(dry_run=True)
        lease = {"metadata": {"name": "lease"}, "spec": {"holderIdentity": "a"}}
        renewed = {"spec": {"renewTime": "2026-01-01T00:00:00.000001Z"}}
        now = f"{rfc3339(self.harness.system.clock.time())[:-1]}.{self.random.randrange(10**6):06}Z"
        holders = [f"node-{self.random.randrange(9)}" for _ in range(self._some())]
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


async def codes_and_objects(harness: ApiServerHarness) -> list[Any]:
    """Every pod as a client sees it."""
    return [body_of(item) for item in (await harness.list("pods")).items or ()]
