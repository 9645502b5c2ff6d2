"""The requests about one object, from its creation to its end. A seed and a count make the same requests everywhere."""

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
    FieldLocation,
    Object,
    choose_location,
    draw_new_value,
    json_patch,
    merge_patch,
    strategic_patch,
    with_value,
)
from tests.oracle.generated.values import TIMESTAMP, plausible_value

HERE = Path(__file__).parent
DEFINITIONS_PATH: Final = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
DEFINITION: Final[Object] = yaml.safe_load((HERE / "definition.yaml").read_text())
GADGET_SUBRESOURCES: Final = {
    "status": Subresource("status", ("get", "patch", "update"), "example.com", "v1", "Gadget")
}
GADGETS: Final = Resource("example.com", "v1", "Gadget", "gadgets", "gadget", True, subresources=GADGET_SUBRESOURCES)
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
NAME_GENERATORS: Final[dict[str, Callable[[int], str]]] = {
    "CustomResourceDefinition": lambda number: f"widget{number}s.example.com",
    "APIService": lambda number: f"v1.group{number}.example.com",
    "IPAddress": lambda number: f"198.18.{number // 250}.{number % 250 + 1}",
}
SERVED_OUTSIDE: Final = frozenset(("Binding", "ComponentStatus", "StorageVersion"))
LIMITING: Final = frozenset(("ResourceQuota", "LimitRange"))
"""These kinds restrict the other objects of a namespace, so they get the separate namespace ``LIMITED_NAMESPACE``."""
LIMITED_NAMESPACE: Final = "limited"
MISTAKE_RATE: Final = 0.45
"""The share of changes that are mistakes."""


def resolve_kind(manifest: Object) -> tuple[Resource, Type]:
    group, _, version = manifest["apiVersion"].rpartition("/")
    if group == GADGETS.group:
        return GADGETS, _gadget_type()
    resource = load_schema().kind(group, version, manifest["kind"])
    assert resource is not None, manifest["kind"]
    return resource, load_schema().type(group, version, manifest["kind"])


@cache
def _gadget_type() -> Type:
    return build_type_from_openapi(DEFINITION["spec"]["versions"][0]["schema"]["openAPIV3Schema"])


@cache
def load_samples() -> dict[str, list[Object]]:
    by_kind: dict[str, list[Object]] = {}
    extra_manifests = yaml.safe_load_all((HERE / "objects.yaml").read_text())
    for manifest in (*manifests(), *extra_manifests):
        if manifest["kind"] not in SERVED_OUTSIDE:
            by_kind.setdefault(manifest["kind"], []).append(manifest)
    return by_kind


def copy_with_unique_name(sample: Object, number: int) -> Object:
    """The sample under a name of its own, so that no episode sees the object of another."""
    obj = copy.deepcopy(sample)
    kind, meta = obj["kind"], obj["metadata"]
    meta.pop("uid", None)
    meta["name"] = (
        NAME_GENERATORS[kind](number) if kind in NAME_GENERATORS else f"{meta['name'].split('.')[0]}-{number}"
    )
    meta["labels"] = {**(meta.get("labels") or {}), "episode": str(number)}
    if kind == "CustomResourceDefinition":
        obj["spec"]["names"] = {"plural": f"widget{number}s", "kind": f"Widget{number}"}
    if kind == "APIService":
        obj["spec"]["group"] = f"group{number}.example.com"
    for port in (obj.get("spec") or {}).get("ports") or () if kind == "Service" else ():
        port.pop("nodePort", None)
    return obj


class Episode:
    """Generates the requests about one object. It keeps the object as it was sent, not as the server stored it."""

    def __init__(
        self,
        sample: Object,
        number: int,
        random: Random,
        resolve: Callable[[Object], tuple[Resource, Type]] = resolve_kind,
    ) -> None:
        self.object = copy_with_unique_name(sample, number)
        self.resource, self.type = resolve(sample)
        self.number, self.random = number, random
        self.collection_path = collection(
            self.resource, LIMITED_NAMESPACE if self.resource.kind in LIMITING else NAMESPACE
        )
        self.object_path = f"{self.collection_path}/{self.object['metadata']['name']}"
        self.label = f"{self.resource.plural}.{self.resource.group or 'core'}"
        self.sent = 0

    def case(self, description: str, method: str, path: str, body: Any = None, **headers: str) -> Case:
        self.sent += 1
        return Case(
            f"{self.number:05}.{self.sent:02} {self.label} {description}",
            method,
            path,
            body,
            {"User-Agent": "unknown", **headers},
        )

    def draw_read_headers(self) -> dict[str, str]:
        """The headers of a read: a table now and then, but not where a controller of the server fills the columns."""
        return TABLE if self.resource.kind not in FILLED_LATER and self.random.random() < 0.2 else {}

    def draw_write_query(self) -> str:
        """Query parameters of a write."""
        parameters = []
        if self.random.random() < 0.15:
            parameters.append("dryRun=All")
        if self.random.random() < 0.4:
            parameters.append("fieldValidation=" + self.random.choice(("Strict", "Strict", "Warn", "Ignore", "Maybe")))
        if self.random.random() < 0.2:
            parameters.append("fieldManager=" + self.random.choice(("kubectl", "helm", "a" * 130)))
        return "?" + "&".join(parameters) if parameters else ""

    def draw_change(self) -> tuple[FieldLocation, Any]:
        location = choose_location(self.object, self.type, self.random)
        return location, draw_new_value(self.object, location, self.random, mistakes=MISTAKE_RATE)

    def requests(self) -> Iterator[Case]:
        location, value = self.draw_change()
        flawed = with_value(self.object, location.steps, value)
        yield self.case("create changed", "POST", self.collection_path + self.draw_write_query(), flawed)
        yield self.case("create", "POST", self.collection_path, self.object)
        yield self.case("get", "GET", self.object_path, **self.draw_read_headers())
        steps = [self.update, self.merge, self.strategic, self.patch, self.apply, self.list]
        if "status" in self.resource.subresources:
            steps += [self.status]
        if "scale" in self.resource.subresources or self.resource is GADGETS:
            steps += [self.scale]
        for step in self.random.sample(steps, 4):
            yield step()
        yield self.delete()
        yield self.case("get after delete", "GET", self.object_path)
        yield self.case("remove", "DELETE", f"{self.object_path}?gracePeriodSeconds=0")

    def update(self) -> Case:
        location, value = self.draw_change()
        return self.case(
            "update", "PUT", self.object_path + self.draw_write_query(), with_value(self.object, location.steps, value)
        )

    def merge(self) -> Case:
        body = merge_patch(self.object, *self.draw_change())
        return self.case("merge patch", "PATCH", self.object_path + self.draw_write_query(), body, **typed(MERGE))

    def strategic(self) -> Case:
        body = strategic_patch(self.object, *self.draw_change())
        return self.case(
            "strategic patch", "PATCH", self.object_path + self.draw_write_query(), body, **typed(STRATEGIC)
        )

    def patch(self) -> Case:
        body = json_patch(self.object, *self.draw_change())
        return self.case("json patch", "PATCH", self.object_path + self.draw_write_query(), body, **typed(JSON_PATCH))

    def apply(self) -> Case:
        location, value = self.draw_change()
        query = self.random.choice(
            ("?fieldManager=me", "?fieldManager=me&force=true", "?force=true", "?fieldManager=me")
        )
        body = with_value(self.object, location.steps, value)
        return self.case("apply", "PATCH", self.object_path + query, body, **typed(APPLY))

    def status(self) -> Case:
        field = self.type.fields["status"]
        status = {"status": plausible_value(field.type, "status", self.random)}
        if self.random.random() < 0.5:
            return self.case("status patch", "PATCH", f"{self.object_path}/status", status, **typed(MERGE))
        return self.case("status update", "PUT", f"{self.object_path}/status", {**self.object, **status})

    def scale(self) -> Case:
        replicas = self.random.choice((0, 1, 5, -1, "x", None))
        if self.random.random() < 0.6:
            return self.case(
                "scale patch", "PATCH", f"{self.object_path}/scale", {"spec": {"replicas": replicas}}, **typed(MERGE)
            )
        return self.case("scale get", "GET", f"{self.object_path}/scale")

    def list(self) -> Case:
        own_label = f"labelSelector=episode%3D{self.number}"
        fields = f"fieldSelector=metadata.name%3D{self.object['metadata']['name']}"
        query = self.random.choice(
            (
                own_label,
                own_label,
                fields,
                f"{own_label}&limit=10",
                f"{own_label}&{fields}",
                f"{own_label}&limit=x",
                f"{own_label}&fieldSelector=spec.none%3Da",
                "labelSelector=a%20b",
                f"{own_label}&resourceVersion=0",
                f"{own_label}&resourceVersion=x",
                f"{own_label}&timeoutSeconds=5",
            )
        )
        headers = self.draw_read_headers()
        return self.case("list", "GET", f"{self.collection_path}?{query}", **headers)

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
            return self.case(
                "delete collection", "DELETE", f"{self.collection_path}?labelSelector=episode%3D{self.number}"
            )
        return self.case("delete", "DELETE", self.object_path + query, body)


def setup() -> Iterator[Case]:
    """Requests that prepare the server, in addition to the common namespace and ServiceAccount."""
    yield Case("namespace apart", "POST", "/api/v1/namespaces", {"metadata": {"name": LIMITED_NAMESPACE}})
    yield from establish_definition(DEFINITION)


def establish_definition(definition: Object) -> Iterator[Case]:
    """No controllers run here, so the status of a definition is written by a request."""
    yield Case("definition", "POST", DEFINITIONS_PATH, definition)
    yield accept_names(definition)


def accept_names(definition: Object) -> Case:
    conditions = [
        {"type": name, "status": "True", "reason": "Tested", "message": "", "lastTransitionTime": TIMESTAMP}
        for name in ("NamesAccepted", "Established")
    ]
    status = {"conditions": conditions, "acceptedNames": definition["spec"]["names"]}
    path = f"{DEFINITIONS_PATH}/{definition['metadata']['name']}/status"
    return Case("names accepted", "PATCH", path, {"status": status}, typed(MERGE))


def generate_episodes(seed: int) -> Iterator[Episode]:
    samples = load_samples()
    kinds = sorted(samples)
    weights = [WEIGHTS.get(kind, 1) for kind in kinds]
    for number in count(1):
        random = Random(f"{seed}/{number}")
        kind = random.choices(kinds, weights)[0]
        yield Episode(random.choice(samples[kind]), number, random)


def generate_requests(seed: int, amount: int) -> Iterator[Case]:
    """The first ``amount`` requests of the seed."""
    return islice((case for episode in generate_episodes(seed) for case in episode.requests()), amount)
