"""Reads the section ``kubelet`` of the configuration file. Settings use KubeletConfiguration's names where it has one.

The section applies to all nodes. Its key ``nodes`` holds further settings for each node name; mappings there are merged
with the common ones.
"""

from collections.abc import Callable
from pathlib import Path
from typing import Any

from orchestrator.apimachinery.durations import parse_duration_with_days
from orchestrator.apimachinery.names import check_label_key, check_label_value
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.cluster.errors import ConfigError
from orchestrator.kubelet.eviction.pressure import SIGNALS
from orchestrator.kubelet.settings import (
    CRITICAL_PRIORITY,
    DEFAULT_LOG_ROTATION,
    DEFAULT_SETTINGS,
    EVICTION_HARD,
    ImagePolicy,
    LogRotation,
    NodeSettings,
    PathMapping,
    ShutdownStage,
    SoftEviction,
    Threshold,
)

Section = dict[str, Any]
PER_NODE_KEY = "nodes"
MAX_RESTART_KEY = "maxContainerRestartPeriod"
TAINT_EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
RESERVABLE = ("cpu", "memory", "ephemeral-storage")
NAMESPACED_SYSCTLS = ("kernel.shm", "kernel.msg", "kernel.sem", "fs.mqueue.", "net.")
"""The prefixes of the sysctls that a node may allow. Any other sysctl would change the whole machine."""
SYSTEM_LOG_DIRECTORY = "/var/log"
MIN_MEMORY_BYTES = 1024**2
"""The smallest accepted ``memory`` value. A smaller one probably lacks its unit, or has m (milli) in place of M."""
MIN_LOG_BYTES = 1024
"""The smallest ``containerLogMaxSize``. Docker's notation for megabytes, as in 10m, means less than one byte here."""
MAX_LOG_FILES = 100
"""The largest ``containerLogMaxFiles``. A reader of a log keeps all its files open."""
MAX_SHUTDOWN_SECONDS = 600
"""The most time that a daemon gives its pods when it stops."""


def validate_section(section: Section, folder: Path) -> Section:
    """Validate the ``kubelet`` section and resolve its relative paths against ``folder``. Raises ``ConfigError``."""
    try:
        per_node = _parse_mapping(section.get(PER_NODE_KEY))
        per_node = {str(name): _parse_mapping(overrides) for name, overrides in per_node.items()}
    except ValueError as error:
        raise ConfigError(f"kubelet.{PER_NODE_KEY}", f"settings by the name of a node: {error}") from error
    for name in ("", *per_node):
        read_node_settings({**section, PER_NODE_KEY: per_node}, name)
    resolved = _resolve_paths(section, folder)
    return (
        resolved | {PER_NODE_KEY: {name: _resolve_paths(overrides, folder) for name, overrides in per_node.items()}}
        if per_node
        else resolved
    )


def _resolve_paths(section: Section, folder: Path) -> Section:
    resolved = {name: value for name, value in section.items() if name != PER_NODE_KEY}
    if path := section.get("staticPodPath"):
        resolved["staticPodPath"] = str((folder / Path(path).expanduser()).absolute())
    return resolved


def read_node_settings(section: Section, node: str = "") -> NodeSettings:
    """The settings of one node, or without a name the settings common to all nodes. Raises ``ConfigError``."""
    values = _parse_values({name: value for name, value in section.items() if name != PER_NODE_KEY}, "kubelet")
    path, overrides = (
        f"kubelet.{PER_NODE_KEY}.{node}" if node else "kubelet",
        section.get(PER_NODE_KEY, {}).get(node, {}),
    )
    for name, value in _parse_values(overrides, path).items():
        values[name] = values.get(name, {}) | value if isinstance(value, dict) else value
    reserved = [values.get(name, {}) for name in ("systemReserved", "kubeReserved")]
    cpu, memory, storage = (sum(reservation.get(item, 0) for reservation in reserved) for item in RESERVABLE)
    for item, amount in (("cpu", cpu), ("memory", memory)):
        if item in values and values[item] <= amount:
            raise ConfigError(f"{path}.{item}", "expected more than systemReserved and kubeReserved take")
    if values.get("memory", MIN_MEMORY_BYTES) < MIN_MEMORY_BYTES:
        raise ConfigError(
            f"{path}.memory", f"expected an amount with a unit, such as 4Gi, found {values['memory']} bytes"
        )
    return NodeSettings(
        labels=values.get("labels", {}),
        taints=values.get("registerWithTaints", ()),
        cpu_millis=values.get("cpu", 0),
        memory_bytes=values.get("memory", 0),
        max_pods=values.get("maxPods", DEFAULT_SETTINGS.max_pods),
        reserved_cpu_millis=cpu,
        reserved_memory_bytes=memory,
        reserved_storage_bytes=storage,
        eviction_hard=EVICTION_HARD | values.get("evictionHard", {}),
        pressure_transition_seconds=values.get(
            "evictionPressureTransitionPeriod", DEFAULT_SETTINGS.pressure_transition_seconds
        ),
        unsafe_sysctls=values.get("allowedUnsafeSysctls", ()),
        static_pod_path=values.get("staticPodPath", ""),
        images=_read_image_policy(values, path),
        shutdown=_read_shutdown_stages(values, path),
        eviction_soft=_read_soft_eviction(values, path),
        strict_confinement=values.get("strictConfinement", DEFAULT_SETTINGS.strict_confinement),
        max_restart_seconds=values.get("crashLoopBackOff", {}).get(
            MAX_RESTART_KEY, DEFAULT_SETTINGS.max_restart_seconds
        ),
        seccomp_default=values.get("seccompDefault", True),
        normal_events=values.get("normalEvents", True),
        system_log_directory=SYSTEM_LOG_DIRECTORY if values.get("enableSystemLogHandler") else "",
        system_log_query=values.get("enableSystemLogQuery", False),
        host_paths=values.get("hostPaths", ()),
        log_rotation=LogRotation(
            values.get("containerLogMaxSize", DEFAULT_LOG_ROTATION.max_bytes),
            values.get("containerLogMaxFiles", DEFAULT_LOG_ROTATION.max_files),
        ),
    )


def _parse_values(section: Section, path: str) -> Section:
    values = {}
    for name, value in section.items():
        if name not in SETTING_PARSERS:
            raise ConfigError(f"{path}.{name}", f"no such setting; there are {', '.join(sorted(SETTING_PARSERS))}")
        try:
            values[name] = SETTING_PARSERS[name](value)
        except ValueError as error:
            raise ConfigError(f"{path}.{name}", str(error)) from error
    return values


def _read_soft_eviction(values: Section, path: str) -> SoftEviction:
    thresholds, periods = values.get("evictionSoft", {}), values.get("evictionSoftGracePeriod", {})
    if missing := [signal for signal in thresholds if signal not in periods]:
        raise ConfigError(f"{path}.evictionSoftGracePeriod", f"expected a duration for {missing[0]} of evictionSoft")
    return SoftEviction(thresholds, periods, values.get("evictionMaxPodGracePeriod", 0))


def _read_image_policy(values: Section, path: str) -> ImagePolicy:
    defaults = DEFAULT_SETTINGS.images
    high: int = values.get("imageGCHighThresholdPercent", defaults.high_percent)
    low = values.get("imageGCLowThresholdPercent", min(defaults.low_percent, high))
    min_age, max_age = values.get("imageMinimumGCAge", defaults.min_age_seconds), values.get("imageMaximumGCAge", 0.0)
    if low > high:
        raise ConfigError(f"{path}.imageGCLowThresholdPercent", f"expected at most the high one, {high}, found {low}")
    if max_age and max_age <= min_age:
        raise ConfigError(f"{path}.imageMaximumGCAge", f"expected more than imageMinimumGCAge, {min_age:g}s")
    return ImagePolicy(high, low, min_age, max_age)


def _read_shutdown_stages(values: Section, path: str) -> tuple[ShutdownStage, ...]:
    grace_period, critical = values.get("shutdownGracePeriod", 0.0), values.get("shutdownGracePeriodCriticalPods", 0.0)
    stages: tuple[ShutdownStage, ...] = values.get("shutdownGracePeriodByPodPriority", ())
    if stages and (grace_period or critical):
        raise ConfigError(f"{path}.shutdownGracePeriodByPodPriority", "expected no shutdownGracePeriod beside it")
    if critical > grace_period:
        text = f"expected at most shutdownGracePeriod, {grace_period:g}s, of which it is a part"
        raise ConfigError(f"{path}.shutdownGracePeriodCriticalPods", text)
    if (total := grace_period + sum(seconds for _, seconds in stages)) > MAX_SHUTDOWN_SECONDS:
        name = "shutdownGracePeriodByPodPriority" if stages else "shutdownGracePeriod"
        raise ConfigError(f"{path}.{name}", f"expected at most {MAX_SHUTDOWN_SECONDS}s in all, found {total:g}s")
    return ((0, grace_period - critical), (CRITICAL_PRIORITY, critical)) if grace_period else stages


# The functions below each parse one setting's value, and raise ValueError if it is invalid.


def _parse_mapping(value: Any, keys: tuple[str, ...] = ()) -> Section:
    if value is not None and not isinstance(value, dict):
        raise ValueError(f"expected a mapping, found {value!r}")
    mapping: Section = value or {}
    if keys and (unknown := [key for key in mapping if key not in keys]):
        raise ValueError(f"expected keys among {', '.join(keys)}, found {unknown[0]!r}")
    return mapping


def _parse_list(value: Any) -> list[Any]:
    if value is not None and not isinstance(value, list):
        raise ValueError(f"expected a list, found {value!r}")
    return value or []


def _parse_string(value: Any) -> str:
    if not isinstance(value, str):
        raise ValueError(f"expected a string, found {value!r}: put it in quotes")
    return value


def _parse_boolean(value: Any) -> bool:
    if not isinstance(value, bool):
        raise ValueError(f"expected true or false, found {value!r}")
    return value


def _parse_integer(value: Any, low: int = 0, high: int = 2**31 - 1) -> int:
    if not isinstance(value, int) or isinstance(value, bool) or not low <= value <= high:
        raise ValueError(f"expected a whole number from {low} to {high}, found {value!r}")
    return value


def _parse_percent(value: Any) -> int:
    return _parse_integer(value, high=100)


def _parse_duration(value: Any) -> float:
    return 0.0 if str(value) == "0" else parse_duration_with_days(str(value))


def _parse_quantity(value: Any) -> Quantity:
    try:
        quantity = Quantity.parse(str(value))
    except ValueError:
        quantity = None
    if quantity is None or quantity.milli() < 0:
        raise ValueError(f"expected a quantity such as 2, 500m or 4Gi, found {value!r}")
    return quantity


def _parse_log_size(value: Any) -> int:
    if (size := _parse_quantity(value).value()) < MIN_LOG_BYTES:
        raise ValueError(f"expected a size of at least 1Ki, such as 10Mi, found {value!r}")
    return size


def _parse_reserved(value: Any) -> dict[str, int]:
    quantities = {item: _parse_quantity(amount) for item, amount in _parse_mapping(value, RESERVABLE).items()}
    return {item: amount.milli() if item == "cpu" else amount.value() for item, amount in quantities.items()}


def _parse_thresholds(value: Any) -> dict[str, Threshold]:
    return {signal: _parse_threshold(str(text)) for signal, text in _parse_mapping(value, tuple(SIGNALS)).items()}


def _parse_grace_periods(value: Any) -> dict[str, float]:
    return {signal: _parse_duration(text) for signal, text in _parse_mapping(value, tuple(SIGNALS)).items()}


def _parse_crash_loop_back_off(value: Any) -> dict[str, float]:
    periods = {name: _parse_duration(text) for name, text in _parse_mapping(value, (MAX_RESTART_KEY,)).items()}
    if not 1 <= periods.get(MAX_RESTART_KEY, 1) <= DEFAULT_SETTINGS.max_restart_seconds:
        raise ValueError(f"expected a {MAX_RESTART_KEY} from 1s to 5m, found {value[MAX_RESTART_KEY]!r}")
    return periods


def _parse_threshold(text: str) -> Threshold:
    if not text.endswith("%"):
        return Threshold(_parse_quantity(text).value())
    if not text[:-1].replace(".", "", 1).isdecimal() or float(text[:-1]) > 100:
        raise ValueError(f"expected 0% to 100%, found {text!r}")
    return Threshold(percent=float(text[:-1]) % 100)  # As in Kubernetes, 100% disables the threshold, like 0%.


def _validate_label(key: Any, value: Any) -> None:
    if errors := check_label_key(_parse_string(key)) + check_label_value(_parse_string(value)):
        raise ValueError(f"{key}={value}: {errors[0]}")


def _parse_labels(value: Any) -> dict[str, str]:
    from orchestrator.apiserver.authorization.nodes.restriction import forbidden_labels

    labels = _parse_mapping(value)
    for key, text in labels.items():
        _validate_label(key, text)
    if forbidden := forbidden_labels(labels, {}):
        raise ValueError(f"a node may not give itself the label {forbidden[0]}: set it with `kubectl label node`")
    return labels


def _parse_taints(value: Any) -> tuple[Section, ...]:
    taints = tuple(_parse_mapping(entry, ("key", "value", "effect")) for entry in _parse_list(value))
    for taint in taints:
        _validate_label(taint.get("key", ""), taint.get("value", ""))
        if taint.get("effect") not in TAINT_EFFECTS:
            raise ValueError(f"expected an effect among {', '.join(TAINT_EFFECTS)}, found {taint.get('effect')!r}")
    if len({(taint["key"], taint["effect"]) for taint in taints}) < len(taints):
        raise ValueError("expected each key once for each effect")
    return taints


def _parse_sysctls(value: Any) -> tuple[str, ...]:
    sysctls = tuple(_parse_string(entry).replace("/", ".") for entry in _parse_list(value))
    for name in sysctls:
        if not name.startswith(NAMESPACED_SYSCTLS) or "*" in name[:-1]:
            known = ", ".join(f"{prefix}*" for prefix in NAMESPACED_SYSCTLS)
            raise ValueError(f"expected sysctls that each pod has for itself ({known}), found {name!r}")
    return sysctls


def _parse_shutdown_stages(value: Any) -> tuple[ShutdownStage, ...]:
    priority, seconds = keys = ("priority", "shutdownGracePeriodSeconds")
    stages = [_parse_mapping(entry, keys) for entry in _parse_list(value)]
    return tuple(
        sorted(
            (_parse_integer(stage.get(priority, 0), -(2**31)), float(_parse_integer(stage.get(seconds))))
            for stage in stages
        )
    )


def _parse_host_path(value: Any) -> PathMapping:
    entry = _parse_mapping(value, ("nodePath", "machinePath", "readOnly"))
    for key in ("nodePath", "machinePath"):
        if not str(entry.get(key)).startswith("/"):
            raise ValueError(f"expected an absolute path as {key}, found {entry.get(key)!r}")
    return PathMapping(entry["nodePath"], entry["machinePath"], _parse_boolean(entry.get("readOnly", False)))


SETTING_PARSERS: dict[str, Callable[[Any], Any]] = {
    "labels": _parse_labels,
    "registerWithTaints": _parse_taints,
    "cpu": lambda value: _parse_quantity(value).milli(),
    "memory": lambda value: _parse_quantity(value).value(),
    "maxPods": _parse_integer,
    "systemReserved": _parse_reserved,
    "kubeReserved": _parse_reserved,
    "evictionHard": _parse_thresholds,
    "evictionSoft": _parse_thresholds,
    "evictionSoftGracePeriod": _parse_grace_periods,
    "evictionMaxPodGracePeriod": lambda value: _parse_integer(value, low=-1),
    "evictionPressureTransitionPeriod": _parse_duration,
    "allowedUnsafeSysctls": _parse_sysctls,
    "crashLoopBackOff": _parse_crash_loop_back_off,
    "containerLogMaxSize": _parse_log_size,
    "containerLogMaxFiles": lambda value: _parse_integer(value, low=2, high=MAX_LOG_FILES),
    "staticPodPath": _parse_string,
    "hostPaths": lambda value: tuple(map(_parse_host_path, _parse_list(value))),
    "strictConfinement": _parse_boolean,
    "seccompDefault": _parse_boolean,
    "normalEvents": _parse_boolean,
    "enableSystemLogHandler": _parse_boolean,
    "enableSystemLogQuery": _parse_boolean,
    "imageGCHighThresholdPercent": _parse_percent,
    "imageGCLowThresholdPercent": _parse_percent,
    "imageMinimumGCAge": _parse_duration,
    "imageMaximumGCAge": _parse_duration,
    "shutdownGracePeriod": _parse_duration,
    "shutdownGracePeriodCriticalPods": _parse_duration,
    "shutdownGracePeriodByPodPriority": _parse_shutdown_stages,
}
