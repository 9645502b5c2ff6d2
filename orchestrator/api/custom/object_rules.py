"""Builds the ``Rules`` of a custom kind from its schema. Pure."""

from itertools import islice
from typing import Any

from orchestrator.api.custom.expressions import CelValidator
from orchestrator.api.custom.normalizing import build_normalizer, limit_defaults
from orchestrator.api.custom.printing import build_printer_columns, select_row_decoder
from orchestrator.api.custom.rule_fields import has_rules
from orchestrator.api.custom.scaling import validate_scale_fields
from orchestrator.api.custom.validity import compile_validity_test
from orchestrator.api.custom.value_validation import ABSENT, has_unique_lists, validate_unique_lists, validate_value
from orchestrator.api.ratcheting import subtract_errors
from orchestrator.api.strategy import Rules, restore_metadata
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import MAX_CAUSES
from orchestrator.apimachinery.field import ErrorType, FieldError, Path, invalid
from orchestrator.apimachinery.jsonpath import PathError, find, format_value
from orchestrator.apimachinery.meta import STANDARD_FINALIZERS

ROOT = Path()
BLOCKING = frozenset(
    (ErrorType.NOT_SUPPORTED, ErrorType.REQUIRED, ErrorType.TOO_LONG, ErrorType.TOO_MANY, ErrorType.TYPE_INVALID)
)
"""Schema errors that prevent the evaluation of the CEL rules."""
NOT_CHECKED = (
    "some validation rules were not checked because the object was invalid; "
    "correct the existing errors to complete validation"
)


class CustomRules(Rules):
    """Validates whole objects on every update, since the schema covers more than the spec."""

    __slots__ = ()

    def validate_update(self, new: Object, old: Object) -> list[FieldError]:
        return [*Rules.validate_status(self, new, old)]

    def warnings(self, new: Object, old: Object | None) -> list[str]:
        """Warns about the added finalizers that a built-in kind would refuse."""
        added = set(new["metadata"].get("finalizers") or ())
        if added and old is not None:
            added.difference_update(old["metadata"].get("finalizers") or ())
        return [_format_finalizer_warning(name) for name in sorted(added - STANDARD_FINALIZERS) if "/" not in name]

    def wants_qualified_finalizers(self) -> bool:
        return False


def build_custom_rules(definition: Object, version: Object, schema: Object, selectable: tuple[str, ...]) -> Rules:
    spec = definition["spec"]
    has_status = "status" in (version.get("subresources") or {})
    scale = (version.get("subresources") or {}).get("scale")
    columns, row = build_printer_columns(version)
    expressions = CelValidator(schema)

    unique, has_cel_rules = has_unique_lists(schema), has_rules(schema)
    is_certainly_valid = compile_validity_test(schema)

    def validate_object(obj: Object) -> list[FieldError]:
        return collect_errors(obj, None)

    def validate_against_old(new: Object, old: Object) -> list[FieldError]:
        return collect_errors(new, old)

    def collect_errors(new: Object, old: Object | None) -> list[FieldError]:
        errors: list[FieldError] = []
        if needs_validation := not is_certainly_valid(new):
            errors += islice(validate_value(new, schema, ROOT, ABSENT if old is None else old), MAX_CAUSES)
        if scale:
            errors += validate_scale_fields(scale, new, old)
        if needs_validation and unique and (old is None or not any(validate_unique_lists(old, schema, ROOT))):
            errors += validate_unique_lists(new, schema, ROOT)
        if not has_cel_rules:
            return errors
        if any(error.type in BLOCKING for error in errors):
            return [*errors, invalid("<nil>", None, NOT_CHECKED)]
        return errors + expressions.validate(new, old)

    def skip_cel_after_metadata_errors(errors: list[FieldError], new: Object, old: Object | None) -> list[FieldError]:
        if not errors or errors[-1].detail == NOT_CHECKED:
            return errors
        if not any(error.type in BLOCKING and error.field.startswith("metadata.") for error in errors):
            return errors
        return [*subtract_errors(errors, expressions.validate(new, old)), invalid("<nil>", None, NOT_CHECKED)]

    def get_selectable_fields(obj: Object) -> dict[str, str]:
        return {path: _read_field_text(path, obj) for path in selectable}

    def get_initial_status(obj: Object) -> Object | None:
        return None

    return CustomRules(
        group=spec["group"],
        kind=spec["names"]["kind"],
        namespaced=spec["scope"] == "Namespaced",
        has_status=has_status,
        initial_status=get_initial_status,
        bumps_generation=_has_changed_outside_status if has_status else _has_changed_outside_metadata,
        default=limit_defaults(build_normalizer(schema)),
        on_status_update=restore_metadata,
        check=validate_object,
        check_status=validate_against_old,
        revise_errors=skip_cel_after_metadata_errors if has_cel_rules else None,
        selectable_fields=get_selectable_fields,
        columns=columns,
        row=row,
        decode_for_row=select_row_decoder(version),
        unconditional_update=False,
    )


def _format_finalizer_warning(name: str) -> str:
    form = "a domain-qualified finalizer name" + (" including a path (/)" if "." in name else "")
    return f'metadata.finalizers: "{name}": prefer {form} to avoid accidental conflicts with other finalizer writers'


def _read_field_text(path: str, obj: Object) -> str:
    try:
        matches = find(path, obj)
    except PathError:
        return ""
    return format_value(matches[0]) if matches else ""


def _has_changed_outside_status(new: Object, old: Object) -> bool:
    """Whether anything but metadata and status changed."""
    return _omit_fields(new, ("metadata", "status")) != _omit_fields(old, ("metadata", "status"))


def _has_changed_outside_metadata(new: Object, old: Object) -> bool:
    return _omit_fields(new, ("metadata",)) != _omit_fields(old, ("metadata",))


def _omit_fields(obj: Object, without: tuple[str, ...]) -> dict[str, Any]:
    return {key: value for key, value in obj.items() if key not in (*without, "apiVersion")}
