"""Which volume suits a claim, and which pods, claims and volumes belong together. Pure."""

from collections.abc import Iterable, Iterator

from orchestrator.api.reason import Reason
from orchestrator.api.volumes import BETA_CLASS
from orchestrator.apimachinery.bounded_cache import PART_BYTES, bounded_cache
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.node_terms import matches_terms
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apimachinery.selectors import Selector, from_label_selector
from orchestrator.client.cache import Cache, mark_spec_index
from orchestrator.client.view import View

MAX_CACHED_SPECS = 2048
"""Size of the cache that records whether an encoded pod spec mentions claims."""

BY_CLAIM = "claims"
"""Index of pods: the keys of the claims that they use."""
BY_CLAIM_REF = "claimRef"
"""Index of volumes: the key of the claim in ``claimRef``."""
BY_PENDING_CLASS = "pending"
"""Index of unbound claims: their StorageClass."""
BY_VOLUME_NAME = "volumeName"
"""Index of claims: the volume in ``volumeName``."""
MISMATCH_MESSAGES = {
    "storageClassName": "storageClassName does not match",
    "volumeAttributesClassName": "volumeAttributesClassName does not match",
    "volumeMode": "incompatible volumeMode",
    "accessModes": "incompatible accessMode",
    "capacity": "requested PV is too small",
}


def get_storage_class_name(view: View) -> str:
    """The StorageClass of a claim or volume; "" for none."""
    return str(view.annotations.get(BETA_CLASS) or view.spec.get("storageClassName") or "")


@mark_spec_index
def list_pod_claim_keys(pod: View) -> tuple[str, ...]:
    """The keys of the claims that a pod uses. Most pods use none, which a search of their encoded spec shows."""
    if not _may_use_claims(pod.encoded.rest):
        return ()
    return tuple(f"{pod.namespace}/{name}" for name in _iter_claim_names(pod))


@bounded_cache(MAX_CACHED_SPECS, PART_BYTES)
def _may_use_claims(rest: bytes) -> bool:
    return b"persistentVolumeClaim" in rest or b"ephemeral" in rest


def _iter_claim_names(pod: View) -> Iterable[str]:
    for volume in pod.spec.get("volumes") or ():
        if "persistentVolumeClaim" in volume:
            yield volume["persistentVolumeClaim"]["claimName"]
        elif "ephemeral" in volume:
            yield f"{pod.name}-{volume['name']}"


def iter_claim_users(pods: Cache, claim_key: str) -> Iterator[View]:
    """The pods that use a claim. The iterator reads the live index, so it must not be used across an ``await``."""
    return filter(None, map(pods.get_key, pods.index(BY_CLAIM).get(claim_key, ())))


def index_by_claim_ref(volume: View) -> tuple[str, ...]:
    reference = volume.spec.get("claimRef")
    return (f"{reference.get('namespace', '')}/{reference.get('name', '')}",) if reference else ()


def index_pending_by_class(claim: View) -> tuple[str, ...]:
    return () if claim.status.get("phase") == "Bound" or claim.deleting else (get_storage_class_name(claim),)


def index_by_volume_name(claim: View) -> tuple[str, ...]:
    name = claim.spec.get("volumeName")
    return (name,) if name else ()


def is_reserved_for(volume: View, claim: View) -> bool:
    """Whether the volume's ``claimRef`` means this claim; without a uid in it, any claim of that name."""
    reference = volume.spec.get("claimRef") or {}
    name_matches = (reference.get("namespace"), reference.get("name")) == (claim.namespace, claim.name)
    return name_matches and reference.get("uid", "") in ("", claim.uid)


def build_claim_ref(claim: View) -> Object:
    """The ``claimRef`` that reserves a volume for this claim."""
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "namespace": claim.namespace,
        "name": claim.name,
        "uid": claim.uid,
        "resourceVersion": str(claim.revision),
    }


def get_requested_storage(claim: View) -> Quantity:
    requests = (claim.spec.get("resources") or {}).get("requests") or {}
    return Quantity.parse(requests.get("storage", "0"))


def get_volume_capacity(volume: View) -> Quantity:
    return Quantity.parse((volume.spec.get("capacity") or {}).get("storage", "0"))


def has_storage_class(claim: View) -> bool:
    """Whether the claim has chosen a StorageClass. The name "" is a choice too, of a volume without a class."""
    return claim.spec.get("storageClassName") is not None or BETA_CLASS in claim.annotations


def find_mismatch(volume: View, claim: View) -> str:
    """Why the volume does not suit the claim; "" if it does. The claim's selector is checked in ``choose_volume``."""
    if volume.deleting:
        return f'the volume is marked for deletion "{volume.name}"'
    return MISMATCH_MESSAGES.get(_find_mismatched_field(volume, claim), "")


def _find_mismatched_field(volume: View, claim: View) -> str:
    """The first field of the volume's spec that does not fit the claim; "" if all fit.

    A volume that is reserved for the claim may have any StorageClass.
    """
    if get_storage_class_name(volume) != get_storage_class_name(claim) and not is_reserved_for(volume, claim):
        return "storageClassName"
    for field, default in (("volumeAttributesClassName", ""), ("volumeMode", "Filesystem")):
        if volume.spec.get(field, default) != claim.spec.get(field, default):
            return field
    if not set(claim.spec.get("accessModes") or ()) <= set(volume.spec.get("accessModes") or ()):
        return "accessModes"
    return "capacity" if get_volume_capacity(volume) < get_requested_storage(claim) else ""


def explain_unusable_volume(volume: View, claim: View) -> Reason | None:
    """Why the claim cannot be bound to the volume on any node; None if it can."""
    title, holder = f"persistentvolume/{volume.name}", volume.spec.get("claimRef")
    if volume.deleting:
        return Reason(f"{title} is being deleted", "metadata.deletionTimestamp", title)
    if holder and not is_reserved_for(volume, claim):
        state = "is Released and still belongs" if volume.status.get("phase") == "Released" else "belongs"
        text = f"{title} {state} to persistentvolumeclaim/{holder.get('name')} in {holder.get('namespace')}"
        return Reason(text, "spec.claimRef", title)
    if field := _find_mismatched_field(volume, claim):
        offered, wanted = _format_field(volume, field), _format_field(claim, field)
        return Reason(f"{title} has {offered}, not {wanted}", f"spec.{field}", title)
    selector = None if holder or claim.spec.get("volumeName") else claim.spec.get("selector")
    if selector and not from_label_selector(selector).matches(volume.labels):
        return Reason(f"{title} lacks the labels {from_label_selector(selector)}", "spec.selector")
    return None


def _format_field(view: View, field: str) -> str:
    if field == "capacity":
        return str(get_volume_capacity(view) if field in view.spec else get_requested_storage(view))
    value = view.spec.get(field)
    return ",".join(value) if isinstance(value, list) else value or "none"


def is_reachable_from(volume: View, node: View | None) -> bool:
    """Whether the volume's node affinity allows ``node``; None: the node is not known yet."""
    required = ((volume.spec.get("nodeAffinity") or {}).get("required") or {}).get("nodeSelectorTerms")
    return node is None or matches_terms(required, node.name, node.labels)


def find_reserved_volume(claim: View, volumes: Iterable[View]) -> View | None:
    """The volume whose ``claimRef`` names the claim, if it suits the claim. The StorageClasses may differ."""
    for volume in volumes:
        if volume.deleting or not is_reserved_for(volume, claim):
            continue
        if volume.spec["claimRef"].get("uid") or not find_mismatch(volume, claim):
            return volume
    return None


def is_available(volume: View) -> bool:
    return not volume.deleting and not volume.spec.get("claimRef") and volume.status.get("phase") == "Available"


def read_claim_selector(claim: View) -> Selector:
    return from_label_selector(claim.spec.get("selector") or {})


def choose_volume(claim: View, volumes: Iterable[View], node: View | None) -> View | None:
    """Among the free volumes that suit the claim, the smallest of those with the fewest access modes."""
    selector = claim.memoize(read_claim_selector)
    available = [
        volume
        for volume in volumes
        if is_available(volume)
        and not find_mismatch(volume, claim)
        and is_reachable_from(volume, node)
        and selector.matches(volume.labels)
    ]
    return min(available, key=_rank_volume, default=None)


def _rank_volume(volume: View) -> tuple[int, int, str]:
    return len(volume.spec.get("accessModes") or ()), get_volume_capacity(volume).nanos, volume.name
