"""Defaults, validation and table columns of Event. The core group and ``events.k8s.io`` name its fields differently."""

from functools import partial
from typing import Any

from orchestrator.api.codec.zeros import fill_object_zero_values
from orchestrator.api.strategy import Rules, no_errors, no_update_errors
from orchestrator.api.table_cells import name_of, parse_columns
from orchestrator.apimachinery.display.tables import Column
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import IMMUTABLE, FieldError, Path, invalid, required, validate_immutable
from orchestrator.apimachinery.names import check_dns_subdomain, check_label_key, check_path_segment
from orchestrator.apimachinery.timestamps import format_age

_CLUSTER_NAMESPACES = ("", "default", "kube-system")
MAX_FIELD_BYTES = 128
MAX_NOTE_BYTES = 1024


def _get_involved_object(obj: Object) -> Object:
    return obj.get("involvedObject") or obj.get("regarding") or {}


NORMAL_OR_WARNING = ("Normal", "Warning")
UNSET = ("firstTimestamp", "lastTimestamp", "count", "source")


def _validate_series(obj: Object) -> list[FieldError]:
    series = obj.get("series")
    if series is None:
        return []
    errors = [] if (series.get("count") or 0) >= 2 else [invalid("series.count", "", "should be at least 2")]
    return errors if series.get("lastObservedTime") else [*errors, required("series.lastObservedTime")]


def _validate_new_event(obj: Object) -> list[FieldError]:
    """The additional checks of ``events.k8s.io`` for new events. ``obj`` has the field names of the core group."""
    errors = _validate_series(obj)
    if not obj.get("eventTime"):
        errors.append(required("eventTime"))
    kind = obj.get("type") or ""
    if kind not in NORMAL_OR_WARNING:
        errors.append(invalid("type", "", f"has invalid value: {kind}"))
    errors.extend(invalid(key, "", "needs to be unset") for key in UNSET if obj.get(key))
    return errors


def _validate_reporting_fields(obj: Object, controller_field: str) -> list[FieldError]:
    """An event with ``eventTime`` must also name the controller, its instance, the action and the reason."""
    namespace = obj["metadata"].get("namespace", "")
    errors: list[FieldError] = []
    if not _get_involved_object(obj).get("namespace") and namespace not in _CLUSTER_NAMESPACES:
        errors.append(invalid(Path("involvedObject", "namespace"), "", "does not match event.namespace"))
    controller = obj.get("reportingComponent") or obj.get("reportingController") or ""
    if not controller:
        errors.append(required(controller_field))
    errors.extend(invalid(controller_field, controller, text) for text in check_label_key(controller))
    for key in ("reportingInstance", "action", "reason"):
        if not obj.get(key):
            errors.append(required(key))
        elif len(obj[key].encode()) > MAX_FIELD_BYTES:
            errors.append(invalid(key, "", f"can have at most {MAX_FIELD_BYTES} characters"))
    if len((obj.get("message") or obj.get("note") or "").encode()) > MAX_NOTE_BYTES:
        errors.append(invalid("message", "", f"can have at most {MAX_NOTE_BYTES} characters"))
    return errors


def _validate_event(controller_field: str, obj: Object) -> list[FieldError]:
    if obj.get("eventTime"):
        return _validate_reporting_fields(obj, controller_field)
    namespace = obj["metadata"].get("namespace", "")
    involved_namespace = _get_involved_object(obj).get("namespace") or ""
    path = Path("involvedObject", "namespace")
    if not involved_namespace and namespace not in ("", "default"):
        return [invalid(path, involved_namespace, "does not match event.namespace")]
    if involved_namespace and involved_namespace != namespace:
        return [invalid(path, involved_namespace, "does not match event.namespace")]
    return []


_IMMUTABLE_FIELDS = (
    *(("involvedObject", "regarding"), ("reason", "reason"), ("message", "note"), ("source", "deprecatedSource")),
    *(("firstTimestamp", "deprecatedFirstTimestamp"), ("lastTimestamp", "deprecatedLastTimestamp")),
    *(("count", "deprecatedCount"), ("type", "type"), ("eventTime", "eventTime"), ("action", "action")),
    *(("related", "related"), ("reportingComponent", "reportingController")),
    ("reportingInstance", "reportingInstance"),
)
"""The fields that ``events.k8s.io`` never changes, by their names in the core group and in its own."""


def _validate_event_update(new: Object, old: Object) -> list[FieldError]:
    errors = [] if new.get("series") == old.get("series") else _validate_series(new)
    if (new.get("related"), old.get("related")) in (({}, None), (None, {})):
        errors.append(invalid("related", new.get("related"), IMMUTABLE))
    for core_name, events_name in _IMMUTABLE_FIELDS:
        after, before = (event.get(events_name) or event.get(core_name) for event in (new, old))
        if after is None and isinstance(before, str) and not core_name.endswith(("Time", "Timestamp")):
            after = ""
        errors.extend(
            validate_immutable(events_name if core_name == "reportingComponent" else core_name, after, before)
        )
    return errors


def _set_event_defaults(obj: Object) -> None:
    """Adds zero values. Unknown times are written as null."""
    fill_object_zero_values(obj)
    for key in ("eventTime", "firstTimestamp", "lastTimestamp") if "involvedObject" in obj else ("eventTime",):
        obj.setdefault(key, None)


def _get_selectable_fields(obj: Object) -> dict[str, str]:
    involved = _get_involved_object(obj)
    fields = {
        f"involvedObject.{key}": involved.get(key) or ""
        for key in ("kind", "namespace", "name", "uid", "apiVersion", "resourceVersion", "fieldPath")
    }
    source = (obj.get("source") or obj.get("deprecatedSource") or {}).get("component") or ""
    controller = obj.get("reportingComponent") or obj.get("reportingController") or ""
    fields["reason"] = obj.get("reason") or ""
    fields["reportingComponent"] = controller
    fields["source"] = source or controller
    fields["type"] = obj.get("type") or ""
    return fields


def _format_source(obj: Object) -> str:
    source = obj.get("source") or obj.get("deprecatedSource") or {}
    component = source.get("component") or obj.get("reportingComponent") or obj.get("reportingController") or ""
    host = source.get("host") or obj.get("reportingInstance") or ""
    return f"{component}, {host}" if host else component


def _build_event_row(obj: Object, now: float) -> list[Any]:
    first = format_age(obj.get("firstTimestamp") or obj.get("deprecatedFirstTimestamp") or obj.get("eventTime"), now)
    last_time = obj.get("lastTimestamp") or obj.get("deprecatedLastTimestamp")
    last = format_age(last_time, now) if last_time else first
    count = obj.get("count") or obj.get("deprecatedCount") or 1
    series = obj.get("series")
    if series:
        last, count = format_age(series.get("lastObservedTime"), now), series.get("count") or 0
    involved = _get_involved_object(obj)
    target = (involved.get("kind") or "").lower()
    if involved.get("name"):
        target = f"{target}/{involved['name']}"
    message = (obj.get("message") or obj.get("note") or "").strip()
    return [
        last,
        obj.get("type") or "",
        obj.get("reason") or "",
        target,
        involved.get("fieldPath") or "",
        _format_source(obj),
        message,
        first,
        count,
        name_of(obj),
    ]


_COLUMNS = (
    *parse_columns(
        "Last Seen", "Type", "Reason", "Object", "Subobject*", "Source*", "Message", "First Seen*", "Count*"
    ),
    Column("Name", "string", "name", "", 1),
)


def _build_event_rules(group: str) -> Rules:
    return Rules(
        group=group,
        kind="Event",
        name_rule=check_dns_subdomain if group else check_path_segment,
        create_on_update=True,
        default=_set_event_defaults,
        check=partial(_validate_event, "reportingController" if group else "reportingComponent"),
        check_new=_validate_new_event if group else no_errors,
        check_update=_validate_event_update if group else no_update_errors,
        selectable_fields=_get_selectable_fields,
        columns=_COLUMNS,
        row=_build_event_row,
    )


RULES = (_build_event_rules(""), _build_event_rules("events.k8s.io"))
