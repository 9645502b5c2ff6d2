"""The pod of a StatefulSet for one ordinal: name, labels and claims. Pure."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import Selector, from_label_selector
from orchestrator.client.view import View
from orchestrator.controllers.machinery.ownership import controller_reference
from orchestrator.controllers.workloads.controller_revisions import HASH_LABEL
from orchestrator.controllers.workloads.template import pod_object

NAME_LABEL = "statefulset.kubernetes.io/pod-name"
INDEX_LABEL = "apps.kubernetes.io/pod-index"


class SetFacts(msgspec.Struct, frozen=True):
    """The spec of a StatefulSet, with defaults."""

    selector: Selector
    replicas: int
    start: int
    ordered: bool
    rolling: bool
    partition: int
    max_unavailable: int
    min_ready_seconds: int
    delete_when_deleted: bool
    delete_when_scaled: bool

    @property
    def ordinals(self) -> range:
        return range(self.start, self.start + self.replicas)


def facts(view: View) -> SetFacts:
    spec = view.spec
    strategy = spec.get("updateStrategy") or {}
    rolling = strategy.get("rollingUpdate") or {}
    retention = spec.get("persistentVolumeClaimRetentionPolicy") or {}
    replicas = spec.get("replicas", 1)
    return SetFacts(
        from_label_selector(spec.get("selector")),
        replicas,
        (spec.get("ordinals") or {}).get("start", 0),
        spec.get("podManagementPolicy", "OrderedReady") == "OrderedReady",
        strategy.get("type", "RollingUpdate") == "RollingUpdate",
        rolling.get("partition", 0),
        max_unavailable(rolling.get("maxUnavailable", 1), replicas),
        spec.get("minReadySeconds", 0),
        retention.get("whenDeleted") == "Delete",
        retention.get("whenScaled") == "Delete",
    )


def max_unavailable(stated: int | str, replicas: int) -> int:
    """The value of maxUnavailable: a percentage is rounded up, and at least 1."""
    if isinstance(stated, str):
        stated = -(-int(stated.rstrip("%")) * replicas // 100)
    return max(1, stated)


def set_selector(view: View) -> Selector:
    return view.facts(facts).selector


def ordinal(owner_name: str, pod_name: str) -> int | None:
    """The ordinal in a pod's name; None if the name does not belong to the StatefulSet."""
    parent, _, digits = pod_name.rpartition("-")
    return int(digits) if parent == owner_name and digits.isascii() and digits.isdigit() else None


def claim_templates(owner: View) -> Sequence[Object]:
    found: Sequence[Object] = owner.spec.get("volumeClaimTemplates") or ()
    return found


def claim_name(template: Object, owner_name: str, number: int) -> str:
    return f"{template['metadata']['name']}-{owner_name}-{number}"


def make_pod(owner: View, template: Object, revision: str, number: int, reference: Object) -> Object:
    """The pod of one ordinal, from the template of ``revision``."""
    name = f"{owner.name}-{number}"
    made = pod_object(template, owner.namespace, reference, name=name)
    made["metadata"]["labels"] = {
        **made["metadata"].get("labels", {}),
        NAME_LABEL: name,
        INDEX_LABEL: str(number),
        HASH_LABEL: revision,
    }
    spec = {**made["spec"], "hostname": name}
    if owner.spec.get("serviceName"):
        spec["subdomain"] = owner.spec["serviceName"]
    templates = claim_templates(owner)
    if templates:
        spec["volumes"] = _volumes(owner.name, templates, number, spec.get("volumes") or ())
    return {**made, "spec": spec}


def _volumes(owner_name: str, templates: Sequence[Object], number: int, stated: Sequence[Object]) -> list[Object]:
    """The volumes of the claims, which replace volumes of the same name in the template."""
    claimed = {template["metadata"]["name"]: claim_name(template, owner_name, number) for template in templates}
    made = [{"name": name, "persistentVolumeClaim": {"claimName": claim}} for name, claim in claimed.items()]
    return made + [volume for volume in stated if volume.get("name") not in claimed]


def make_claim(owner: View, template: Object, number: int, references: list[Object]) -> Object:
    stated = template.get("metadata") or {}
    selected = (owner.spec.get("selector") or {}).get("matchLabels") or {}
    metadata: Object = {
        "name": claim_name(template, owner.name, number),
        "namespace": owner.namespace,
        "labels": {**(stated.get("labels") or {}), **selected},
    }
    if stated.get("annotations"):
        metadata["annotations"] = stated["annotations"]
    if references:
        metadata["ownerReferences"] = references
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": metadata,
        "spec": template.get("spec") or {},
    }


def claim_references(wanted: SetFacts, owner: View, pod: View | None, *, condemned: bool) -> list[Object]:
    """The owners of a claim under the retention policy: the StatefulSet, the pod that is scaled away, or none."""
    if wanted.delete_when_scaled and condemned and pod is not None:
        return [controller_reference(pod)]
    if wanted.delete_when_deleted:
        return [controller_reference(owner)]
    return []


def claim_owners(stated: list[Object], references: list[Object], owner: View, pod: View) -> list[Object]:
    """The ``stated`` owners of a claim, with ``references`` in place of the StatefulSet and its pod.

    The retention policy does not apply to a claim that another object controls, or that belongs to an earlier
    StatefulSet or pod of the same name.
    """
    uids = {("StatefulSet", owner.name): owner.uid, ("Pod", pod.name): pod.uid}
    own = [one for one in stated if (one["kind"], one["name"]) in uids]
    others = [one for one in stated if one not in own]
    if any(one["uid"] not in uids.values() for one in own):
        return stated
    if any(one.get("controller") for one in others):
        return others
    return stated if own == references else [*others, *references]
