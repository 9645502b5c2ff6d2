"""The objects of the setup, and what installing them in a new cluster takes for granted. Pure."""

from collections.abc import Iterable

from orchestrator.apimachinery.encoded import Object
from orchestrator.embedding.kind_names import builtin_kinds_by_name, kind_of_object
from orchestrator.testing.explore.sources import Step, find_release_namespace

INITIAL_NAMESPACES = {"default", "kube-system", "kube-public", "kube-node-lease"}
FIRST_KINDS = ("Namespace", "CustomResourceDefinition")


class Installation:
    """The methods change ``steps`` and their objects, and add what they have assumed to ``notes``."""

    def __init__(self, steps: list[Step]) -> None:
        self.steps = steps
        self.notes: list[str] = []
        for step in steps:
            step.objects.sort(key=lambda obj: obj["kind"] not in FIRST_KINDS)
        self.assign_release_namespaces(steps)

    @property
    def objects(self) -> list[Object]:
        return [obj for step in self.steps for obj in step.objects]

    def select(self, *kinds: str) -> list[Object]:
        """The objects of these built-in kinds."""
        return [obj for obj in self.objects if obj["kind"] in kinds and kind_of_object(obj)]

    def assign_namespace(self, objects: Iterable[Object], namespace: str) -> bool:
        """Act like ``kubectl apply --namespace``. Returns whether an object had no namespace."""
        unassigned = [obj for obj in objects if not obj["metadata"].get("namespace") and self._is_namespaced(obj)]
        for obj in unassigned:
            obj["metadata"]["namespace"] = namespace
        return bool(unassigned)

    def assign_release_namespaces(self, steps: Iterable[Step]) -> None:
        """Unlike ``helm install``, ``helm template`` leaves out the namespace unless a template names it."""
        for step in steps:
            if namespace := find_release_namespace(step.source):
                self.assign_namespace(step.objects, namespace)

    def add_missing_namespaces(self) -> None:
        known = set(INITIAL_NAMESPACES)
        for step in self.steps:
            known |= {obj["metadata"]["name"] for obj in step.objects if obj["kind"] == "Namespace"}
            for name in sorted({get_namespace(obj) for obj in step.objects if self._is_namespaced(obj)} - known):
                step.objects.insert(0, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
                self.notes.append(f"the namespace {name} is added, because no manifest has it")
                known.add(name)

    def find_absent_groups(self) -> list[str]:
        """The API groups of add-ons: the setup has objects of these groups, but no definition."""
        present = {kind.group for kind in builtin_kinds_by_name().values()}
        present |= {spec.get("group", "") for spec in self._list_definitions()}
        # The group of a custom resource has a dot, so "app/v1" is a mistake.
        absent = [obj for obj in self.objects if "." in get_group(obj) and get_group(obj) not in present]
        if absent:
            kinds = ", ".join(sorted({f"{obj['kind']}.{get_group(obj)}" for obj in absent}))
            has_command = any(step.action == "run" for step in self.steps)
            reason = "unless a command installs their add-on" if has_command else "because their add-on is absent"
            self.notes.append(f"these kinds are skipped, {reason}: {kinds}")
        return sorted(set(map(get_group, absent)))

    def _list_definitions(self) -> list[Object]:
        return [obj.get("spec") or {} for obj in self.select("CustomResourceDefinition")]

    def _is_namespaced(self, obj: Object) -> bool:
        if kind := kind_of_object(obj):
            return kind.namespaced
        return not any(
            (spec.get("group"), (spec.get("names") or {}).get("kind")) == (get_group(obj), obj["kind"])
            for spec in self._list_definitions()
            if spec.get("scope") == "Cluster"
        )


def get_group(obj: Object) -> str:
    return str(obj["apiVersion"]).rpartition("/")[0]


def get_namespace(obj: Object) -> str:
    return obj["metadata"].get("namespace") or "default"


def format_key(obj: Object) -> str:
    return f"{get_namespace(obj)}/{obj['metadata']['name']}"
