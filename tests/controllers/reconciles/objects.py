"""Builds objects from short descriptions, such as ``pod a: {status.phase: Failed, owner: job web}``.

A description is a merge patch on the kind's entry in ``templates.yaml``, and its keys are dotted paths. The uid of
``pod a`` is ``pod-a``. ``now`` and ``now-30`` stand for timestamps. ``expand_field`` has the other abbreviations.
"""

import re
from functools import cache, reduce
from pathlib import Path

import yaml

from actors.testing.loop import EPOCH
from orchestrator.apimachinery.patch import merge_patch
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.kinds import HORIZONTALPODAUTOSCALERS, Kind
from orchestrator.client.served_kinds import list_built_in_kinds
from orchestrator.controllers.stages.controllers import STAGES
from tests.controllers.views import view

SHORT_NAMES = {"PersistentVolume": "pv", "PersistentVolumeClaim": "pvc", "CustomResourceDefinition": "crd"}
SHORT_NAMES |= {
    "PodDisruptionBudget": "pdb",
    "ReplicaSet": "rs",
    "HorizontalPodAutoscaler": "hpa",
    "StorageVersionMigration": "migration",
}
METADATA_FIELDS = ("labels", "annotations", "finalizers", "uid", "generation", "ownerReferences", "creationTimestamp")
WIDGETS = Kind("example.com", "v1", "widgets", "Widget")
GADGETS = Kind("example.com", "v1", "gadgets", "Gadget", namespaced=False)


@cache
def load_yaml(name):
    return yaml.load((Path(__file__).parent / name).read_text(), yaml.CSafeLoader)


@cache
def load_kinds():
    # A later version replaces the first.
    kinds = *list_built_in_kinds(), HORIZONTALPODAUTOSCALERS, STAGES, WIDGETS, GADGETS
    return {SHORT_NAMES.get(kind.kind, kind.kind.lower()): kind for kind in kinds}


def build_reference(kind_name, name, uid=""):
    kind = load_kinds()[kind_name]
    return {"apiVersion": kind.api_version, "kind": kind.kind, "name": name, "uid": uid or f"{kind_name}-{name}"}


def expand_field(path, value):
    if path == "deleting":
        return {"metadata": {"deletionTimestamp": "now", "deletionGracePeriodSeconds": 30}}
    if path == "owner":  # "KIND NAME [UID]", or a list that ends with the controller.
        titles = [value] if isinstance(value, str) else value or ()
        references = [
            build_reference(*title.split()) | dict.fromkeys(("controller", "blockOwnerDeletion"), title == titles[-1])
            for title in titles
        ]
        path, value = "ownerReferences", references or None
    if path == "conditions":  # By type: the status, or the fields of the condition.
        entries = {name: entry if isinstance(entry, dict) else {"status": str(entry)} for name, entry in value.items()}
        defaults = {"status": "True", "reason": "Given", "lastTransitionTime": "now"}
        path, value = "status.conditions", [{"type": name, **defaults, **entry} for name, entry in entries.items()]
    return reduce(lambda inner, name: {name: inner}, reversed(split_path(path)), value)


def split_path(path):
    names = path.split(".")
    return ["metadata", *names] if names[0] in METADATA_FIELDS else names


def resolve_times(value, now):
    if isinstance(value, dict):
        return {name: resolve_times(item, now) for name, item in value.items()}
    if isinstance(value, list):
        return [resolve_times(item, now) for item in value]
    is_time = isinstance(value, str) and re.fullmatch(r"now([+-]\d+)?", value)
    return rfc3339(now + int(value[3:] or 0)) if is_time else value


def apply_descriptions(obj, descriptions, now):
    patches = (expand_field(*field) for description in descriptions for field in description.items())
    return reduce(merge_patch.apply, (resolve_times(patch, now) for patch in patches), obj)


def build_object(title, *descriptions, now=EPOCH):
    kind_name, name = title.split()
    kind = load_kinds()[kind_name]
    metadata = {"name": name, "uid": f"{kind_name}-{name}", "generation": 1, "creationTimestamp": rfc3339(now)}
    metadata |= {"namespace": "default"} if kind.namespaced else {}
    obj = {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": metadata}
    return apply_descriptions(obj, (load_yaml("templates.yaml").get(kind_name, {}), *descriptions), now)


def build_view(title, *descriptions):
    return view(build_object(title, *descriptions))
