"""Reads the section ``kubelet`` of the configuration file. Settings use KubeletConfiguration's names where it has one.

The section applies to all nodes. Its key ``nodes`` holds further settings for each node name; mappings there are merged
with the common ones.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

from orchestrator.apimachinery.durations import parse_duration_with_days
from orchestrator.apimachinery.names import label_key, label_value
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.daemon.errors import ConfigError
from orchestrator.kubelet.pressure import SIGNALS
from orchestrator.kubelet.settings import (
    CRITICAL_PRIORITY,
    EVICTION_HARD,
    USUAL,
    ImagePolicy,
    NodeSettings,
    SoftEviction,
    Stage,
    Threshold,
)

Section = dict[str, Any]
BY_NAME = "nodes"
EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
RESERVABLE = ("cpu", "memory", "ephemeral-storage")
NAMESPACED_SYSCTLS = ("kernel.shm", "kernel.msg", "kernel.sem", "fs.mqueue.", "net.")
"""The prefixes of the sysctls that a node may allow. Any other sysctl would change the whole machine."""
MIN_MEMORY_BYTES = 1024**2
"""The smallest accepted ``memory`` value. A smaller one probably lacks its unit, or has m (milli) in place of M."""
MAX_SHUTDOWN_SECONDS = 600
"""The most time that a daemon gives its pods when it stops."""


def checked(section: Section, folder: Path) -> Section:
    """Validate the ``kubelet`` section and resolve its relative paths against ``folder``. Raises ``ConfigError``."""
    try:
        named = _mapping(section.get(BY_NAME))
        named = {str(name): _mapping(own) for name, own in named.items()}
    except ValueError as error:
        raise ConfigError(f"kubelet.{BY_NAME}", f"settings by the name of a node: {error}") from error
    for name in ("", *named):
        settings_of({**section, BY_NAME: named}, name)
    found = _resolved(section, folder)
    return found | {BY_NAME: {name: _resolved(own, folder) for name, own in named.items()}} if named else found


def _resolved(section: Section, folder: Path) -> Section:
    found = {name: value for name, value in section.items() if name != BY_NAME}
    if path := section.get("staticPodPath"):
        found["staticPodPath"] = str((folder / Path(path).expanduser()).absolute())
    return found


def settings_of(section: Section, node: str = "") -> NodeSettings:
    """The settings of one node, or without a name the settings common to all nodes. Raises ``ConfigError``."""
    values = _values({name: value for name, value in section.items() if name != BY_NAME}, "kubelet")
    place, own = f"kubelet.{BY_NAME}.{node}" if node else "kubelet", section.get(BY_NAME, {}).get(node, {})
    for name, value in _values(own, place).items():
        values[name] = values.get(name, {}) | value if isinstance(value, dict) else value
    reserved = [values.get(name, {}) for name in ("systemReserved", "kubeReserved")]
    cpu, memory, storage = (sum(one.get(item, 0) for one in reserved) for item in RESERVABLE)
    for item, amount in (("cpu", cpu), ("memory", memory)):
        if item in values and values[item] <= amount:
            raise ConfigError(f"{place}.{item}", "expected more than systemReserved and kubeReserved take")
    if values.get("memory", MIN_MEMORY_BYTES) < MIN_MEMORY_BYTES:
        raise ConfigError(
            f"{place}.memory", f"expected an amount with a unit, such as 4Gi, found {values['memory']} bytes"
        )
    return NodeSettings(
        labels=values.get("labels", {}),
        taints=values.get("registerWithTaints", ()),
        cpu_millis=values.get("cpu", 0),
        memory_bytes=values.get("memory", 0),
        max_pods=values.get("maxPods", USUAL.max_pods),
        reserved_cpu_millis=cpu,
        reserved_memory_bytes=memory,
        reserved_storage_bytes=storage,
        eviction_hard=EVICTION_HARD | values.get("evictionHard", {}),
        pressure_transition_seconds=values.get("evictionPressureTransitionPeriod", USUAL.pressure_transition_seconds),
        unsafe_sysctls=values.get("allowedUnsafeSysctls", ()),
        static_pod_path=values.get("staticPodPath", ""),
        images=_image_policy(values, place),
        shutdown=_shutdown(values, place),
        eviction_soft=_soft_eviction(values, place),
    )


def _values(section: Section, place: str) -> Section:
    found = {}
    for name, value in section.items():
        if name not in READERS:
            raise ConfigError(f"{place}.{name}", f"no such setting; there are {', '.join(sorted(READERS))}")
        try:
            found[name] = READERS[name](value)
        except ValueError as error:
            raise ConfigError(f"{place}.{name}", str(error)) from error
    return found


def _soft_eviction(values: Section, place: str) -> SoftEviction:
    thresholds, periods = values.get("evictionSoft", {}), values.get("evictionSoftGracePeriod", {})
    if missing := [signal for signal in thresholds if signal not in periods]:
        raise ConfigError(f"{place}.evictionSoftGracePeriod", f"expected a duration for {missing[0]} of evictionSoft")
    return SoftEviction(thresholds, periods, values.get("evictionMaxPodGracePeriod", 0))


def _image_policy(values: Section, place: str) -> ImagePolicy:
    usual = USUAL.images
    high = values.get("imageGCHighThresholdPercent", usual.high_percent)
    low = values.get("imageGCLowThresholdPercent", min(usual.low_percent, high))
    least, most = values.get("imageMinimumGCAge", usual.min_age_seconds), values.get("imageMaximumGCAge", 0.0)
    if low > high:
        raise ConfigError(f"{place}.imageGCLowThresholdPercent", f"expected at most the high one, {high}, found {low}")
    if most and most <= least:
        raise ConfigError(f"{place}.imageMaximumGCAge", f"expected more than imageMinimumGCAge, {least:g}s")
    return ImagePolicy(high, low, least, most)


def _shutdown(values: Section, place: str) -> tuple[Stage, ...]:
    whole, critical = values.get("shutdownGracePeriod", 0.0), values.get("shutdownGracePeriodCriticalPods", 0.0)
    stages: tuple[Stage, ...] = values.get("shutdownGracePeriodByPodPriority", ())
    if stages and (whole or critical):
        raise ConfigError(f"{place}.shutdownGracePeriodByPodPriority", "expected no shutdownGracePeriod beside it")
    if critical > whole:
        text = f"expected at most shutdownGracePeriod, {whole:g}s, of which it is a part"
        raise ConfigError(f"{place}.shutdownGracePeriodCriticalPods", text)
    if (total := whole + sum(seconds for _, seconds in stages)) > MAX_SHUTDOWN_SECONDS:
        name = "shutdownGracePeriodByPodPriority" if stages else "shutdownGracePeriod"
        raise ConfigError(f"{place}.{name}", f"expected at most {MAX_SHUTDOWN_SECONDS}s in all, found {total:g}s")
    return ((0, whole - critical), (CRITICAL_PRIORITY, critical)) if whole else stages


# The functions below each parse one setting's value, and raise ValueError if it is invalid.


def _mapping(value: Any, keys: tuple[str, ...] = ()) -> Section:
    if value is not None and not isinstance(value, dict):
        raise ValueError(f"expected a mapping, found {value!r}")
    found: Section = value or {}
    if keys and (unknown := [key for key in found if key not in keys]):
        raise ValueError(f"expected keys among {', '.join(keys)}, found {unknown[0]!r}")
    return found


def _list(value: Any) -> list[Any]:
    if value is not None and not isinstance(value, list):
        raise ValueError(f"expected a list, found {value!r}")
    return value or []


def _text(value: Any) -> str:
    if not isinstance(value, str):
        raise ValueError(f"expected a string, found {value!r}: put it in quotes")
    return value


def _whole(value: Any, low: int = 0, high: int = 2**31 - 1) -> int:
    if not isinstance(value, int) or isinstance(value, bool) or not low <= value <= high:
        raise ValueError(f"expected a whole number from {low} to {high}, found {value!r}")
    return value


def _percent(value: Any) -> int:
    return _whole(value, high=100)


def _seconds(value: Any) -> float:
    return 0.0 if str(value) == "0" else parse_duration_with_days(str(value))


def _quantity(value: Any) -> Quantity:
    try:
        found = Quantity.parse(str(value))
    except ValueError:
        found = None
    if found is None or found.milli() < 0:
        raise ValueError(f"expected a quantity such as 2, 500m or 4Gi, found {value!r}")
    return found


def _reserved(value: Any) -> dict[str, int]:
    found = {item: _quantity(amount) for item, amount in _mapping(value, RESERVABLE).items()}
    return {item: amount.milli() if item == "cpu" else amount.value() for item, amount in found.items()}


def _thresholds(value: Any) -> dict[str, Threshold]:
    return {signal: _threshold(str(text)) for signal, text in _mapping(value, tuple(SIGNALS)).items()}


def _periods(value: Any) -> dict[str, float]:
    return {signal: _seconds(text) for signal, text in _mapping(value, tuple(SIGNALS)).items()}


def _threshold(text: str) -> Threshold:
    if not text.endswith("%"):
        return Threshold(_quantity(text).value())
    if not text[:-1].replace(".", "", 1).isdecimal() or float(text[:-1]) > 100:
        raise ValueError(f"expected 0% to 100%, found {text!r}")
    return Threshold(percent=float(text[:-1]) % 100)  # As in Kubernetes, 100% disables the threshold, like 0%.


def _label(key: Any, value: Any) -> None:
    if problems := label_key(_text(key)) + label_value(_text(value)):
        raise ValueError(f"{key}={value}: {problems[0]}")


def _labels(value: Any) -> dict[str, str]:
    from orchestrator.apiserver.nodes.restriction import forbidden_labels

    found = _mapping(value)
    for key, text in found.items():
        _label(key, text)
    if forbidden := forbidden_labels(found, {}):
        raise ValueError(f"a node may not give itself the label {forbidden[0]}: set it with `kubectl label node`")
    return found


def _taints(value: Any) -> tuple[Section, ...]:
    found = tuple(_mapping(one, ("key", "value", "effect")) for one in _list(value))
    for taint in found:
        _label(taint.get("key", ""), taint.get("value", ""))
        if taint.get("effect") not in EFFECTS:
            raise ValueError(f"expected an effect among {', '.join(EFFECTS)}, found {taint.get('effect')!r}")
    if len({(taint["key"], taint["effect"]) for taint in found}) < len(found):
        raise ValueError("expected each key once for each effect")
    return found


def _sysctls(value: Any) -> tuple[str, ...]:
    found = tuple(_text(one).replace("/", ".") for one in _list(value))
    for name in found:
        if not name.startswith(NAMESPACED_SYSCTLS) or "*" in name[:-1]:
            known = ", ".join(f"{one}*" for one in NAMESPACED_SYSCTLS)
            raise ValueError(f"expected sysctls that each pod has for itself ({known}), found {name!r}")
    return found


def _stages(value: Any) -> tuple[Stage, ...]:
    priority, seconds = keys = ("priority", "shutdownGracePeriodSeconds")
    found = [_mapping(one, keys) for one in _list(value)]
    return tuple(sorted((_whole(one.get(priority, 0), -(2**31)), float(_whole(one.get(seconds)))) for one in found))


READERS: dict[str, Callable[[Any], Any]] = {
    "labels": _labels,
    "registerWithTaints": _taints,
    "cpu": lambda value: _quantity(value).milli(),
    "memory": lambda value: _quantity(value).value(),
    "maxPods": _whole,
    "systemReserved": _reserved,
    "kubeReserved": _reserved,
    "evictionHard": _thresholds,
    "evictionSoft": _thresholds,
    "evictionSoftGracePeriod": _periods,
    "evictionMaxPodGracePeriod": lambda value: _whole(value, low=-1),
    "evictionPressureTransitionPeriod": _seconds,
    "allowedUnsafeSysctls": _sysctls,
    "staticPodPath": _text,
    "imageGCHighThresholdPercent": _percent,
    "imageGCLowThresholdPercent": _percent,
    "imageMinimumGCAge": _seconds,
    "imageMaximumGCAge": _seconds,
    "shutdownGracePeriod": _seconds,
    "shutdownGracePeriodCriticalPods": _seconds,
    "shutdownGracePeriodByPodPriority": _stages,
}
