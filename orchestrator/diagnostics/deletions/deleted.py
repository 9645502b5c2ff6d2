"""Who deleted an object, and why, from its recorded versions."""

import shlex
from collections.abc import Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import MIRROR
from orchestrator.apimachinery.timestamps import parse_time, rfc3339
from orchestrator.client import kinds
from orchestrator.client.kinds import DEPLOYMENTS, NODES, Kind
from orchestrator.diagnostics.pod import DISRUPTION_TEXTS
from orchestrator.diagnostics.search import RootCause, Search, get_object, is_missing
from orchestrator.diagnostics.text import describe_writer, find_condition, format_namespace_flag, suggest_replacement

BUILT_IN_KINDS = {kind.kind: kind for kind in vars(kinds).values() if isinstance(kind, Kind)}


def explain_deleted(title: str, where: str, versions: Sequence[Object]) -> Search[RootCause | None]:
    """Explains the deletion of ``title``; None without ``versions``. ``where`` is " in <namespace>" or ""."""
    if not versions:
        return None
    marked = [
        version
        for version in versions
        if version.get("deleted") or version["object"]["metadata"].get("deletionTimestamp")
    ]
    last = (marked or versions)[0 if marked else -1]
    meta = last["object"]["metadata"]
    timestamp = rfc3339(parse_time(last["time"])) if last.get("time") else meta.get("deletionTimestamp")
    prefix = f"{title} no longer exists{where}"
    if marked:
        prefix += f": {describe_writer(last['by'])} deleted it{f' at {timestamp}' if timestamp else ''}"
    node = (last["object"].get("spec") or {}).get("nodeName")
    if node and last["by"].endswith("/pod-garbage-collector") and (yield from is_missing(NODES, node)):
        next_step = "Its workload replaces it, if it has one; otherwise create it again, for another node."
        return RootCause(f"{prefix}, because its node {node} does not exist (spec.nodeName)", next_step)
    if MIRROR in (meta.get("annotations") or {}) and last["by"].startswith("system:node:"):
        return RootCause(
            f"{prefix}. It was a static pod, and its node has no valid manifest for it now",
            f"Look into the staticPodPath of {node}. This names a manifest that is invalid: podium why node/{node}",
        )
    disrupted = find_condition(last["object"], "DisruptionTarget") if title.startswith("pod/") else None
    if disrupted is not None and disrupted["status"] == "True":
        return RootCause(
            f"{prefix}. It {DISRUPTION_TEXTS.get(disrupted.get('reason', ''), 'was disrupted')}",
            suggest_replacement(last["object"]),
        )
    owners = meta.get("ownerReferences") or ()
    owner = next((reference for reference in owners if reference.get("controller")), next(iter(owners), None))
    if owner is None:
        command = f"podium undelete{format_namespace_flag(last['object'])} {shlex.quote(title)}"
        return RootCause(prefix, f"Create it again: {command}")
    return (yield from _explain_by_owner(prefix, owner, meta.get("namespace", "")))


def _explain_by_owner(prefix: str, owner: Object, namespace: str) -> Search[RootCause]:
    parent, kind = f"{owner['kind'].lower()}/{owner['name']}", BUILT_IN_KINDS.get(owner["kind"])
    flag = format_namespace_flag({"metadata": {"namespace": namespace or "default"}})
    if kind is None:
        return RootCause(f"{prefix}; it belonged to {parent}", f"podium why{flag} {shlex.quote(parent)}")
    live_owner = yield from get_object(kind, owner["name"], namespace)
    if live_owner is None and not (yield from is_missing(kind, owner["name"], namespace)):
        return RootCause(f"{prefix}; it belonged to {parent}", f"podium why{flag} {shlex.quote(parent)}")
    if live_owner is None or live_owner["metadata"]["uid"] != owner["uid"]:
        return RootCause(
            f"{prefix}, because its owner {parent} (metadata.ownerReferences) is gone",
            f"Create {parent} first, and leave ownerReferences to controllers.",
        )
    grandparent = next(
        (reference for reference in live_owner["metadata"].get("ownerReferences") or () if reference.get("controller")),
        None,
    )
    replicas = (live_owner.get("spec") or {}).get("replicas")
    if not replicas and grandparent is not None and grandparent["kind"] == DEPLOYMENTS.kind:
        return RootCause(
            f"{prefix}, because deployment/{grandparent['name']} has replaced {parent} by another template, "
            "or needs no pods",
            f"See who changed it: podium history{flag} deployment/{grandparent['name']}",
        )
    if replicas is not None:
        return RootCause(
            f"{prefix}, and {parent} has its {replicas} pods without it (spec.replicas)",
            f"podium history{flag} {parent}",
        )
    return RootCause(f"{prefix}; it belonged to {parent}", f"podium why{flag} {shlex.quote(parent)}")
