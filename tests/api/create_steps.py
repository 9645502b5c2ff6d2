"""The steps of a create that use the rules of a kind: decode, default, track fields, prepare, validate."""

from typing import Any

from orchestrator.api.codec.type_check import check_and_prune
from orchestrator.api.rules import find_rules
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.copying import deep_copy
from orchestrator.apimachinery.field import FieldError
from orchestrator.apimachinery.managed_fields.apply import RESET_MAIN, update_managed_fields
from tests.oracle.cases import NAMESPACE

NOW = 1_800_000_000.0


def simulate_create(body: dict[str, Any], api_version: str, kind: str) -> tuple[dict[str, Any], list[FieldError]]:
    """The object as it would be stored, and its validation errors."""
    group, _, version = api_version.rpartition("/")
    type, rules = load_schema().type(group, version, kind), find_rules(group, kind)
    obj: dict[str, Any] = deep_copy(
        check_and_prune({"apiVersion": api_version, "kind": kind, **deep_copy(body)}, type).obj
    )
    meta = obj.setdefault("metadata", {})
    if rules.namespaced:
        meta["namespace"] = NAMESPACE
    rules.default(obj)
    managed = update_managed_fields(
        None, obj, type, "Python-urllib", version=api_version, now=NOW, reset=RESET_MAIN if rules.has_status else {}
    )
    meta["uid"] = "00000000-0000-0000-0000-000000000001"
    meta["creationTimestamp"], meta["resourceVersion"] = "2027-01-15T07:59:57Z", "1"
    rules.prepare_create(obj)
    if kind == "Pod":
        obj["spec"].setdefault("serviceAccountName", "default")  # as admission does
    errors = rules.validate(obj)
    if managed:
        meta["managedFields"] = managed
    return obj, errors
