"""Defaults, validation and table columns of Event. The core group and ``events.k8s.io`` name its fields differently."""

from __future__ import annotations

from functools import partial
from typing import Any

from orchestrator.api.cells import columns, name_of
from orchestrator.api.strategy import Rules, no_errors, no_update_errors
from orchestrator.api.zeros import fill_object
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, immutable, invalid, required
from orchestrator.apimachinery.names import dns_subdomain, label_key, path_segment
from orchestrator.apimachinery.tables import Column
from orchestrator.apimachinery.timestamps import age

_CLUSTER_NAMESPACES = ("", "default", "kube-system")
MAX_WORD_BYTES = 128
MAX_NOTE_BYTES = 1024


def _regarding(obj: Object) -> Object:
    return obj.get("involvedObject") or obj.get("regarding") or {}


NORMAL_OR_WARNING = ("Normal", "Warning")
UNSET = ("firstTimestamp", "lastTimestamp", "count", "source")


def _check_series(obj: Object) -> list[FieldError]:
    series = obj.get("series")
    if series is None:
        return []
    errors = [] if (series.get("count") or 0) >= 2 else [invalid("series.count", "", "should be at least 2")]
    return errors if series.get("lastObservedTime") else [*errors, required("series.lastObservedTime")]


def _check_new(obj: Object) -> list[FieldError]:
    """The additional checks of ``events.k8s.io`` for new events. ``obj`` has the field names of the core group."""
    errors = _check_series(obj)
    if not obj.get("eventTime"):
        errors.append(required("eventTime"))
    kind = obj.get("type") or ""
    if kind not in NORMAL_OR_WARNING:
        errors.append(invalid("type", "", f"has invalid value: {kind}"))
    errors.extend(invalid(key, "", "needs to be unset") for key in UNSET if obj.get(key))
    return errors


def _check_complete(obj: Object, controller_field: str) -> list[FieldError]:
    """An event with ``eventTime`` must also name the controller, its instance, the action and the reason."""
    namespace = obj["metadata"].get("namespace", "")
    errors: list[FieldError] = []
    if not _regarding(obj).get("namespace") and namespace not in _CLUSTER_NAMESPACES:
        errors.append(invalid(Path("involvedObject", "namespace"), "", "does not match event.namespace"))
    controller = obj.get("reportingComponent") or obj.get("reportingController") or ""
    if not controller:
        errors.append(required(controller_field))
    errors.extend(invalid(controller_field, controller, text) for text in label_key(controller))
    for key in ("reportingInstance", "action", "reason"):
        if not obj.get(key):
            errors.append(required(key))
        elif len(obj[key].encode()) > MAX_WORD_BYTES:
            errors.append(invalid(key, "", f"can have at most {MAX_WORD_BYTES} characters"))
    if len((obj.get("message") or obj.get("note") or "").encode()) > MAX_NOTE_BYTES:
        errors.append(invalid("message", "", f"can have at most {MAX_NOTE_BYTES} characters"))
    return errors


def _check(controller_field: str, obj: Object) -> list[FieldError]:
    if obj.get("eventTime"):
        return _check_complete(obj, controller_field)
    namespace = obj["metadata"].get("namespace", "")
    about = _regarding(obj).get("namespace") or ""
    path = Path("involvedObject", "namespace")
    if not about and namespace not in ("", "default"):
        return [invalid(path, about, "does not match event.namespace")]
    if about and about != namespace:
        return [invalid(path, about, "does not match event.namespace")]
    return []


_FIXED = (
    *(("involvedObject", "regarding"), ("reason", "reason"), ("message", "note"), ("source", "deprecatedSource")),
    *(("firstTimestamp", "deprecatedFirstTimestamp"), ("lastTimestamp", "deprecatedLastTimestamp")),
    *(("count", "deprecatedCount"), ("type", "type"), ("eventTime", "eventTime"), ("action", "action")),
    *(("related", "related"), ("reportingComponent", "reportingController")),
    ("reportingInstance", "reportingInstance"),
)
"""The fields that ``events.k8s.io`` never changes, by their names in the core group and in its own."""


def _check_update(new: Object, old: Object) -> list[FieldError]:
    errors = [] if new.get("series") == old.get("series") else _check_series(new)
    for core, own in _FIXED:
        after, before = (each.get(own) or each.get(core) for each in (new, old))
        errors.extend(immutable(own if core == "reportingComponent" else core, after, before))
    return errors


def _default(obj: Object) -> None:
    """Unknown times are written as null."""
    fill_object(obj)
    for key in ("eventTime", "firstTimestamp", "lastTimestamp") if "involvedObject" in obj else ("eventTime",):
        obj.setdefault(key, None)


def _fields(obj: Object) -> dict[str, str]:
    about = _regarding(obj)
    fields = {
        f"involvedObject.{key}": about.get(key) or ""
        for key in ("kind", "namespace", "name", "uid", "apiVersion", "resourceVersion", "fieldPath")
    }
    source = (obj.get("source") or obj.get("deprecatedSource") or {}).get("component") or ""
    controller = obj.get("reportingComponent") or obj.get("reportingController") or ""
    fields["reason"] = obj.get("reason") or ""
    fields["reportingComponent"] = controller
    fields["source"] = source or controller
    fields["type"] = obj.get("type") or ""
    return fields


def _source_text(obj: Object) -> str:
    source = obj.get("source") or obj.get("deprecatedSource") or {}
    component = source.get("component") or obj.get("reportingComponent") or obj.get("reportingController") or ""
    host = source.get("host") or obj.get("reportingInstance") or ""
    return f"{component}, {host}" if host else component


def _row(obj: Object, now: float) -> list[Any]:
    first = age(obj.get("firstTimestamp") or obj.get("deprecatedFirstTimestamp") or obj.get("eventTime"), now)
    last_time = obj.get("lastTimestamp") or obj.get("deprecatedLastTimestamp")
    last = age(last_time, now) if last_time else first
    count = obj.get("count") or obj.get("deprecatedCount") or 1
    series = obj.get("series")
    if series:
        last, count = age(series.get("lastObservedTime"), now), series.get("count") or 0
    about = _regarding(obj)
    target = (about.get("kind") or "").lower()
    if about.get("name"):
        target = f"{target}/{about['name']}"
    message = (obj.get("message") or obj.get("note") or "").strip()
    return [
        last,
        obj.get("type") or "",
        obj.get("reason") or "",
        target,
        about.get("fieldPath") or "",
        _source_text(obj),
        message,
        first,
        count,
        name_of(obj),
    ]


_COLUMNS = (
    *columns("Last Seen", "Type", "Reason", "Object", "Subobject*", "Source*", "Message", "First Seen*", "Count*"),
    Column("Name", "string", "name", "", 1),
)


def _rules(group: str) -> Rules:
    return Rules(
        group=group,
        kind="Event",
        name_rule=dns_subdomain if group else path_segment,
        create_on_update=True,
        default=_default,
        check=partial(_check, "reportingController" if group else "reportingComponent"),
        check_new=_check_new if group else no_errors,
        check_update=_check_update if group else no_update_errors,
        own_fields=_fields,
        columns=_COLUMNS,
        row=_row,
    )


RULES = (_rules(""), _rules("events.k8s.io"))
