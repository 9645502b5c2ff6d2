"""The pod of a StatefulSet for one ordinal: name, labels and claims. Pure."""

from collections.abc import Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import Selector, from_label_selector
from orchestrator.client.view import View
from orchestrator.controllers.framework.ownership import build_controller_reference
from orchestrator.controllers.workloads.controller_revisions import HASH_LABEL
from orchestrator.controllers.workloads.template import pod_from_template

NAME_LABEL = "statefulset.kubernetes.io/pod-name"
INDEX_LABEL = "apps.kubernetes.io/pod-index"


class StatefulSetInfo(msgspec.Struct, frozen=True):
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
    recreates: bool

    @property
    def ordinals(self) -> range:
        return range(self.start, self.start + self.replicas)


def read_statefulset_info(view: View) -> StatefulSetInfo:
    spec = view.spec
    strategy = spec.get("updateStrategy") or {}
    rolling = strategy.get("rollingUpdate") or {}
    retention = spec.get("persistentVolumeClaimRetentionPolicy") or {}
    replicas = spec.get("replicas", 1)
    return StatefulSetInfo(
        from_label_selector(spec.get("selector")),
        replicas,
        (spec.get("ordinals") or {}).get("start", 0),
        spec.get("podManagementPolicy", "OrderedReady") == "OrderedReady",
        strategy.get("type", "RollingUpdate") == "RollingUpdate",
        rolling.get("partition", 0),
        resolve_max_unavailable(rolling.get("maxUnavailable", 1), replicas),
        spec.get("minReadySeconds", 0),
        retention.get("whenDeleted") == "Delete",
        retention.get("whenScaled") == "Delete",
        strategy.get("type") == "Recreate",
    )


def resolve_max_unavailable(value: int | str, replicas: int) -> int:
    """The value of maxUnavailable: a percentage is rounded down, and at least 1."""
    if isinstance(value, str):
        value = int(value.rstrip("%")) * replicas // 100
    return max(1, value)


def read_selector(view: View) -> Selector:
    return view.memoize(read_statefulset_info).selector


def parse_ordinal(owner_name: str, pod_name: str) -> int | None:
    """The ordinal in a pod's name; None if the name does not belong to the StatefulSet."""
    parent, _, digits = pod_name.rpartition("-")
    return int(digits) if parent == owner_name and digits.isascii() and digits.isdigit() else None


def get_claim_templates(owner: View) -> Sequence[Object]:
    templates: Sequence[Object] = owner.spec.get("volumeClaimTemplates") or ()
    return templates


def format_claim_name(template: Object, owner_name: str, number: int) -> str:
    return f"{template['metadata']['name']}-{owner_name}-{number}"


def make_pod(owner: View, template: Object, revision: str, number: int, reference: Object) -> Object:
    """The pod of one ordinal, from the template of ``revision``."""
    name = f"{owner.name}-{number}"
    new_pod = pod_from_template(template, owner.namespace, reference, name=name)
    new_pod["metadata"]["generateName"] = f"{owner.name}-"
    new_pod["metadata"]["labels"] = {
        **new_pod["metadata"].get("labels", {}),
        NAME_LABEL: name,
        INDEX_LABEL: str(number),
        HASH_LABEL: revision,
    }
    spec = {**new_pod["spec"], "hostname": name}
    if owner.spec.get("serviceName"):
        spec["subdomain"] = owner.spec["serviceName"]
    templates = get_claim_templates(owner)
    if templates:
        spec["volumes"] = _merge_claim_volumes(owner.name, templates, number, spec.get("volumes") or ())
    return {**new_pod, "spec": spec}


def _merge_claim_volumes(
    owner_name: str, templates: Sequence[Object], number: int, template_volumes: Sequence[Object]
) -> list[Object]:
    """The volumes of the claims, which replace volumes of the same name in the template."""
    claimed = {template["metadata"]["name"]: format_claim_name(template, owner_name, number) for template in templates}
    claim_volumes = [{"name": name, "persistentVolumeClaim": {"claimName": claim}} for name, claim in claimed.items()]
    return claim_volumes + [volume for volume in template_volumes if volume.get("name") not in claimed]


def make_claim(owner: View, template: Object, number: int, references: list[Object]) -> Object:
    template_metadata = template.get("metadata") or {}
    selected = (owner.spec.get("selector") or {}).get("matchLabels") or {}
    metadata: Object = {
        "name": format_claim_name(template, owner.name, number),
        "namespace": owner.namespace,
        "labels": {**(template_metadata.get("labels") or {}), **selected},
    }
    if template_metadata.get("annotations"):
        metadata["annotations"] = template_metadata["annotations"]
    if references:
        metadata["ownerReferences"] = references
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": metadata,
        "spec": template.get("spec") or {},
    }


def retention_owner_references(
    wanted: StatefulSetInfo, owner: View, pod: View | None, *, condemned: bool
) -> list[Object]:
    """The owners of a claim under the retention policy: the StatefulSet, the pod that is scaled away, or none."""
    if wanted.delete_when_scaled and condemned and pod is not None:
        return [build_controller_reference(pod)]
    if wanted.delete_when_deleted:
        return [build_controller_reference(owner)]
    return []


def has_conflicting_controller(claim: View, owner: View, pod: View) -> bool:
    """Whether the retention policy cannot apply to a claim, because the claim belongs to another object."""
    set_info = owner.memoize(read_statefulset_info)
    is_foreign = claim.owner is not None and claim.owner.uid not in (owner.uid, pod.uid)
    return is_foreign and (set_info.delete_when_deleted or set_info.delete_when_scaled)


def merge_claim_owners(
    current: list[Object], references: list[Object], owner: View, pod_name: str, pod_uid: str
) -> list[Object]:
    """The ``current`` owners of a claim, with ``references`` in place of the StatefulSet and its pod.

    The retention policy does not apply to a claim that another object controls, or that belongs to an earlier
    StatefulSet or pod of the same name. ``pod_uid`` is empty if the pod does not exist yet.
    """
    uids = {("StatefulSet", owner.name): owner.uid, ("Pod", pod_name): pod_uid}
    own = [reference for reference in current if (reference["kind"], reference["name"]) in uids]
    others = [reference for reference in current if reference not in own]
    if any(reference["uid"] not in uids.values() for reference in own):
        return current
    if any(reference.get("controller") for reference in others):
        return others
    return current if own == references else [*others, *references]
