"""Who deleted an object, and why, from its recorded versions."""

from __future__ import annotations

from collections.abc import Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import MIRROR
from orchestrator.apimachinery.timestamps import parse_time, rfc3339
from orchestrator.client import kinds
from orchestrator.client.kinds import DEPLOYMENTS, NODES, Kind
from orchestrator.why.pod import DISRUPTED
from orchestrator.why.search import Reason, Search, get, lacks
from orchestrator.why.text import author, condition, place

BUILT_IN = {one.kind: one for one in vars(kinds).values() if isinstance(one, Kind)}


def why_gone(title: str, where: str, versions: Sequence[Object]) -> Search[Reason | None]:
    """Explains the deletion of ``title``; None without ``versions``. ``where`` is " in <namespace>" or ""."""
    if not versions:
        return None
    marked = [one for one in versions if one.get("deleted") or one["object"]["metadata"].get("deletionTimestamp")]
    last = (marked or versions)[0 if marked else -1]
    meta = last["object"]["metadata"]
    moment = rfc3339(parse_time(last["time"])) if last.get("time") else meta.get("deletionTimestamp")
    said = f"{title} no longer exists{where}"
    if marked:
        said += f": {author(last['by'])} deleted it{f' at {moment}' if moment else ''}"
    node = (last["object"].get("spec") or {}).get("nodeName")
    if node and last["by"].endswith("/pod-garbage-collector") and (yield from lacks(NODES, node)):
        again = "Its workload replaces it, if it has one; otherwise create it again, for another node."
        return Reason(f"{said}, because its node {node} does not exist (spec.nodeName)", again)
    if MIRROR in (meta.get("annotations") or {}) and last["by"].startswith("system:node:"):
        return Reason(
            f"{said}. It was a static pod, and its node has no valid manifest for it now",
            f"Look into the staticPodPath of {node}; podium why node/{node} names a manifest that is invalid.",
        )
    disrupted = condition(last["object"], "DisruptionTarget") if title.startswith("pod/") else None
    if disrupted is not None and disrupted["status"] == "True":
        return Reason(
            f"{said}. It {DISRUPTED.get(disrupted.get('reason', ''), 'was disrupted')}",
            "Its workload replaces it, if it has one; otherwise create it again.",
        )
    owners = meta.get("ownerReferences") or ()
    owner = next((one for one in owners if one.get("controller")), next(iter(owners), None))
    if owner is None:
        return Reason(said, f"podium undelete{place(last['object'])} {title} creates it again.")
    return (yield from _by_owner(said, owner, meta.get("namespace", "")))


def _by_owner(said: str, owner: Object, namespace: str) -> Search[Reason]:
    parent, kind = f"{owner['kind'].lower()}/{owner['name']}", BUILT_IN.get(owner["kind"])
    if kind is None:
        return Reason(f"{said}; it belonged to {parent}", f"podium why {parent}")
    alive = yield from get(kind, owner["name"], namespace)
    if alive is None and not (yield from lacks(kind, owner["name"], namespace)):
        return Reason(f"{said}; it belonged to {parent}", f"podium why {parent}")
    if alive is None or alive["metadata"]["uid"] != owner["uid"]:
        return Reason(
            f"{said}, because its owner {parent} (metadata.ownerReferences) is gone",
            f"Create {parent} first, and leave ownerReferences to controllers.",
        )
    above = next((one for one in alive["metadata"].get("ownerReferences") or () if one.get("controller")), None)
    replicas = (alive.get("spec") or {}).get("replicas")
    if not replicas and above is not None and above["kind"] == DEPLOYMENTS.kind:
        return Reason(
            f"{said}, because deployment/{above['name']} has replaced {parent} by another template, or needs no pods",
            f"podium history deployment/{above['name']} shows who changed it.",
        )
    if replicas is not None:
        return Reason(
            f"{said}, and {parent} has its {replicas} pods without it (spec.replicas)", f"podium history {parent}"
        )
    return Reason(f"{said}; it belonged to {parent}", f"podium why {parent}")
