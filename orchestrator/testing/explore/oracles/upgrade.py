"""Finds the pods that an upgrade of the operator has replaced, and the fields that caused it. Pure."""

from collections.abc import Iterator, Mapping

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import controller_of
from orchestrator.testing.explore.oracles.masking import Masker, flatten_fields
from orchestrator.testing.explore.oracles.objects import show_value
from orchestrator.testing.explore.records import Difference, Rank

ObjectsByUid = Mapping[str, Object]


def list_replaced_pods(before: ObjectsByUid, after: ObjectsByUid, masker: Masker) -> Iterator[Difference]:
    successors = {masker.format_title(obj): obj for obj in after.values()}
    for uid, pod in before.items():
        if (pod["apiVersion"], pod["kind"]) != ("v1", "Pod") or pod["status"].get("phase") in ("Succeeded", "Failed"):
            continue
        if uid in after and "deletionTimestamp" not in after[uid]["metadata"]:
            continue
        workload = _find_workload(pod, before)
        title, prefix = masker.format_title(workload), "" if workload is pod else "spec.template"
        if (successor := successors.get(title)) is None:
            causes = {"replaced": f"{title} is deleted"}
        else:
            old, new = (_flatten_template(obj, prefix, masker) for obj in (workload, successor))
            causes = {
                path: f"{path} of {title} changes from {show_value(old.get(path), new.get(path))} "
                f"to {show_value(new.get(path), old.get(path))}"
                for path in old.keys() | new.keys()
                if old.get(path) != new.get(path)
            }
        for path, cause in (causes or {"replaced": f"the operator deletes it or {title}"}).items():
            text = f"pod/{pod['metadata']['name']} is replaced, because {cause}"
            yield Difference(Rank.FIELD, masker.format_title(pod), path, text)


def _find_workload(obj: Object, objects: ObjectsByUid) -> Object:
    """The outermost built-in workload that controls ``obj``, or else ``obj``."""
    owner = controller_of(obj["metadata"])
    if owner is None or owner["uid"] not in objects or (owner["apiVersion"] != "apps/v1" and owner["kind"] != "Job"):
        return obj
    return _find_workload(objects[owner["uid"]], objects)


def _flatten_template(obj: Object, prefix: str, masker: Masker) -> dict[str, str]:
    """A template is not masked, because a new time in an annotation is a usual cause."""
    if prefix:
        return dict(flatten_fields(obj["spec"]["template"], prefix))
    return {path: value for path, value in masker.mask_object(obj).fields.items() if path.startswith("spec.")}
