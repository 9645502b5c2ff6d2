"""Warns when a ``Behaviour`` does not do to a container what its author probably expects."""

import logging
import warnings
from collections.abc import Iterator
from fnmatch import fnmatchcase

from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.kubelet.pods.pod import Container, Pod
from orchestrator.kubelet.runtime.behaviour import (
    COMPLETED,
    DEFAULT,
    JOB_LABEL,
    READINESS_FIELDS,
    Behaviour,
    compute_run_seconds,
    list_named_fields,
)
from orchestrator.kubelet.runtime.notices import Cause
from orchestrator.kubelet.runtime.runtime import ContainerRole
from orchestrator.kubelet.runtime.simulated_world import SimulatedWorld

MAX_WARNINGS = 100


class BehaviourChecker:
    """Checks the containers of all simulated nodes, and gives each warning once for each image."""

    def __init__(self, world: SimulatedWorld) -> None:
        self._world = world
        self._warnings: set[str] = set()

    def check_container(self, pod: Pod, container: Container) -> None:
        """Raises ``ImageFailure`` if the pull fails by the pod's labels. Only this caller knows the pull policy too."""
        labels = self._world.labels.get(pod.metadata.uid, {})
        rule = self._world.behaviours.find_rule(container.image, labels)
        behaviour = rule.behaviour
        if behaviour.pull_error:
            raise self._world.fail_pull(rule, container.image, container.image_pull_policy)
        if behaviour is DEFAULT or behaviour is COMPLETED:
            for pattern in self._world.behaviours.image_patterns:
                if _is_near_miss(pattern, container.image):
                    self._warn(f"{pattern!r} does not match the image {container.image!r}; include registry and tag")
        elif container not in pod.init_containers():
            for problem in _iter_problems(behaviour, pod, container, is_job=JOB_LABEL in labels):
                self._warn(f"the Behaviour of image {container.image!r} {problem}")

    def report_missing_driver(self, driver: str, volume: str) -> None:
        self._world.record.add(Cause.VOLUME, f"the CSI driver {driver} of its volume {volume}")

    def _warn(self, message: str) -> None:
        if message in self._warnings or len(self._warnings) >= MAX_WARNINGS:
            return
        self._warnings.add(message)
        try:
            warnings.warn(message, stacklevel=1)
        except UserWarning:  # A filter has turned the warning into an error, which would only restart the kubelet.
            logging.getLogger(__name__).warning(message)


@bounded_cache(1024)
def _is_near_miss(pattern: str, image: str) -> bool:
    """Whether ``pattern`` would match ``image`` but for the image's registry, tag or digest."""
    wider_patterns = (f"*/{pattern}", f"{pattern}[:@]*", f"*/{pattern}[:@]*", pattern.removesuffix(":*"))
    return not fnmatchcase(image, pattern) and any(fnmatchcase(image, wider) for wider in wider_patterns)


def _iter_problems(behaviour: Behaviour, pod: Pod, container: Container, *, is_job: bool) -> Iterator[str]:
    named_fields = list_named_fields(behaviour)
    if container.readiness_probe is None and container.startup_probe is None:
        for field in sorted(named_fields & READINESS_FIELDS):
            yield f"sets {field}, which has no effect without a readinessProbe"
    if "healthy_seconds" in named_fields and container.liveness_probe is None:
        yield "sets healthy_seconds, which has no effect without a livenessProbe"
    is_endless = compute_run_seconds(behaviour, ContainerRole.MAIN, is_job=is_job) is None
    if not is_endless or "play" in named_fields:
        return
    if is_job and behaviour.run_seconds is None:
        yield "has no run_seconds, so its Job never completes; set math.inf if that is intended"
    is_bare_task = not is_job and pod.spec.restart_policy != "Always"
    if is_bare_task and behaviour.run_seconds and behaviour.stop_exit_code is None:
        yield "makes its pod succeed when it is stopped; set stop_exit_code, or a finite run_seconds"
