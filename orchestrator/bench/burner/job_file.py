"""Reads a kube-burner job file. Every field that is not declared here is refused by name, unless it only
exports results.

The names and defaults are those of kube-burner 2. The job type ``apply`` and the measurement ``conditionLatency`` are
Podium's additions.
"""

import os
import re
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import Annotated, Any, Literal, NamedTuple

import msgspec
from msgspec import Meta, Struct, field

from orchestrator.api.files.syntax import FileSyntaxError, load_yaml_document
from orchestrator.apimachinery.durations import parse_go_duration
from orchestrator.bench.burner.templates import TemplateFile, read_text_file
from orchestrator.bench.failure import BenchmarkError
from orchestrator.client.protocol import PatchType

Positive = Annotated[int, Meta(ge=1)]
DEFAULT_QPS, DEFAULT_BURST = 5.0, 10
"""The defaults of client-go, which kube-burner uses."""
KINDS_BY_MEASUREMENT = {"podLatency": "Pod", "jobLatency": "Job", "conditionLatency": ""}
POD_STAGES = ("Created", "PodScheduled", "PodReadyToStartContainers", "Initialized", "ContainersReady", "Ready")
JOB_NAME = re.compile(r"[a-z0-9]([-.a-z0-9]{0,61}[a-z0-9])?")


class Seconds(float):
    """A duration, which the file gives in Go's notation."""


class Threshold(Struct, rename="camel"):
    condition_type: str
    metric: Literal["P50", "P95", "P99", "Min", "Max", "Avg"]
    threshold: Seconds


class Measurement(Struct, rename="camel"):
    name: str
    kind: str = ""
    thresholds: list[Threshold] = []

    def __post_init__(self) -> None:
        if (self.name == "conditionLatency") != bool(self.kind):
            raise ValueError("the measurement conditionLatency needs a kind, and other measurements take none")
        self.kind = self.kind or KINDS_BY_MEASUREMENT[self.name]
        for threshold in self.thresholds:
            if self.name == "podLatency" and threshold.condition_type not in POD_STAGES:
                raise ValueError(f"conditionType {threshold.condition_type} is not one of {', '.join(POD_STAGES)}")


class StatusPath(Struct):
    key: str
    value: str | bool | int


class WaitOptions(Struct, rename="camel"):
    api_version: str = ""
    kind: str = ""
    label_selector: dict[str, str | bool | int] = {}
    custom_status_paths: list[StatusPath] = []


class ObjectSpec(Struct, rename="camel"):
    object_template: str = ""
    replicas: Annotated[int, Meta(ge=0)] = 1
    input_vars: dict[str, Any] = {}
    kind: str = ""
    api_version: str = "v1"
    patch_type: str = ""
    label_selector: dict[str, str | bool | int] = {}
    wait: bool = True
    wait_options: WaitOptions = field(default_factory=WaitOptions)
    run_once: bool = False
    repeat_every_n_iterations: Positive = 1
    churn: bool = True


class ChurnConfig(Struct, rename="camel"):
    cycles: Annotated[int, Meta(ge=0)] = 0
    duration: Seconds = Seconds(0)
    percent: Annotated[int, Meta(ge=0, le=100)] = 0
    delay: Seconds = Seconds(0)
    delete_delay: Seconds = Seconds(0)
    mode: Literal["namespaces", "objects"] = "namespaces"

    @property
    def is_enabled(self) -> bool:
        return bool(self.cycles or self.duration)


class Job(Struct, rename="camel"):
    name: str
    objects: list[ObjectSpec] = []
    job_type: Literal["create", "apply", "patch", "delete", "read"] = "create"
    job_iterations: Positive = 1
    job_iteration_delay: Seconds = Seconds(0)
    job_pause: Seconds = Seconds(0)
    qps: Annotated[float, Meta(ge=0)] = 0
    burst: Annotated[int, Meta(ge=0)] = 0
    namespace: str = ""
    namespaced_iterations: bool = True
    iterations_per_namespace: Positive = 1
    pre_create_namespaces: bool = False
    namespace_labels: dict[str, str | bool | int] = {}
    namespace_annotations: dict[str, str | bool | int] = {}
    max_wait_timeout: Seconds = Seconds(0)
    wait_for_deletion: bool = True
    pod_wait: bool = False
    wait_when_finished: bool = True
    cleanup: bool = True
    gc: bool = False
    verify_objects: bool = True
    error_on_verify: bool = True
    default_missing_keys_with_zero: bool = False
    execution_mode: Literal["parallel", "sequential"] = "parallel"
    object_delay: Seconds = Seconds(0)
    object_wait: bool = False
    measurements: list[Measurement] = []
    churn_config: ChurnConfig = field(default_factory=ChurnConfig)
    pre_load_images: bool | None = None
    pre_load_period: Seconds = Seconds(0)
    """Simulated nodes have no images to load. ``run`` refuses preloading for every other cluster."""
    skip_indexing: bool = False
    """Has an effect only together with ``metricsEndpoints``, which is skipped."""

    @property
    def creates_objects(self) -> bool:
        return self.job_type in ("create", "apply")

    def __post_init__(self) -> None:
        if not JOB_NAME.fullmatch(self.name):
            raise ValueError(f"the job name {self.name!r} must have at most 63 lower-case letters, digits and hyphens")
        self.qps, self.burst = self.qps or DEFAULT_QPS, self.burst or DEFAULT_BURST
        if self.churn_config.is_enabled and not self.creates_objects:
            raise ValueError(f"a {self.job_type} job takes no churnConfig")
        patch_types = [f"application/{patch_type}" for patch_type in PatchType]
        for spec in self.objects:
            if self.job_type not in ("delete", "read") and not spec.object_template:
                raise ValueError(f"each object of a {self.job_type} job needs an objectTemplate")
            if not self.creates_objects and not (spec.kind and spec.label_selector):
                raise ValueError(f"each object of a {self.job_type} job needs a kind and a labelSelector")
            if self.job_type == "patch" and spec.patch_type not in patch_types:
                raise ValueError(f"patchType must be one of {', '.join(patch_types)}")


class GlobalSettings(Struct, rename="camel"):
    measurements: list[Measurement] = []
    request_timeout: Seconds = Seconds(60)
    gc: bool = False
    cluster_health: bool = False
    deletion_strategy: Literal["default", "gvr"] = "default"
    function_templates: list[str] = []


class JobFile(Struct):
    jobs: Annotated[list[Job], Meta(min_length=1)]
    settings: GlobalSettings = field(default_factory=GlobalSettings, name="global")

    def __post_init__(self) -> None:
        if len({job.name for job in self.jobs}) < len(self.jobs):
            raise ValueError("job names must be unique")


SECTION_TYPES: dict[str, type[Struct]] = {
    "global": GlobalSettings,
    "jobs": Job,
    "objects": ObjectSpec,
    "churnConfig": ChurnConfig,
    "waitOptions": WaitOptions,
    "customStatusPaths": StatusPath,
    "measurements": Measurement,
    "thresholds": Threshold,
}
DISABLED_VALUES: dict[str, Any] = {
    "metricsEndpoints": [],
    "gcMetrics": False,
    "clusterHealth": False,
    "waitWhenFinished": False,
    "deletionStrategy": "default",
    "watchers": [],
    "hooks": [],
    "churnConfig": {},
    "metricsAggregate": False,
    "metricsClosing": "afterJobPause",
}
"""Features that are unsupported or that ``--ignore`` can drop, each with the value that turns the feature off."""
IGNORABLE_FIELDS = ("churnConfig", "clusterHealth", "deletionStrategy")
"""Supported fields that ``--ignore`` drops as well."""
EXPORT_FIELDS = frozenset(
    {"metricsEndpoints", "gcMetrics", "metricsAggregate", "metricsClosing", "quantilesIndexer", "timeseriesIndexer"}
)
EXPORT_MEASUREMENTS = frozenset(
    {"pprof"}
    | {
        f"{subject}Latency"
        for subject in ("dataVolume", "netpol", "node", "pvc", "service", "vmi", "vmim", "volumeSnapshot")
    }
)
"""Measurements that Podium does not take. Without thresholds, they only export results."""


class DroppedField(NamedTuple):
    name: str
    location: str
    only_exports: bool


def load_job_file(
    path: Path,
    run_id: str,
    *,
    user_data: Path | None = None,
    allow_missing: bool = False,
    overrides: Sequence[str] = (),
    ignored_names: Collection[str] = (),
) -> tuple[JobFile, list[DroppedField]]:
    """The file, and the fields that only export results or are in ``ignored_names``. Raises ``BenchmarkError``."""
    values = {**os.environ, **(_parse_mapping(user_data, read_text_file(user_data)) if user_data else {})}
    document = _parse_mapping(path, TemplateFile(path).render(values | {"UUID": run_id}, allow_missing=allow_missing))
    if document.keys() >= {"file", "started", "cluster"}:
        raise BenchmarkError(f"{path}: expected a job file, found the report of a run")
    for override in overrides:
        _apply_override(document, override)
    dropped = list(_remove_unsupported_fields(document, JobFile, "", ignored_names))
    if refused := [
        (name, where) for name, where, only_exports in dropped if not only_exports and name not in ignored_names
    ]:
        options = " ".join(dict.fromkeys(f"--ignore {name}" for name, _ in refused))
        locations = ", ".join(location for _, location in refused)
        raise BenchmarkError(f"{path}: Podium does not support {locations}; to run the rest, pass {options}")
    try:
        return msgspec.convert(document, JobFile, dec_hook=_parse_seconds), dropped
    except msgspec.ValidationError as error:
        problem, _, location = str(error).partition(" - at `$.")
        problem = problem.replace("Invalid enum value", "Podium does not support the value")
        raise BenchmarkError(f"{path}: {location.rstrip('`') + ': ' if location else ''}{problem}") from error


def _parse_mapping(path: Path, text: str) -> dict[str, Any]:
    try:
        document = load_yaml_document(text)
    except FileSyntaxError as error:
        raise BenchmarkError(f"{path}: {error}") from error
    if not isinstance(document, dict):
        raise BenchmarkError(f"{path} must contain a YAML mapping")
    return document


def _parse_seconds(_target_type: type, value: Any) -> Seconds:
    seconds = parse_go_duration(str(value))
    if seconds < 0:
        raise ValueError("a duration must not be negative")
    return Seconds(seconds)


def _apply_override(document: dict[str, Any], override: str) -> None:
    """Apply an argument of ``--set``, such as ``jobs.0.qps=20``."""
    try:
        path, text = override.split("=", 1)
        *parents, name = path.split(".")
        section: Any = document
        for step in parents:
            section = section[int(step)] if isinstance(section, list) else section.setdefault(step, {})
        section[int(name) if isinstance(section, list) else name] = load_yaml_document(text)
    except (ValueError, IndexError, AttributeError, TypeError) as error:
        raise BenchmarkError(f"--set {override}: expected a field of the file and a value, as jobs.0.qps=20") from error


def _remove_unsupported_fields(
    section: Any, section_type: type[Struct], path: str, ignored_names: Collection[str]
) -> Iterator[DroppedField]:
    """Remove empty and unsupported fields, and yield each unsupported field."""
    if isinstance(section, list):
        for index, item in enumerate(list(section)):
            name = item.get("name") if section_type is Measurement and isinstance(item, dict) else None
            if isinstance(name, str) and name not in KINDS_BY_MEASUREMENT:
                section.remove(item)
                only_exports = name in EXPORT_MEASUREMENTS and not item.get("thresholds")
                yield DroppedField(name, f"{path}[{index}] ({name})", only_exports)
            else:
                yield from _remove_unsupported_fields(item, section_type, f"{path}[{index}]", ignored_names)
    elif isinstance(section, dict):
        for name, value in list(section.items()):
            location = f"{path}.{name}".removeprefix(".")
            is_ignored = name in IGNORABLE_FIELDS and name in ignored_names
            is_supported = name in section_type.__struct_encode_fields__ and not is_ignored
            if value is None or not is_supported:
                del section[name]
            if not is_supported and not (name in DISABLED_VALUES and value in (None, DISABLED_VALUES[name])):
                yield DroppedField(str(name), location, name in EXPORT_FIELDS)
            elif is_supported and name in SECTION_TYPES:
                yield from _remove_unsupported_fields(value, SECTION_TYPES[name], location, ignored_names)
