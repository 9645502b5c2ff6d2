"""The requests about one object, from its creation to its end. A seed and a count make the same requests everywhere."""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterator
from functools import cache
from itertools import count, islice
from pathlib import Path
from random import Random
from typing import Any, Final

import yaml

from orchestrator.api.openapi.custom_types import build_type_from_openapi
from orchestrator.api.schema import Resource, Subresource, Type, load_schema
from tests.oracle.cases import APPLY, JSON_PATCH, MERGE, NAMESPACE, STRATEGIC, TABLE, Case, collection, manifests, typed
from tests.oracle.facts import FILLED_LATER
from tests.oracle.generated.changes import (
    Object,
    Place,
    changed_value,
    choose,
    json_patch,
    merge_patch,
    strategic_patch,
    with_value,
)
from tests.oracle.generated.values import MOMENT, plausible

HERE = Path(__file__).parent
DEFINITION: Final[Object] = yaml.safe_load((HERE / "definition.yaml").read_text())
BELOW: Final = {"status": Subresource("status", ("get", "patch", "update"), "example.com", "v1", "Gadget")}
GADGETS: Final = Resource("example.com", "v1", "Gadget", "gadgets", "gadget", True, subresources=BELOW)
WEIGHTS: Final = {
    "Pod": 12,
    "Deployment": 8,
    "Service": 7,
    "ConfigMap": 5,
    "Secret": 4,
    "StatefulSet": 4,
    "Job": 4,
    "Gadget": 6,
    "CronJob": 3,
    "DaemonSet": 3,
    "Ingress": 3,
    "PersistentVolumeClaim": 3,
    "CustomResourceDefinition": 3,
    "Role": 2,
    "ClusterRole": 2,
    "HorizontalPodAutoscaler": 2,
}
"""The weights of kinds that are drawn more often than others."""
NAMED_AFTER: Final[dict[str, Callable[[int], str]]] = {
    "CustomResourceDefinition": lambda number: f"widget{number}s.example.com",
    "APIService": lambda number: f"v1.group{number}.example.com",
    "IPAddress": lambda number: f"198.18.{number // 250}.{number % 250 + 1}",
}
SERVED_OUTSIDE: Final = frozenset(("Binding", "ComponentStatus", "StorageVersion"))
LIMITING: Final = frozenset(("ResourceQuota", "LimitRange"))
"""These kinds restrict the other objects of a namespace, so they get the separate namespace ``APART``."""
APART: Final = "limited"
MISTAKES: Final = 0.45
"""The share of changes that are mistakes."""


def kind_of(manifest: Object) -> tuple[Resource, Type]:
    group, _, version = manifest["apiVersion"].rpartition("/")
    if group == GADGETS.group:
        return GADGETS, _gadget()
    found = load_schema().kind(group, version, manifest["kind"])
    assert found is not None, manifest["kind"]
    return found, load_schema().type(group, version, manifest["kind"])


@cache
def _gadget() -> Type:
    return build_type_from_openapi(DEFINITION["spec"]["versions"][0]["schema"]["openAPIV3Schema"])


@cache
def samples() -> dict[str, list[Object]]:
    found: dict[str, list[Object]] = {}
    more = yaml.safe_load_all((HERE / "objects.yaml").read_text())
    for manifest in (*manifests(), *more):
        if manifest["kind"] not in SERVED_OUTSIDE:
            found.setdefault(manifest["kind"], []).append(manifest)
    return found


def named(sample: Object, number: int) -> Object:
    """The sample under a name of its own, so that no episode sees the object of another."""
    made = copy.deepcopy(sample)
    kind, meta = made["kind"], made["metadata"]
    meta.pop("uid", None)
    meta["name"] = NAMED_AFTER[kind](number) if kind in NAMED_AFTER else f"{meta['name'].split('.')[0]}-{number}"
    meta["labels"] = {**(meta.get("labels") or {}), "episode": str(number)}
    if kind == "CustomResourceDefinition":
        made["spec"]["names"] = {"plural": f"widget{number}s", "kind": f"Widget{number}"}
    if kind == "APIService":
        made["spec"]["group"] = f"group{number}.example.com"
    for port in (made.get("spec") or {}).get("ports") or () if kind == "Service" else ():
        port.pop("nodePort", None)
    return made


class Episode:
    """Generates the requests about one object. It keeps the object as it was sent, not as the server stored it."""

    def __init__(self, sample: Object, number: int, random: Random) -> None:
        self.object = named(sample, number)
        self.resource, self.type = kind_of(sample)
        self.number, self.random = number, random
        self.where = collection(self.resource, APART if self.resource.kind in LIMITING else NAMESPACE)
        self.one = f"{self.where}/{self.object['metadata']['name']}"
        self.label = f"{self.resource.plural}.{self.resource.group or 'core'}"
        self.sent = 0

    def case(self, what: str, method: str, path: str, body: Any = None, **headers: str) -> Case:
        self.sent += 1
        return Case(
            f"{self.number:05}.{self.sent:02} {self.label} {what}",
            method,
            path,
            body,
            {"User-Agent": "unknown", **headers},
        )

    def form(self) -> dict[str, str]:
        """The headers of a read: a table now and then, but not where a controller of the server fills the columns."""
        return TABLE if self.resource.kind not in FILLED_LATER and self.random.random() < 0.2 else {}

    def options(self) -> str:
        """Query parameters of a write."""
        drawn = []
        if self.random.random() < 0.15:
            drawn.append("dryRun=All")
        if self.random.random() < 0.4:
            drawn.append("fieldValidation=" + self.random.choice(("Strict", "Strict", "Warn", "Ignore", "Maybe")))
        if self.random.random() < 0.2:
            drawn.append("fieldManager=" + self.random.choice(("kubectl", "helm", "a" * 130)))
        return "?" + "&".join(drawn) if drawn else ""

    def place(self) -> tuple[Place, Any]:
        place = choose(self.object, self.type, self.random)
        return place, changed_value(self.object, place, self.random, mistakes=MISTAKES)

    def requests(self) -> Iterator[Case]:
        place, value = self.place()
        flawed = with_value(self.object, place.steps, value)
        yield self.case("create changed", "POST", self.where + self.options(), flawed)
        yield self.case("create", "POST", self.where, self.object)
        yield self.case("get", "GET", self.one, **self.form())
        steps = [self.update, self.merge, self.strategic, self.patch, self.apply, self.list]
        if "status" in self.resource.subresources:
            steps += [self.status]
        if "scale" in self.resource.subresources or self.resource is GADGETS:
            steps += [self.scale]
        for step in self.random.sample(steps, 4):
            yield step()
        yield self.delete()
        yield self.case("get after delete", "GET", self.one)
        yield self.case("remove", "DELETE", f"{self.one}?gracePeriodSeconds=0")

    def update(self) -> Case:
        place, value = self.place()
        return self.case("update", "PUT", self.one + self.options(), with_value(self.object, place.steps, value))

    def merge(self) -> Case:
        body = merge_patch(self.object, *self.place())
        return self.case("merge patch", "PATCH", self.one + self.options(), body, **typed(MERGE))

    def strategic(self) -> Case:
        body = strategic_patch(self.object, *self.place())
        return self.case("strategic patch", "PATCH", self.one + self.options(), body, **typed(STRATEGIC))

    def patch(self) -> Case:
        body = json_patch(self.object, *self.place())
        return self.case("json patch", "PATCH", self.one + self.options(), body, **typed(JSON_PATCH))

    def apply(self) -> Case:
        place, value = self.place()
        query = self.random.choice(
            ("?fieldManager=me", "?fieldManager=me&force=true", "?force=true", "?fieldManager=me")
        )
        body = with_value(self.object, place.steps, value)
        return self.case("apply", "PATCH", self.one + query, body, **typed(APPLY))

    def status(self) -> Case:
        field = self.type.fields["status"]
        status = {"status": plausible(field.type, "status", self.random)}
        if self.random.random() < 0.5:
            return self.case("status patch", "PATCH", f"{self.one}/status", status, **typed(MERGE))
        return self.case("status update", "PUT", f"{self.one}/status", {**self.object, **status})

    def scale(self) -> Case:
        replicas = self.random.choice((0, 1, 5, -1, "x", None))
        if self.random.random() < 0.6:
            return self.case(
                "scale patch", "PATCH", f"{self.one}/scale", {"spec": {"replicas": replicas}}, **typed(MERGE)
            )
        return self.case("scale get", "GET", f"{self.one}/scale")

    def list(self) -> Case:
        own = f"labelSelector=episode%3D{self.number}"
        fields = f"fieldSelector=metadata.name%3D{self.object['metadata']['name']}"
        query = self.random.choice(
            (
                own,
                own,
                fields,
                f"{own}&limit=10",
                f"{own}&{fields}",
                f"{own}&limit=x",
                f"{own}&fieldSelector=spec.none%3Da",
                "labelSelector=a%20b",
                f"{own}&resourceVersion=0",
                f"{own}&resourceVersion=x",
                f"{own}&timeoutSeconds=5",
            )
        )
        headers = self.form()
        return self.case("list", "GET", f"{self.where}?{query}", **headers)

    def delete(self) -> Case:
        options: list[tuple[str, Any]] = [
            ("", None),
            ("?propagationPolicy=Background", None),
            ("?propagationPolicy=Sometimes", None),
            ("?gracePeriodSeconds=0", None),
            ("?gracePeriodSeconds=-1", None),
            ("?dryRun=All", None),
            ("?dryRun=Some", None),
            ("", {"propagationPolicy": "Orphan", "orphanDependents": True}),
            ("", {"preconditions": {"uid": "6f1f4a0e-3a53-4c5a-9c0c-0c3f0b4f7d11"}}),
            (
                "",
                {
                    "kind": "DeleteOptions",
                    "apiVersion": "v1",
                    "gracePeriodSeconds": 0,
                    "propagationPolicy": "Foreground",
                },
            ),
        ]
        query, body = self.random.choice(options)
        if self.random.random() < 0.1:
            return self.case("delete collection", "DELETE", f"{self.where}?labelSelector=episode%3D{self.number}")
        return self.case("delete", "DELETE", self.one + query, body)


def setup() -> Iterator[Case]:
    """Requests that prepare the server, in addition to the common namespace and ServiceAccount. No controllers run
    here, so the status of the definition is written by a request."""
    yield Case("namespace apart", "POST", "/api/v1/namespaces", {"metadata": {"name": APART}})
    where = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
    yield Case("definition", "POST", where, DEFINITION)
    conditions = [
        {"type": name, "status": "True", "reason": "Tested", "message": "", "lastTransitionTime": MOMENT}
        for name in ("NamesAccepted", "Established")
    ]
    status = {"conditions": conditions, "acceptedNames": DEFINITION["spec"]["names"], "storedVersions": ["v1"]}
    path = f"{where}/{DEFINITION['metadata']['name']}/status"
    yield Case("names accepted", "PATCH", path, {"status": status}, typed(MERGE))


def episodes(seed: int) -> Iterator[Episode]:
    found = samples()
    kinds = sorted(found)
    weights = [WEIGHTS.get(kind, 1) for kind in kinds]
    for number in count(1):
        random = Random(f"{seed}/{number}")
        kind = random.choices(kinds, weights)[0]
        yield Episode(random.choice(found[kind]), number, random)


def requests(seed: int, amount: int) -> Iterator[Case]:
    """The first ``amount`` requests of the seed."""
    return islice((case for episode in episodes(seed) for case in episode.requests()), amount)
