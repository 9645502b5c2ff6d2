"""Renders every object and patch of a job file before the run, so that templates cost no measured time."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from orchestrator.api.files.manifests import describe_missing_identity, parse_documents
from orchestrator.api.files.syntax import FileSyntaxError
from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.apimachinery.gotemplate.values import format_value
from orchestrator.bench.burner.job_file import Job, JobFile, ObjectSpec
from orchestrator.bench.burner.readiness import Rule, compile_status_rule
from orchestrator.bench.burner.templates import TemplateFile
from orchestrator.bench.failure import BenchmarkError

JOB_LABEL = "kube-burner.io/job"
RUN_LABEL = "kube-burner.io/runid"
POD_TEMPLATE_LABELS = ("spec", "template", "metadata", "labels")
INHERITED_LABEL_PATHS: dict[str, list[tuple[str, ...]]] = {
    "DaemonSet": [POD_TEMPLATE_LABELS],
    "Deployment": [POD_TEMPLATE_LABELS],
    "ReplicaSet": [POD_TEMPLATE_LABELS],
    "StatefulSet": [POD_TEMPLATE_LABELS, ("spec", "selector", "matchLabels")],
}
"""The places to which kube-burner copies the labels of an object."""


@dataclass(frozen=True, slots=True)
class Step:
    """One object to create, or one patch, deletion or read for all objects that ``spec`` selects."""

    spec: ObjectSpec
    status_rule: Rule | None
    api_version: str
    kind: str
    body: bytes = b""
    name: str = ""
    namespace: str = ""
    """The namespace in the template. If it is empty, the object goes into the namespace of its iteration."""


@dataclass(frozen=True, slots=True)
class JobPlan:
    job: Job
    run_id: str
    iterations: list[list[Step]]

    def list_distinct_steps(self) -> list[Step]:
        """One step for each entry of ``objects``, kind and fixed namespace."""
        steps = (step for iteration in self.iterations for step in iteration)
        return list({(id(step.spec), step.api_version, step.kind, step.namespace): step for step in steps}.values())


def format_labels(labels: Mapping[str, Any]) -> dict[str, str]:
    return {name: format_value(value) for name, value in labels.items()}


def format_selector(labels: Mapping[str, Any]) -> str:
    return ",".join(f"{name}={value}" for name, value in format_labels(labels).items())


def format_namespace(job: Job, iteration: int) -> str:
    if job.namespace and job.namespaced_iterations:
        return f"{job.namespace}-{iteration // job.iterations_per_namespace}"
    return job.namespace


def build_job_labels(job: Job, run_id: str) -> dict[str, str]:
    return {JOB_LABEL: job.name, RUN_LABEL: run_id, "kube-burner.io/uuid": run_id}


@dataclass(slots=True)
class Planner:
    """Plans the jobs of one file in their order. ``folder`` is the folder of the file."""

    file: JobFile
    folder: Path
    run_id: str
    _applied_labels: dict[tuple[str, ...], dict[str, str]] = field(default_factory=dict)
    """The labels of each applied object. A later apply keeps them, so that it can be a write that changes nothing."""

    def plan_job(self, job: Job) -> JobPlan:
        """Raises ``BenchmarkError``."""
        iterations: list[list[Step]] = [[] for _ in range(1 if job.job_type == "delete" else job.job_iterations)]
        libraries = [self._find_file(name) for name in self.file.settings.function_templates]
        for index, spec in enumerate(job.objects):
            rule = compile_status_rule(spec.wait_options.custom_status_paths)
            if job.job_type in ("delete", "read"):
                for steps in iterations:
                    steps.append(Step(spec, rule, spec.api_version, spec.kind))
                continue
            template = TemplateFile(self._find_file(spec.object_template), libraries)
            for iteration, steps in enumerate(iterations):
                if job.job_type == "patch":
                    patch = self._render_documents(template, job, spec, iteration, 0)[0]
                    steps.append(Step(spec, rule, spec.api_version, spec.kind, encode_part(patch)))
                elif not (iteration and spec.run_once) and iteration % spec.repeat_every_n_iterations == 0:
                    steps += [
                        _build_step(spec, rule, obj) for obj in self._render_objects(template, job, index, iteration)
                    ]
        return JobPlan(job, self.run_id, iterations)

    def _find_file(self, name: str) -> Path:
        """kube-burner reads from the current directory. The folder of the job file is tried first."""
        return self.folder / name if (self.folder / name).exists() or not Path(name).exists() else Path(name)

    def _render_objects(self, template: TemplateFile, job: Job, index: int, iteration: int) -> Iterator[Object]:
        spec = job.objects[index]
        for replica in range(1, spec.replicas + 1):
            numbers = {"index": index, "job-iteration": iteration, "replica": replica, "group": 0}
            own_labels = {f"kube-burner.io/{name}": str(number) for name, number in numbers.items()}
            for obj in self._render_documents(template, job, spec, iteration, replica):
                if problem := describe_missing_identity(obj, require_name=job.job_type == "apply"):
                    raise BenchmarkError(f"{template.path}: {problem}")
                labels = build_job_labels(job, self.run_id) | own_labels
                metadata = _find_map(obj, ("metadata",), template.path)
                if job.job_type == "apply":
                    namespace = metadata.get("namespace") or format_namespace(job, iteration)
                    key = (obj["apiVersion"], obj["kind"], str(namespace), metadata["name"])
                    labels = self._applied_labels.setdefault(key, labels)
                metadata["labels"] = labels | _find_map(metadata, ("labels",), template.path)
                for path in INHERITED_LABEL_PATHS.get(obj["kind"], ()):
                    _find_map(obj, path, template.path).update(metadata["labels"])
                yield obj

    def _render_documents(
        self, template: TemplateFile, job: Job, spec: ObjectSpec, iteration: int, replica: int
    ) -> list[Any]:
        values = {"JobName": job.name, "UUID": self.run_id, "RunID": self.run_id, "Replica": replica}
        values |= {"Iteration": iteration // spec.repeat_every_n_iterations, **spec.input_vars}
        text = template.render(values, allow_missing=job.default_missing_keys_with_zero)
        try:
            documents = [document for document in parse_documents(text) if document is not None]
        except FileSyntaxError as error:
            raise BenchmarkError(f"{template.path}, rendered for iteration {iteration}: {error}") from error
        if not documents:
            raise BenchmarkError(f"{template.path} is empty when it is rendered for iteration {iteration}")
        return documents


def _build_step(spec: ObjectSpec, rule: Rule | None, obj: Object) -> Step:
    name, namespace = (str(obj["metadata"].get(key) or "") for key in ("name", "namespace"))
    return Step(spec, rule, obj["apiVersion"], obj["kind"], encode_part(obj), name, namespace)


def _find_map(obj: Object, path: tuple[str, ...], source: Path) -> Object:
    """The map at ``path``, which is created if it is missing."""
    for name in path:
        obj[name] = obj.get(name) or {}
        obj = obj[name]
        if not isinstance(obj, dict):
            raise BenchmarkError(f"{source}: {name} must be a mapping")
    return obj
