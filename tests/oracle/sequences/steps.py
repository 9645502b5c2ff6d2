"""Draws the next request of a sequence from the object as the server has stored it."""

import json
from collections.abc import Callable
from random import Random
from typing import Any, Final
from urllib.parse import urlencode

from orchestrator.api.schema import Type, load_schema
from orchestrator.apimachinery.managed_fields.apply import LAST_APPLIED
from orchestrator.apimachinery.patch import merge_patch as merging
from tests.oracle.cases import APPLY, JSON_PATCH, MERGE, PARTIAL, STRATEGIC, TABLE, Case, typed
from tests.oracle.facts import FILLED_LATER
from tests.oracle.generated.changes import (
    MISSING,
    FieldLocation,
    Object,
    choose_location,
    draw_new_value,
    json_patch,
    list_locations,
    merge_patch,
    strategic_patch,
    with_value,
)
from tests.oracle.generated.episodes import Episode
from tests.oracle.generated.values import STRING_VALUES
from tests.oracle.sequences.client_side import build_three_way_patch, record_configuration
from tests.oracle.sequences.samples import CUSTOM_RESOURCES, WEIGHTS, load_samples, resolve_kind

PROTOBUF: Final = "application/vnd.kubernetes.protobuf"
STEPS: Final = 10
MISTAKE_RATE: Final = 0.12
AUTHOR: Final = {"Impersonate-User": "jane", "Impersonate-Group": "system:masters"}
OWNER: Final = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": "1"}
METADATA_CHANGES: Final[tuple[Object, ...]] = (
    {"labels": {"tier": "back"}},
    {"labels": {"tier": None, "app": None}},
    {"labels": None},
    {"annotations": {"example.com/note": "<a> & \u00e9\u2028"}},
    {"annotations": None},
    {"finalizers": ["example.com/hold"]},
    {"finalizers": ["example.com/hold", "example.com/other"]},
    {"finalizers": None},
    {"ownerReferences": [OWNER]},
    {"managedFields": [{}]},
    {"managedFields": []},
    {"generation": 7},
    {"resourceVersion": "1"},
)
DNS_PORTS: Final = [{"name": "tcp", "port": 53}, {"name": "udp", "port": 53, "protocol": "UDP"}]
USUAL_CHANGES: Final[dict[str, tuple[Object, ...]]] = {
    "Service": (
        *({"type": name} for name in ("ClusterIP", "NodePort", "LoadBalancer")),
        {"type": "ExternalName", "externalName": "example.com"},
        {"type": "LoadBalancer", "externalTrafficPolicy": "Local"},
        {"type": "LoadBalancer", "allocateLoadBalancerNodePorts": False},
        {"type": "NodePort", "ports": DNS_PORTS},
        {"ports": DNS_PORTS},
        {"ports": [{"name": "http", "port": 80, "nodePort": 30007}]},
        {"externalTrafficPolicy": "Cluster"},
        {"clusterIP": None, "clusterIPs": None},
        {"clusterIP": "10.96.77.77"},
        {"sessionAffinity": "None"},
        {"selector": None},
    ),
    "Pod": ({"activeDeadlineSeconds": 30}, {"terminationGracePeriodSeconds": 1}, {"schedulingGates": [{"name": "a"}]}),
    "Job": ({"suspend": True}, {"suspend": False}, {"parallelism": 3, "completions": 3}),
    "Deployment": ({"replicas": None}, {"replicas": 2}, {"paused": True}, {"strategy": {"type": "Recreate"}}),
    "StatefulSet": ({"replicas": None}, {"replicas": 4}, {"updateStrategy": {"type": "OnDelete"}}),
    "PersistentVolumeClaim": ({"volumeName": "volume-1"}, {"resources": {"requests": {"storage": "2Gi"}}}),
    "Namespace": ({"finalizers": []}, {"finalizers": ["example.com/hold"]}),
}
"""Merge patches of the spec that people often make, and that a random change of one field seldom finds."""
SUBRESOURCE_FIELDS: Final = {
    "status": ("status",),
    "approval": ("conditions",),
    "finalize": ("finalizers",),
    "resize": ("resources", "resizePolicy"),
    "ephemeralcontainers": ("ephemeralContainers",),
    "scale": ("replicas",),
}
"""The subresources that are updated, with the names of the fields in or below which they are mostly changed."""


class Sequence(Episode):
    """Draws the requests about one object. ``object`` is the user's manifest, which each full apply changes."""

    def __init__(self, sample: Object, number: int, random: Random) -> None:
        super().__init__(sample, number, random, resolve_kind)
        self.is_custom = self.resource.kind in CUSTOM_RESOURCES
        self.identity = {key: self.object[key] for key in ("apiVersion", "kind")} | {
            "metadata": {"name": self.object["metadata"]["name"]}
        }

    def case(self, description: str, method: str, path: str, body: Any = None, **headers: str) -> Case:
        """A CertificateSigningRequest records its author, so it is sent as a user whom both servers know."""
        author = AUTHOR if self.resource.kind == "CertificateSigningRequest" else {}
        return super().case(description, method, path, body, **headers, **author)

    def draw_step(self, stored: Object | None) -> Case:
        """The next request. It never has a webhook's URL, which a server might call."""
        while True:
            sent, manifest = self.sent, self.object
            case = self._draw_creation() if stored is None else self._draw_request(stored)
            if STRING_VALUES["url"][0] not in str(case.body):
                return case
            self.sent, self.object = sent, manifest

    def _draw_creation(self) -> Case:
        body = self.object
        if self.sent == 0 and self.random.random() < 0.4:
            body = self._draw_edited(body, self.type, "")
        draw = self.random.random()
        if draw < 0.3:
            return self._build_apply("", body)
        if draw < 0.5:
            query = self._draw_query("kubectl-client-side-apply")
            return self.case("create", "POST", self.collection_path + query, self._record(body))
        if draw < 0.55:
            return self.case("update", "PUT", self.object_path + self._draw_query("kubectl-replace"), body)
        return self.case("create", "POST", self.collection_path + self._draw_query("kubectl-create"), body)

    def _draw_request(self, stored: Object) -> Case:
        draw, subresources = self.random.random(), self.resource.subresources
        is_watched = self.resource.kind in FILLED_LATER  # A controller inside kube-apiserver writes the status.
        if draw < 0.08 and self.resource.kind != "CustomResourceDefinition":
            return self.delete()
        if draw < 0.16 and not is_watched:
            return self._draw_read()
        if draw < 0.26 and (posted := [name for name in ("binding", "eviction", "token") if name in subresources]):
            return self._build_post(self.random.choice(posted))
        updated = [name for name in SUBRESOURCE_FIELDS if name in subresources and not is_watched]
        subresource = self.random.choice(updated) if updated and self.random.random() < 0.4 else ""
        forms: list[Callable[[str, Object, Object, Type], Case]] = [self._draw_replace, self._draw_patch] * 3
        forms += [self._draw_apply] * 3 + [self._draw_empty] + ([] if subresource else [self._draw_client_apply] * 2)
        if subresource != "scale":
            return self.random.choice(forms)(subresource, stored, self.object, self.type)
        scale = {**self.identity, "apiVersion": "autoscaling/v1", "kind": "Scale", "spec": {"replicas": 2}}
        metadata = {key: stored["metadata"][key] for key in ("name", "namespace", "uid", "resourceVersion")}
        kind = load_schema().type("autoscaling", "v1", "Scale")
        return self.random.choice(forms)(subresource, {**scale, "metadata": metadata}, scale, kind)

    # Changes

    def _draw_location(self, obj: Object, kind: Type, subresource: str) -> tuple[FieldLocation, Any]:
        names = SUBRESOURCE_FIELDS.get(subresource, ())
        places = list_locations(obj, kind) if names else ()
        own = [place for place in places if any(name in place.steps for name in names)]
        is_own = own and self.random.random() < 0.85
        location = self.random.choice(own) if is_own else choose_location(obj, kind, self.random)
        if location.steps[-1] == "ephemeralContainers" and self.random.random() < 0.8:
            debugger = {"name": f"debugger-{self.sent}", "image": "busybox"}
            present = obj["spec"].get("ephemeralContainers") if isinstance(obj.get("spec"), dict) else None
            return location, [*present, debugger] if isinstance(present, list) else [debugger]
        return location, draw_new_value(obj, location, self.random, mistakes=MISTAKE_RATE)

    def _draw_usual_change(self, subresource: str) -> Object | None:
        """A merge patch of the metadata or a usual one of the spec, or None in most draws."""
        draw, usual = self.random.random(), USUAL_CHANGES.get(self.resource.kind)
        if draw < 0.2:
            return {"metadata": self.random.choice(METADATA_CHANGES)}
        if usual and subresource in ("", "finalize") and draw < (0.75 if self.resource.kind == "Service" else 0.35):
            return {"spec": self.random.choice(usual)}
        return None

    def _draw_edited(self, obj: Object, kind: Type, subresource: str) -> Object:
        if self.random.random() < 0.1:
            return obj
        if usual := self._draw_usual_change(subresource):
            return merging.apply(obj, usual)
        location, value = self._draw_location(obj, kind, subresource)
        return with_value(obj, location.steps, value)

    # Requests

    def _draw_query(self, manager: str, **more: str) -> str:
        parameters = {"fieldManager": manager, **more}
        if self.random.random() < 0.1:
            parameters["dryRun"] = "All"
        if self.random.random() < 0.3:
            parameters["fieldValidation"] = self.random.choice(("Strict", "Strict", "Ignore"))
        return "?" + urlencode(parameters)

    def _build_write(self, form: str, subresource: str, query: str, body: Any, media_type: str = "") -> Case:
        method = "PUT" if form.endswith("update") else "PATCH"
        path = f"{self.object_path}/{subresource}".removesuffix("/") + query
        return self.case(f"{subresource} {form}".strip(), method, path, body, **typed(media_type or "application/json"))

    def _draw_replace(self, subresource: str, stored: Object, manifest: Object, kind: Type) -> Case:
        """A PUT of the stored object, as a controller sends it, or of the manifest, as ``kubectl replace`` does."""
        if self.random.random() < 0.6:
            body = self._draw_edited(stored, kind, subresource)
            is_typed = body is stored and not self.is_custom and self.resource.kind != "CustomResourceDefinition"
            query = self._draw_query("controller")
            return self._build_write("update", subresource, query, body, PROTOBUF if is_typed else "")
        base = self.identity if subresource == "status" and self.random.random() < 0.5 else manifest
        if self.random.random() < 0.7:
            base = merging.apply(base, {"metadata": {"resourceVersion": stored["metadata"]["resourceVersion"]}})
        body = self._draw_edited(base, kind, subresource)
        return self._build_write("update", subresource, self._draw_query("kubectl-replace"), body)

    def _draw_patch(self, subresource: str, stored: Object, manifest: Object, kind: Type) -> Case:
        query = self._draw_query(self.random.choice(("kubectl-patch", "kubectl-edit", "controller")))
        forms = [("merge patch", MERGE, merge_patch), ("json patch", JSON_PATCH, json_patch)]
        if not self.is_custom or self.random.random() < 0.1:
            forms.append(("strategic patch", STRATEGIC, strategic_patch))
        form, media_type, build = self.random.choice(forms)
        usual = None if media_type == JSON_PATCH else self._draw_usual_change(subresource)
        body = usual or build(stored, *self._draw_location(stored, kind, subresource))
        return self._build_write(form, subresource, query, body, media_type)

    def _draw_apply(self, subresource: str, stored: Object, manifest: Object, kind: Type) -> Case:
        """An apply of the whole manifest, of one field, or of nothing but the name."""
        identity = {key: manifest[key] for key in ("apiVersion", "kind")} | {"metadata": self.identity["metadata"]}
        draw = self.random.random()
        if draw < 0.1:
            return self._build_apply(subresource, identity)
        if draw < (0.8 if subresource else 0.4):
            base = stored if subresource else manifest
            build = merge_patch if self.is_custom else strategic_patch
            part = self._draw_usual_change(subresource) or build(base, *self._draw_location(base, kind, subresource))
            metadata = part.get("metadata")
            part |= {"metadata": metadata | identity["metadata"]} if isinstance(metadata, dict) else {}
            return self._build_apply(subresource, identity | part)
        return self._build_apply(subresource, self._edit_manifest(manifest, kind, subresource))

    def _edit_manifest(self, manifest: Object, kind: Type, subresource: str) -> Object:
        """An edited manifest. It is seldom kept for later steps, which could all fail for one mistake."""
        edited = self._draw_edited(manifest, kind, subresource)
        if not subresource and isinstance(edited.get("metadata"), dict) and self.random.random() < 0.15:
            self.object = edited if edited["metadata"].get("name") else manifest
        return edited

    def _build_apply(self, subresource: str, body: Object) -> Case:
        force = {"force": "true"} if self.random.random() < 0.5 else {}
        query = self._draw_query(self.random.choice(("kubectl", "kubectl", "operator")), **force)
        return self._build_write("apply", subresource, query, body, APPLY)

    def _draw_client_apply(self, subresource: str, stored: Object, manifest: Object, kind: Type) -> Case:
        last = json.loads(stored["metadata"].get("annotations", {}).get(LAST_APPLIED) or "{}")
        wanted = self._record(self._edit_manifest(manifest, kind, ""))
        patch = build_three_way_patch(last, wanted, stored, None if self.is_custom else kind)
        form, media_type = ("merge patch", MERGE) if self.is_custom else ("strategic patch", STRATEGIC)
        return self._build_write(form, "", self._draw_query("kubectl-client-side-apply"), patch, media_type)

    def _record(self, manifest: Object) -> Object:
        metadata = manifest.get("metadata")
        is_usable = isinstance(metadata, dict) and isinstance(metadata.get("annotations", {}), dict)
        return record_configuration(manifest if is_usable else self.identity)

    def _draw_empty(self, subresource: str, stored: Object, manifest: Object, kind: Type) -> Case:
        """A write whose body, or one of whose top-level fields, is ``{}``, ``null`` or absent."""
        form, media_type = self.random.choice(
            (("update", ""), ("merge patch", MERGE), ("strategic patch", STRATEGIC), ("apply", APPLY))
        )
        name = self.random.choice(sorted(stored.keys() - {"apiVersion", "kind"}))
        base = {"update": stored, "apply": manifest}.get(form, {})
        body: Any = with_value(base, (name,), self.random.choice(({}, None, MISSING)))
        if self.random.random() < 0.25:
            body = self.random.choice(({}, "null"))
        return self._build_write(form, subresource, self._draw_query("kubectl"), body, media_type)

    def _build_post(self, subresource: str) -> Case:
        metadata = self.identity["metadata"] | self.random.choice(({}, {}, {"annotations": {"a": "b"}}, {"uid": "1"}))
        options = self.random.choice(({}, {"gracePeriodSeconds": 0}, {"gracePeriodSeconds": 7}, {"dryRun": ["All"]}))
        body = {
            "binding": {"apiVersion": "v1", "kind": "Binding", "target": {"kind": "Node", "name": "node-1"}},
            "eviction": {"apiVersion": "policy/v1", "kind": "Eviction", "deleteOptions": options},
            "token": {"spec": {"expirationSeconds": self.random.choice((60, 600, 7200))}},
        }[subresource]
        path = f"{self.object_path}/{subresource}{self._draw_query('controller')}"
        return self.case(subresource, "POST", path, {**body, "metadata": metadata})

    def _draw_read(self) -> Case:
        reads = [("table", "", TABLE)] * 3 + [("metadata", "", PARTIAL)]
        if not self.is_custom:
            reads += [("protobuf", "", {"Accept": PROTOBUF})] * 2
        reads += [(f"{name} get", f"/{name}", {}) for name in ("status", "scale") if name in self.resource.subresources]
        description, suffix, headers = self.random.choice(reads)
        return self.case(description, "GET", self.object_path + suffix, **headers)


def build_sequence(seed: int, number: int) -> Sequence:
    """The first sequences of a seed take each kind in turn, and the later ones draw a kind by its weight."""
    samples, random = load_samples(), Random(f"{seed}/{number}")
    kinds = sorted(samples)
    drawn = random.choices(kinds, [WEIGHTS.get(kind, 1) for kind in kinds])[0]
    return Sequence(random.choice(samples[kinds[number - 1] if number <= len(kinds) else drawn]), number, random)
