"""Chooses what one cycle of ``churnConfig`` deletes and creates again."""

import math
import random
from collections.abc import Collection, Sequence
from dataclasses import dataclass

from orchestrator.bench.burner.job_file import Job
from orchestrator.bench.burner.plan import Step, format_namespace
from orchestrator.client.protocol import Target


@dataclass(frozen=True, slots=True)
class CreatedObject:
    step: Step
    iteration: int
    target: Target
    uid: str


def choose_namespaces(job: Job, namespaces: Sequence[str]) -> Sequence[str]:
    """A random range of consecutive namespaces. Iterations that share an object are chosen together."""
    unit = max((spec.repeat_every_n_iterations for spec in job.objects), default=1)
    count = math.ceil(_compute_share(job, len(namespaces)) / unit) * unit
    first = random.randrange(0, max(len(namespaces) - count, 0) + 1, unit)
    return namespaces[first : first + count]


def list_objects_of_namespaces(
    job: Job, objects: Collection[CreatedObject], namespaces: Collection[str]
) -> list[CreatedObject]:
    """The objects in these namespaces, and the cluster-scoped objects of the same iterations."""
    return [obj for obj in objects if (obj.target.namespace or format_namespace(job, obj.iteration)) in namespaces]


def choose_oldest_objects(job: Job, objects: Collection[CreatedObject]) -> list[CreatedObject]:
    """The job's share of the objects of each template. ``objects`` are in the order of their creation."""
    groups = [[obj for obj in objects if obj.step.spec is spec] for spec in job.objects if spec.churn]
    return [obj for group in groups for obj in group[: _compute_share(job, len(group))]]


def _compute_share(job: Job, total: int) -> int:
    return max(job.churn_config.percent * total // 100, 1)
