"""The registry of the stories, and builders for their objects."""

from collections.abc import Callable
from dataclasses import dataclass, field

STORIES = {}


@dataclass(frozen=True)
class Story:
    play: Callable
    nodes: int = 1
    uses_tasks: bool = False
    """Whether the kubelets run a task for each pod, as on real runtimes."""
    includes_start: bool = False
    """Whether the calls of the cluster's start are failed too."""
    prepare: Callable | None = None
    """Changes the cluster's runtime before its start."""
    fatal_operations: tuple = ()
    """The operations whose failure may end the story with that error."""
    allowances: dict = field(default_factory=dict)
    """For a pattern of cases, the patterns of the facts that the same failure changes in Kubernetes too."""


def story(*, both_models=False, **options):
    def register(play):
        name = play.__name__.replace("_", "-")
        STORIES[name] = Story(play, **options)
        if both_models:
            STORIES[f"{name}-in-tasks"] = Story(play, uses_tasks=True, **options)
        return play

    return register


def build_object(kind, name, metadata=None, **fields):
    """``kind`` includes the API version, as in "apps/v1/Deployment"."""
    version, _, kind = kind.rpartition("/")
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, **(metadata or {})}, **fields}


def build_container(name="main", image="app:1", **fields):
    return {"name": name, "image": image, **fields}


def build_template(app, *containers, **spec):
    spec = {"containers": list(containers or [build_container()]), "terminationGracePeriodSeconds": 5, **spec}
    return {"metadata": {"labels": {"app": app}}, "spec": spec}


def build_pod(name, *containers, **spec):
    return build_object("v1/Pod", name, **build_template(name, *containers, **spec))


def build_workload(kind, name, image="app:1", **spec):
    template = build_template(name, build_container(image=image))
    spec = {"selector": {"matchLabels": {"app": name}}, "template": template, **spec}
    return build_object(f"apps/v1/{kind}", name, spec=spec)


def has_status(**fields):
    """A goal: the status describes the latest generation, and has these values. A missing field counts as 0."""

    def is_met(obj):
        status, generation = obj.get("status") or {}, obj.metadata.get("generation")
        is_current = status.get("observedGeneration", generation) == generation
        return is_current and all(status.get(name, 0) == value for name, value in fields.items())

    return is_met
